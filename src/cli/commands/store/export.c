/* mesh export: writes the contents of a store as JSON Lines. A file is written under a temporary name, and renamed when
 * it is complete and synced. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/phrases.h"
#include "base/util/reason.h"
#include "cli/client/export_file.h"
#include "cli/client/transfer.h"
#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/text/text.h"

static const char cli_export_description[] =
    "Writes the states, tables, tags, posts, reminders, idempotency keys and dead letters of a store as JSON\n"
    "Lines, for `mesh import` into any other store. Neither a node nor the modules are needed.\n\n"
    "The export is one moment of the store, even while nodes use a PostgreSQL database. To export the file\n"
    "store of a running node, run `mesh backup` and export the copy.\n\n"
    "FILE must not exist. It appears only once it is complete, and only its owner can read it. Without FILE, or\n"
    "with -, the export goes to standard output.\n";

struct cli_export {
    struct transfer_run transfer; /* must be the first field, for transfer_flags */
    FILE *to;
    mesh_buf line;
    bool shows_progress; /* progress is shown, since the records do not go to the terminal */
    mesh_reason why;     /* the reason why a record could not be written, or "" */
};

static const struct flag cli_export_flags[] = {{"with-types", NULL,
                                                "add the records of the types that have written the data",
                                                FLAG_FIELD(struct cli_export, transfer.options.with_types)},
                                               {0}};

/* ---- The file ---- */

static char cli_export_part[PATH_MAX]; /* the temporary name; set before the handlers are installed */

static void cli_export_on_signal(int number)
{
    unlink(cli_export_part);
    signal(number, SIG_DFL);
    raise(number);
}

static int cli_export_refuse_existing(struct transfer_run *t)
{
    return transfer_fail(t, "%s already exists: choose a new file, or - for standard output", t->file);
}

static const char *cli_export_directory_of(const char *path, char name[PATH_MAX])
{
    const char *slash = strrchr(path, '/');
    snprintf(name, PATH_MAX, "%.*s.", slash != NULL ? (int)(slash - path + 1) : 0, path);
    return name;
}

static int cli_export_create(struct cli_export *e)
{
    static const int signals[] = {SIGHUP, SIGINT, SIGTERM};
    struct transfer_run *t = &e->transfer;
    struct stat s;
    if (lstat(t->file, &s) == 0)
        return cli_export_refuse_existing(t);
    errno = ENAMETOOLONG;
    const bool fits = snprintf(cli_export_part, sizeof cli_export_part, "%s.part-XXXXXX", t->file) < PATH_MAX;
    const int fd = fits ? mkostemp(cli_export_part, O_CLOEXEC) : -1;
    if (fd < 0)
        return transfer_fail(t, "cannot create %s: %s", t->file, strerror(errno));
    for (size_t i = 0; i < ARRAY_LENGTH(signals); i++)
        if (signal(signals[i], cli_export_on_signal) == SIG_IGN) /* an ignored signal stays ignored, as under nohup */
            signal(signals[i], SIG_IGN);
    e->to = text_check_alloc(fdopen(fd, "w"));
    /* A store on a full disk is recovered in TMPDIR, and /tmp may be on that disk too. */
    setenv("TMPDIR", cli_export_directory_of(t->file, (char[PATH_MAX]){""}), 0);
    return EXIT_DONE;
}

/* A directory that cannot be opened, or a file system that cannot sync one, is no error. */
static bool cli_export_sync_directory(const char *path)
{
    char name[PATH_MAX];
    const int fd = open(cli_export_directory_of(path, name), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return true;
    const bool synced = fsync(fd) == 0 || errno == EINVAL;
    close(fd);
    return synced;
}

/* Renames without replacing. NFS lacks RENAME_NOREPLACE, and FAT lacks hard links. */
static int cli_export_publish(struct transfer_run *t)
{
    if (renameat2(AT_FDCWD, cli_export_part, AT_FDCWD, t->file, RENAME_NOREPLACE) != 0 &&
        (errno == EEXIST || link(cli_export_part, t->file) != 0))
        return errno == EEXIST ? cli_export_refuse_existing(t)
                               : transfer_fail(t, "cannot create %s: %s", t->file, strerror(errno));
    if (cli_export_sync_directory(t->file))
        return EXIT_DONE;
    const int code = transfer_fail(t, "cannot sync the directory of %s: %s", t->file, strerror(errno));
    unlink(t->file);
    return code;
}

/* ---- The records ---- */

static int cli_export_fail_to_write(struct cli_export *e)
{
    reason_fail(&e->why, "cannot write %s: %s", e->transfer.file != NULL ? e->transfer.file : "to standard output",
                strerror(errno));
    return MESH_ESYSTEM;
}

/* The header comes with the first record, so that a store that does not open gives no output. */
static int cli_export_on_record(void *context, mesh_term record)
{
    struct cli_export *e = context;
    if (e->transfer.result.records == 1)
        export_file_write_header(e->to);
    const int rc = export_file_write_record(e->to, record, &e->line);
    if (rc != MESH_OK) {
        char text[256];
        reason_fail(&e->why, "%s: %s", mesh_strerror(rc), mesh_inspect_text(record, text, sizeof text));
        return rc;
    }
    if (ferror(e->to))
        return cli_export_fail_to_write(e);
    if (e->shows_progress)
        transfer_show_progress(&e->transfer, "exporting", 0, 0);
    return MESH_OK;
}

/* Writes the end of the export, and syncs it. It is no error that pipes and terminals cannot be synced. */
static int cli_export_end(struct cli_export *e)
{
    if (e->transfer.result.records == 0)
        export_file_write_header(e->to);
    export_file_write_end(e->to, e->transfer.result.records);
    if (fflush(e->to) != 0 || ferror(e->to) || (fsync(fileno(e->to)) != 0 && errno != EINVAL && errno != EROFS))
        return cli_export_fail_to_write(e);
    return MESH_OK;
}

static int cli_export_write(struct cli_export *e)
{
    struct transfer_run *t = &e->transfer;
    mesh_reason why;
    mesh_buf_init(&e->line);
    int rc = mesh_store_export(&t->options, cli_export_on_record, e, &t->result, &why);
    mesh_buf_fini(&e->line);
    if (rc == MESH_OK && t->result.records == 0 && transfer_selects(t))
        return transfer_fail_unmatched(t);
    rc = rc == MESH_OK ? cli_export_end(e) : rc;
    if (rc == MESH_OK)
        return EXIT_DONE;
    const int code = transfer_fail(t, "%s", e->why.text[0] != '\0' ? e->why.text : why.text);
    if (phrase_in(why.text, PHRASE_STORE_IN_USE))
        fputs("If a node has it open, stop that node, or run `mesh backup` and export the copy.\n", stderr);
    return code;
}

/* Prints the summary on standard error, because standard output may have the export. */
static void cli_export_report(struct transfer_run *t)
{
    mesh_reason count;
    progress_clear(&t->progress);
    if (!t->quiet)
        fprintf(stderr, "exported %s\n", transfer_count(t, &count));
    if (t->result.nodes_connected && !t->quiet)
        fputs("Nodes are using this store. The export is consistent, but lacks what they have saved since it began.\n",
              stderr);
}

static int cli_export_run(struct invocation *in)
{
    struct cli_export *e = in->options;
    struct transfer_run *t = &e->transfer;
    e->to = stdout;
    int code = transfer_begin(t, in->client, in->words[0]);
    if (code == EXIT_DONE && t->file != NULL)
        code = cli_export_create(e);
    if (code != EXIT_DONE)
        return code;
    signal(SIGPIPE, SIG_IGN); /* both signals become errors of a write */
    signal(SIGXFSZ, SIG_IGN);
    e->shows_progress = !terminal_is(e->to);
    code = cli_export_write(e);
    if (t->file != NULL) {
        fclose(e->to); /* the sync has reported any write error */
        code = code == EXIT_DONE ? cli_export_publish(t) : code;
        unlink(cli_export_part);
    }
    if (code == EXIT_DONE)
        cli_export_report(t);
    return code;
}

const struct command command_export = {"export",
                                       "[FILE] --store STORE [FLAGS]",
                                       "Write the contents of a store as JSON Lines",
                                       cli_export_description,
                                       .traits = COMMAND_UNCHECKED_OUTPUT,
                                       .words = {.max = 1, .are_files = true, .surplus = TRANSFER_SURPLUS},
                                       .shared_flags = transfer_flags,
                                       .flags = cli_export_flags,
                                       .options_size = sizeof(struct cli_export),
                                       .run = cli_export_run};
