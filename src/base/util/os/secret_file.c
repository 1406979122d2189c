/* Reading and rereading of a file with secrets: see secret_file.h. */
#include "base/util/os/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/os/offload.h"
#include "base/util/os/os_file.h"
#include "base/util/reason.h"

const char *secret_shown_path(const char *path)
{
    static const char *const suffixes[] = {".txt", ".key", ".pem", ".crt", ".json"};
    const char *slash = strrchr(path, '/'), *dot = strrchr(path, '.');
    const int error = errno;
    char *folder = must_copy(path, slash != NULL ? (size_t)(slash - path) : 0);
    bool is_path = access(path, F_OK) == 0 || access(folder, F_OK) == 0 || errno == EACCES;
    free(folder);
    errno = error;
    is_path |= path[0] == '/' && path[strspn(path, "abcdefghijklmnopqrstuvwxyz/._-")] == '\0';
    for (size_t i = 0; dot != NULL && strchr(path, ':') == NULL && i < sizeof suffixes / sizeof *suffixes; i++)
        is_path |= strcmp(dot, suffixes[i]) == 0;
    return is_path ? path : "(not shown)";
}

/* Checks and reads an open secret file. It checks the descriptor, not the path, so the file cannot be swapped. */
static bool secret_read_from(int fd, const char *path, enum secret_access rule, struct secret_reading *r)
{
    struct stat s;
    if (fd < 0 || fstat(fd, &s) != 0)
        return reason_fail_errno(&r->failure, path);
    if (!S_ISREG(s.st_mode))
        return reason_fail(&r->failure, "%s: expected a regular file", path);
    const mode_t forbidden = rule == SECRET_OWNER_OR_MOUNTED && s.st_uid == 0 && geteuid() != 0 ? 037 : 077;
    if ((s.st_mode & forbidden) != 0)
        reason_fail(&r->exposed, "%s: must be accessible only by its owner, but has mode %04o; run chmod 400 %s", path,
                    (unsigned)s.st_mode & 07777, path);
    const ssize_t len = os_file_read_fd(fd, r->bytes, sizeof r->bytes);
    if (len < 0)
        return reason_fail_errno(&r->failure, path);
    r->len = (size_t)len;
    return len <= SECRET_FILE_MAX_BYTES ||
           reason_fail(&r->failure, "%s: expected at most %d bytes", path, SECRET_FILE_MAX_BYTES);
}

struct secret_reading *secret_read(const char *path, enum secret_access rule)
{
    struct secret_reading *r = must_calloc(1, sizeof *r);
    const char *shown = secret_shown_path(path);
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (!secret_read_from(fd, shown, rule, r))
        explicit_bzero(r->bytes, sizeof r->bytes);
    if (fd >= 0)
        close(fd);
    return r;
}

void secret_reading_destroy(struct secret_reading *r)
{
    if (r != NULL)
        explicit_bzero(r->bytes, r->len);
    free(r);
}

bool secret_reading_is_private(const struct secret_reading *r, mesh_reason *reason)
{
    const char *problem = r->exposed.text[0] != '\0' ? r->exposed.text : r->failure.text;
    return problem[0] == '\0' || reason_fail(reason, "%s", problem);
}

static bool secret_reading_equal(const struct secret_reading *a, const struct secret_reading *b)
{
    return a->len == b->len && memcmp(a->bytes, b->bytes, a->len) == 0 &&
           strcmp(a->failure.text, b->failure.text) == 0 && strcmp(a->exposed.text, b->exposed.text) == 0;
}

struct secret_call {
    struct offload offload;
    char *path;
    struct secret_reading *reading;
};

static void secret_call_run(struct offload *offload)
{
    struct secret_call *call = container_of(offload, struct secret_call, offload);
    call->reading = secret_read(call->path, SECRET_OWNER_OR_MOUNTED);
}

static void secret_call_discard(struct offload *offload)
{
    struct secret_call *call = container_of(offload, struct secret_call, offload);
    secret_reading_destroy(call->reading);
    free(call->path);
    free(call);
}

/* Returns the result of the read in progress, or NULL if it does not end within wait_ms of its start. */
static struct secret_reading *secret_reader_take(struct secret_reader *reader, uint32_t wait_ms)
{
    struct secret_call *call = reader->call;
    if (call == NULL || !offload_await(&call->offload, wait_ms))
        return NULL;
    struct secret_reading *reading = call->reading;
    call->reading = NULL;
    secret_call_discard(&call->offload);
    reader->call = NULL;
    return reading;
}

struct secret_reading *secret_reader_read(struct secret_reader *reader, const char *path, uint32_t wait_ms)
{
    struct secret_reading *late = secret_reader_take(reader, 0), *fresh = NULL;
    if (reader->call == NULL) {
        reader->call = must_malloc(sizeof *reader->call);
        *reader->call = (struct secret_call){.offload = {.run = secret_call_run, .discard = secret_call_discard},
                                             .path = must_strdup(path)};
        offload_start(&reader->call->offload);
        fresh = secret_reader_take(reader, wait_ms);
    } else if (offload_is_stalled(&reader->call->offload)) {
        fresh = must_calloc(1, sizeof *fresh);
        reason_fail(&fresh->failure, "%.300s: " OFFLOAD_STALLED_TEXT, path);
    }
    if (fresh == NULL)
        return late;
    secret_reading_destroy(late);
    return fresh;
}

void secret_reader_fini(struct secret_reader *reader)
{
    if (reader->call != NULL)
        offload_abandon(&reader->call->offload);
}

void secret_file_init(struct secret_file *file, const char *path)
{
    *file = (struct secret_file){
        .path = must_strdup(path), .last = secret_read(path, SECRET_OWNER_OR_MOUNTED), .due_ms = UINT64_MAX};
}

void secret_file_fini(struct secret_file *file)
{
    secret_reader_fini(&file->reader);
    secret_reading_destroy(file->last);
    free(file->path);
}

enum secret_change secret_file_refresh(struct secret_file *file, uint64_t now_ms,
                                       bool (*adopt)(struct secret_file *file, mesh_reason *reason),
                                       mesh_reason *reason)
{
    struct secret_reading *reading = secret_reader_read(&file->reader, file->path, SECRET_WAIT_MS);
    if (reading == NULL)
        return SECRET_UNCHANGED;
    if (!secret_reading_equal(reading, file->last))
        file->due_ms = now_ms + SECRET_SETTLE_MS;
    secret_reading_destroy(file->last);
    file->last = reading;
    if (now_ms < file->due_ms)
        return SECRET_UNCHANGED;
    const bool adopted = adopt(file, reason);
    file->due_ms = adopted ? UINT64_MAX : now_ms + SECRET_REMIND_MS;
    return adopted ? SECRET_RELOADED : SECRET_KEPT;
}
