/* width: measures the selected rows in turn, and then lists the worst ones again. bench/README.md explains them. */
#include <fnmatch.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "width.h"

enum {
    LANGUAGES = 2,
    ROWS_IN_PLACE = LANGUAGES * 2 * WIDTH_INTERFACES * WIDTH_PAYLOADS,
    ROWS = WIDTH_PLACES * ROWS_IN_PLACE,
    WORST = 15,
};

struct result {
    struct width_row row;
    char name[64];
    double mesh_ns, floor_ns;
};

static const char usage[] = "usage: width [--only ROW,...] [--batches N] [--quick] [--out FOLDER]\n\n"
                            "  --only ROW,...  these rows only, such as local.c.handler.call_id.1kb; * is any text\n"
                            "  --batches N     a fixed number for each row, to count instructions or to profile\n"
                            "  --quick         one batch for each row, which only checks the results\n"
                            "  --out FOLDER    where the store is while it is used (default: here)\n";

static struct width_row row_of(unsigned number)
{
    static const struct width_language *const languages[LANGUAGES] = {&width_c, &width_cpp};
    const unsigned sender = number % ROWS_IN_PLACE / (WIDTH_INTERFACES * WIDTH_PAYLOADS);
    return (struct width_row){.place = (enum width_place)(number / ROWS_IN_PLACE),
                              .language = languages[sender / 2],
                              .from_thread = sender % 2 == 1,
                              .interface = (enum width_interface)(number / WIDTH_PAYLOADS % WIDTH_INTERFACES),
                              .payload = (enum width_payload)(number % WIDTH_PAYLOADS)};
}

static bool exists(const struct width_row *row)
{
    if (row->place == WIDTH_HTTP)
        return row->from_thread && (row->interface == WIDTH_CALL_ID || row->interface == WIDTH_CAST_ID);
    return row->place != WIDTH_REMOTE || row->interface != WIDTH_TIMER;
}

static void name_result(struct result *r)
{
    static const char *const places[WIDTH_PLACES] = {"local", "remote", "durable", "http"};
    static const char *const payloads[WIDTH_PAYLOADS] = {"integer", "struct", "1kb", "100kb"};
    static const char *const interfaces[WIDTH_INTERFACES] = {
        "call_id", "call_pid", "call_name", "cast_id", "cast_pid", "cast_name", "send", "timer", "topic"};
    snprintf(r->name, sizeof r->name, "%s.%s.%s.%s.%s", places[r->row.place], r->row.language->name,
             r->row.from_thread ? "thread" : "handler", interfaces[r->row.interface], payloads[r->row.payload]);
}

static bool is_selected(const char *name, const char *patterns)
{
    char pattern[256];
    for (size_t len = 0; *patterns != '\0'; patterns += len + (patterns[len] == ',')) {
        len = strcspn(patterns, ",");
        snprintf(pattern, sizeof pattern, "%.*s", (int)len, patterns);
        if (fnmatch(pattern, name, 0) == 0)
            return true;
    }
    return false;
}

static double ratio_of(const struct result *r)
{
    return r->mesh_ns / r->floor_ns;
}

static int worst_first(const void *a, const void *b)
{
    return (ratio_of(a) < ratio_of(b)) - (ratio_of(a) > ratio_of(b));
}

static void print_heading(const char *title)
{
    printf("%-40s %12s %12s %8s\n", title, "ns each", "floor", "ratio");
}

static void print_result(const struct result *r)
{
    printf("%-40s %12.0f %12.0f %8.1f\n", r->name, r->mesh_ns, r->floor_ns, ratio_of(r));
    fflush(stdout);
}

/* Returns the patterns of the rows. Exits with code 2 after a mistake. */
static const char *parse_options(int argc, char **argv)
{
    static const struct option known[] = {{"only", required_argument, NULL, 'r'},
                                          {"batches", required_argument, NULL, 'b'},
                                          {"quick", no_argument, NULL, 'q'},
                                          {"out", required_argument, NULL, 'o'},
                                          {"suite", required_argument, NULL, 's'},
                                          {"programs", required_argument, NULL, 's'}, /* of benchmark.sh */
                                          {0}};
    const char *patterns = "*";
    bool valid = true;
    for (int option; valid && (option = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (option == 'r')
            patterns = optarg;
        else if (option == 'b' || option == 'q')
            valid = (width_batches = option == 'q' ? 1 : strtoll(optarg, NULL, 10)) > 0;
        else
            valid = option == 's' || (option == 'o' && chdir(optarg) == 0);
    }
    if (valid && optind == argc)
        return patterns;
    fputs(usage, stderr);
    exit(2);
}

int main(int argc, char **argv)
{
    static struct result results[ROWS];
    const char *patterns = parse_options(argc, argv);
    size_t count = 0;
    for (unsigned number = 0; number < ROWS; number++) {
        results[count].row = row_of(number);
        name_result(&results[count]);
        count += exists(&results[count].row) && is_selected(results[count].name, patterns);
    }
    if (count == 0) {
        fprintf(stderr, "width: no row matches %s\n", patterns);
        return 2;
    }
    print_heading("row");
    for (struct result *r = results; r < results + count; r++) {
        if (r == results || r[-1].row.place != r->row.place)
            width_open(r->row.place);
        r->floor_ns = width_floor(&r->row);
        r->mesh_ns = width_measure(&r->row);
        print_result(r);
        if (r + 1 == results + count || r[1].row.place != r->row.place)
            width_close();
    }
    qsort(results, count, sizeof *results, worst_first);
    putchar('\n');
    print_heading("the worst rows");
    for (size_t i = 0; i < count && i < WORST; i++)
        print_result(&results[i]);
    return 0;
}
