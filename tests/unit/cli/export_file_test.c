/* Tests of the reader of an export's lines: the spellings that it accepts, and its errors. */
#include "support/check.h"

#include "cli/client/export_file.h"

#define HEADER "{\"kind\":\"header\",\"format\":\"mesh-export\",\"version\":1}"
#define RECORD "{\"kind\":\"state\"}"
#define END "{\"kind\":\"end\",\"records\":1}"

/* Reads all records, and returns their number. On an error, returns -1 and fills `why`. */
static int read_all(const char *text, size_t len, bool edited, mesh_reason *why)
{
    FILE *from = len > 0 ? fmemopen((void *)(uintptr_t)text, len, "r") : fopen("/dev/null", "r");
    struct export_reader reader;
    mesh_term record;
    uint64_t line;
    int count = 0, rc;
    export_reader_init(&reader, from, edited);
    while ((rc = export_reader_next(&reader, &record, &line)) == MESH_OK && record.len > 0)
        count++;
    *why = reader.why;
    export_reader_fini(&reader);
    fclose(from);
    return rc == MESH_OK ? count : -1;
}

static void reads(const char *text, bool edited, int records)
{
    mesh_reason why;
    if (read_all(text, strlen(text), edited, &why) != records)
        fail_msg("%s: %s", text, why.text);
}

static void refuses(const char *text, bool edited, const char *error)
{
    mesh_reason why;
    if (read_all(text, strlen(text), edited, &why) >= 0 || strncmp(why.text, error, strlen(error)) != 0)
        fail_msg("%s: %s", text, why.text);
}

TEST(ordinary_spellings_are_read)
{
    reads(HEADER "\n" RECORD "\n" END "\n", false, 1);
    reads("\xef\xbb\xbf" HEADER "\r\n\r\n \t\n " RECORD " \r\n" END, false, 1);
    reads("{ \"version\": 1, \"format\": \"mesh-export\", \"kind\": \"header\" }\n" RECORD "\n" END "\n\n", false, 1);
    reads(HEADER "\n" RECORD "\n" END "\n" HEADER "\n" RECORD "\n" END "\n", false, 2);
    reads(HEADER "\n{\"kind\":\"end\",\"records\":0}\n", false, 0);
}

TEST(a_file_that_is_cut_anywhere_is_refused)
{
    static const char whole[] = HEADER "\n" RECORD "\n" END;
    mesh_reason why;
    for (size_t len = 0; len < strlen(whole); len++) {
        assert_int_equal(read_all(whole, len, false, &why), -1);
        assert_non_null(strstr(why.text, len > 0 ? "cut short" : "empty"));
    }
    refuses(HEADER "\n" RECORD "\n" HEADER "\n" RECORD "\n" END, false, "line 3: the export before this header is cut");
    refuses(RECORD "\n{\"kind\":", true, "line 2, column");
}

TEST(a_filtered_file_needs_its_flag)
{
    refuses(RECORD "\n", false, "line 1: expected the header of an export; if you have filtered");
    refuses(HEADER "\n" RECORD "\n" RECORD "\n" END, false, "line 4: the export had 1 records, but the input has 2");
    refuses(HEADER "\n" RECORD "\n" END "\n" RECORD, false, "line 4: expected the header");
    reads(RECORD "\n", true, 1);
    reads(HEADER "\n" RECORD "\n" RECORD "\n" END "\n" RECORD, true, 3);
    refuses("\n", true, "the input is empty");
}

TEST(other_input_is_refused_with_its_cause)
{
    refuses("{\"kind\":\"header\",\"format\":\"mesh-export\",\"version\":2,\"new\":1}\n", true,
            "line 1: the export has version 2");
    refuses("{\"kind\":\"header\",\"format\":\"mesh-export\",\"version\":1,\"new\":1}\n", true,
            "line 1: expected a header with only");
    refuses(HEADER "\n{\"kind\":\"end\",\"records\":0,\"new\":1}\n", true, "line 2: expected an end with only");
    refuses(HEADER "\n\n{\"a\":1,\"a\":2}\n", false, "line 3, column 8: expected each key");
    refuses(HEADER "\n{\"a\":{\"$base64\":\"*\"}}\n", false, "line 2: $base64: expected base64");
    refuses("{\n  \"kind\": \"state\"\n}\n", true, "line 1: expected JSON Lines");
    refuses("[" RECORD "]\n", true, "line 1: expected JSON Lines");
    refuses(HEADER "\r" RECORD "\r", false, "line 1: the lines end with a carriage return");
    refuses("\x1f\x8b\x08", true, "line 1: the text is not UTF-8");
    refuses(HEADER "\n{\"a\":\"\xe4\"}\n", true, "line 2: the text is not UTF-8");
    refuses(HEADER "\n{\"a\":\"\xc3", true, "line 2: the text is not UTF-8; the input seems to be cut short");
}
