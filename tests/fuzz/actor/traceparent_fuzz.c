/* Fuzz target for the traceparent header. An accepted header must round-trip with the same ids. The input is also
 * logged as a string, and the log line must be valid JSON. */
#include "fuzz/fuzz.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/util/log/log.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static void must_be_json(mesh_bytes bytes)
{
    char line[LOG_JSON_MAX_BYTES];
    const mesh_log_field fields[] = {log_bytes("one", bytes), log_name("two", bytes), log_number("last", INT64_MIN)};
    const size_t len = log_json_line(&(mesh_log_event){MESH_LOG_WARN, 0, "m", fields, 3}, line);
    json_t *object = json_loadb(line, len, JSON_ALLOW_NUL, NULL);
    must(json_object_size(object) == 6 && json_integer_value(json_object_get(object, "last")) == INT64_MIN);
    must(memchr(line, '\n', len) == line + len - 1);
    json_decref(object);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    mesh_trace trace, again;
    char text[MESH_TRACE_TEXT_SIZE];
    must_be_json((mesh_bytes){data, size});
    if (mesh_trace_parse((mesh_bytes){data, size}, &trace) != MESH_OK)
        return 0;
    must(mesh_trace_format(&trace, text) == MESH_OK);
    /* The input must contain the formatted text, apart from its version and flags. */
    must(memmem(data, size, text + 2, strlen(text) - 4) != NULL);
    must(mesh_trace_parse(mesh_str(text), &again) == MESH_OK && memcmp(&trace, &again, sizeof trace) == 0);
    return 0;
}
