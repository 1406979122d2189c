/* mesh import: writes the processes of an export to a store.
 *
 * A file is read twice: a dry run finds bad lines and conflicts before anything is written. A pipe is imported as it
 * arrives, since an added process can be corrected later. Overwritten rows cannot be recovered, so with --overwrite a
 * pipe is first copied to a temporary file. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/phrases.h"
#include "cli/client/export_file.h"
#include "cli/client/transfer.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/text.h"

static const char cli_import_description[] =
    "Writes the processes of a file from `mesh export` to a store, which is created if it is missing. Without\n"
    "FILE, or with -, it reads standard input. Neither a node nor the modules are needed, and no node may\n"
    "serve the processes.\n\n"
    "A process that the store already has with other contents ends the import, unless a flag says what to do.\n"
    "One with the same contents is skipped, so to resume an interrupted import, run it again. A file is checked\n"
    "completely before anything is written. A pipe is imported as it arrives, except with --overwrite, which\n"
    "copies it to TMPDIR first.\n";

struct cli_import {
    struct transfer_run transfer; /* must be the first field, for transfer_flags */
    bool edited, overwrite, keep;
    const char *name; /* the name of the input, for error messages */
    FILE *from;
    off_t begin, size; /* where the input begins in its file, and its length; begin is -1 for a pipe */
    struct export_reader reader;
    mesh_term first; /* the first record, if any, which is read ahead; valid while has_first is set */
    bool has_first;
};

static const struct flag cli_import_flags[] = {
    {"edited", NULL,
     "the input was filtered or edited, so its first and last lines may be missing, and their count wrong",
     FLAG_FIELD(struct cli_import, edited)},
    {"overwrite", NULL, "replace the processes that the store already has, with all their rows",
     FLAG_FIELD(struct cli_import, overwrite)},
    {"keep-existing", NULL, "skip the processes that the store already has", FLAG_FIELD(struct cli_import, keep)},
    {"dry-run", NULL, "check the input and the store, and change nothing",
     FLAG_FIELD(struct cli_import, transfer.options.dry_run)},
    {"assume-stopped", NULL,
     "import although nodes seem to serve the processes, as they do behind a pooler that still has their connections",
     FLAG_FIELD(struct cli_import, transfer.options.assume_stopped)},
    {"timeout-ms", "N", "time for which a failing commit is retried (default: 60000)",
     FLAG_FIELD(struct cli_import, transfer.options.timeout_ms), .max = CLIENT_TIMEOUT_MAX_MS},
    {0}};

static int cli_import_check(struct invocation *in)
{
    struct cli_import *im = in->options;
    struct transfer_run *t = &im->transfer;
    if (transfer_begin(t, in->client, in->words[0]) != EXIT_DONE)
        return EXIT_USAGE;
    if (im->overwrite && im->keep)
        return command_usage_error(&command_import, "--overwrite excludes --keep-existing");
    if (t->file == NULL && terminal_is(stdin))
        return command_usage_error(&command_import, "expected a file, or a pipe on standard input");
    t->options.existing = im->overwrite ? MESH_EXISTING_OVERWRITE
                          : im->keep    ? MESH_EXISTING_KEEP
                                        : MESH_EXISTING_REFUSE;
    return EXIT_DONE;
}

/* ---- The input ---- */

static int cli_import_open(struct cli_import *im)
{
    struct transfer_run *t = &im->transfer;
    struct stat s;
    im->name = t->file != NULL ? t->file : "standard input";
    im->from = t->file != NULL ? fopen(t->file, "re") : stdin;
    if (im->from == NULL || fstat(fileno(im->from), &s) != 0)
        return transfer_fail(t, "%s: %s", im->name, strerror(errno));
    im->begin = S_ISREG(s.st_mode) ? ftello(im->from) : -1;
    im->size = im->begin >= 0 ? s.st_size - im->begin : 0;
    return EXIT_DONE;
}

/* Replaces a pipe with a copy in an unlinked temporary file. */
static int cli_import_spool(struct cli_import *im)
{
    const char *directory = getenv("TMPDIR");
    char path[PATH_MAX], block[BUFSIZ];
    directory = directory != NULL && directory[0] != '\0' ? directory : "/tmp";
    snprintf(path, sizeof path, "%s/mesh-import-XXXXXX", directory);
    const int fd = mkostemp(path, O_CLOEXEC);
    FILE *copy = fd >= 0 ? text_check_alloc(fdopen(fd, "w+")) : NULL;
    bool ok = copy != NULL && unlink(path) == 0;
    while (ok && !feof(im->from) && !ferror(im->from)) {
        const size_t len = fread(block, 1, sizeof block, im->from);
        ok = fwrite(block, 1, len, copy) == len;
        im->size += (off_t)len;
    }
    int code = EXIT_DONE;
    if (ferror(im->from))
        code = transfer_fail(&im->transfer, "%s: %s", im->name, strerror(errno));
    else if (!ok || fflush(copy) != 0)
        code = transfer_fail(&im->transfer, "cannot write a temporary file in %s: %s; set TMPDIR to another directory",
                             directory, strerror(errno));
    fclose(im->from);
    im->from = copy;
    im->begin = 0;
    return code;
}

static int cli_import_next(void *context, mesh_term *record, uint64_t *line)
{
    struct cli_import *im = context;
    transfer_show_progress(&im->transfer, im->transfer.options.dry_run ? "checking" : "importing", im->reader.bytes,
                           (uint64_t)im->size);
    if (!im->has_first)
        return export_reader_next(&im->reader, record, line);
    im->has_first = false;
    *record = im->first;
    *line = im->reader.line;
    return MESH_OK;
}

/* ---- Importing ---- */

/* Reports an error of the import. `wrote` says that the store may already have been changed. */
static int cli_import_report_error(struct cli_import *im, int rc, const mesh_reason *why, bool wrote)
{
    struct transfer_run *t = &im->transfer;
    if (im->reader.why.text[0] != '\0')
        transfer_fail(t, "%s: %s", im->name, im->reader.why.text);
    else if (t->result.line > 0)
        transfer_fail(t, "%s: line %" PRIu64 ": %s", im->name, t->result.line, why->text);
    else
        transfer_fail(t, "%s", why->text);
    if (rc == MESH_EEXISTS)
        fputs("Add --overwrite to replace such processes, or --keep-existing to skip them.\n", stderr);
    if (rc == MESH_ESTUCK)
        fputs("If no node serves it, add --assume-stopped.\n", stderr);
    if (phrase_in(why->text, PHRASE_STORE_IN_USE))
        fputs("If a node has it open, stop that node.\n", stderr);
    if (wrote)
        fprintf(stderr, "Processes imported so far: %" PRIu64 ". To resume, run the import again.\n",
                t->result.added + t->result.replaced);
    else
        fputs("Nothing was imported.\n", stderr);
    if (wrote && im->begin < 0 && t->result.added + t->result.unchanged > 0 &&
        (im->reader.miscounted || (rc == MESH_EBADTERM && t->result.line > 0)))
        fputs("A pipe is imported as it arrives, so a process may have been saved without its misplaced or missing "
              "lines.\nIf the corrected input conflicts with it, replace it with --id ID --overwrite.\n",
              stderr);
    return EXIT_FAILED;
}

/* --edited admits a header without an end, which a failed export also leaves. Overwriting with such input would delete
 * the stored rows that were cut off. */
static int cli_import_judge_cut(struct cli_import *im)
{
    char text[sizeof(mesh_reason)];
    if (im->reader.cut_line == 0)
        return EXIT_DONE;
    snprintf(text, sizeof text,
             "line %" PRIu64
             ": an export lacks its \"end\" line; if it was cut short, its last process may lack records",
             im->reader.cut_line);
    if (im->transfer.options.existing != MESH_EXISTING_OVERWRITE) {
        fprintf(stderr, "warning: %s: %s\n", im->name, text);
        return EXIT_DONE;
    }
    transfer_fail(&im->transfer, "%s: %s", im->name, text);
    fputs("To overwrite with it anyway, remove its header too.\nNothing was imported.\n", stderr);
    return EXIT_FAILED;
}

static int cli_import_pass(struct cli_import *im, bool dry_run)
{
    struct transfer_run *t = &im->transfer;
    mesh_reason why = {""};
    uint64_t line;
    if (im->begin >= 0 && fseeko(im->from, im->begin, SEEK_SET) != 0)
        return transfer_fail(t, "%s: %s", im->name, strerror(errno));
    t->options.dry_run = dry_run;
    export_reader_init(&im->reader, im->from, im->edited);
    /* Read ahead, so that input that is not an export creates no store. */
    int rc = export_reader_next(&im->reader, &im->first, &line);
    im->has_first = true;
    rc = rc == MESH_OK ? mesh_store_import(&t->options, cli_import_next, im, &t->result, &why) : rc;
    export_reader_fini(&im->reader);
    progress_clear(&t->progress);
    if (rc != MESH_OK)
        return cli_import_report_error(im, rc, &why, !dry_run && t->result.records > 0);
    return t->result.processes == 0 && transfer_selects(t) ? transfer_fail_unmatched(t) : EXIT_DONE;
}

static void cli_import_report(const struct transfer_run *t)
{
    const struct {
        uint64_t count;
        const char *name;
    } outcomes[] = {{t->result.added, "added"},
                    {t->result.replaced, "replaced"},
                    {t->result.unchanged, "already there"},
                    {t->result.kept, "kept as stored"}};
    const char *separator = ": ";
    mesh_reason count;
    printf("%s %s", t->options.dry_run ? "would import" : "imported", transfer_count(t, &count));
    for (size_t i = 0; i < ARRAY_LENGTH(outcomes); i++)
        if (outcomes[i].count > 0) {
            printf("%s%" PRIu64 " %s", separator, outcomes[i].count, outcomes[i].name);
            separator = ", ";
        }
    putchar('\n');
}

static int cli_import_run(struct invocation *in)
{
    struct cli_import *im = in->options;
    const bool writes = !im->transfer.options.dry_run;
    signal(SIGXFSZ, SIG_IGN); /* the signal becomes an error of a write */
    int code = cli_import_open(im);
    if (code == EXIT_DONE && writes && im->begin < 0 && im->overwrite)
        code = cli_import_spool(im);
    const bool checks = !writes || im->begin >= 0;
    code = code == EXIT_DONE ? cli_import_pass(im, checks) : code;
    code = code == EXIT_DONE ? cli_import_judge_cut(im) : code;
    if (code == EXIT_DONE && checks && writes)
        code = cli_import_pass(im, false);
    if (code == EXIT_DONE && !im->transfer.quiet)
        cli_import_report(&im->transfer);
    if (im->from != NULL)
        fclose(im->from);
    return code;
}

const struct command command_import = {"import",
                                       "[FILE] --store STORE [FLAGS]",
                                       "Write an export to a store",
                                       cli_import_description,
                                       .words = {.max = 1, .are_files = true, .surplus = TRANSFER_SURPLUS},
                                       .shared_flags = transfer_flags,
                                       .flags = cli_import_flags,
                                       .options_size = sizeof(struct cli_import),
                                       .check = cli_import_check,
                                       .run = cli_import_run};
