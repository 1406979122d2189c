/* One secret of a node: see secret.h.
 *
 * A use of a secret rereads its file, so a rarely used one is current too and needs no timer. Reading by
 * the path notices a write in place, a rename and a replaced symbolic link alike. Unlike a token file, the file may be
 * readable by others, as the secrets of Docker and Kubernetes are by default. */
#include "actor/fetch/secret.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/os/secret_file.h"
#include "base/util/os/wait_budget.h"
#include "base/util/reason.h"
#include "base/util/threads/simulation.h"
#include "base/web/web_url.h"

#define SECRET_NOT_FOR_HEADER "has a line break or a control character, and cannot be sent in a header"

enum { SECRET_REREAD_MS = 1000, SECRET_USE_WAIT_MS = 200 };

static struct wait_budget secret_budget; /* for the files of all secrets */

struct secret {
    char *name, *path;    /* constant; path may be NULL */
    pthread_mutex_t lock; /* guards the rest; a leaf lock, which is held during the wait for the file */
    struct secret_reader reader;
    char *value;
    size_t len;
    bool is_in_header;
    uint64_t reread_ms, warn_ms; /* the earliest times of the next read and the next warning */
};

static void secret_wipe(struct secret *s)
{
    if (s->value != NULL)
        explicit_bzero(s->value, s->len);
    free(s->value);
}

static int secret_adopt(struct secret *s, mesh_bytes value, mesh_reason *why)
{
    const char *source = s->path != NULL ? s->path : "the value";
    if (value.len == 0 || value.len > SECRET_FILE_MAX_BYTES)
        return reason_set(why, MESH_ENOSECRET, "%s is %s", source, value.len == 0 ? "empty" : "larger than 64 KiB");
    if (s->is_in_header && !web_is_header_value(value))
        return reason_set(why, MESH_EBADHEADER, "%s " SECRET_NOT_FOR_HEADER, source);
    secret_wipe(s);
    s->value = must_copy(value.data, value.len);
    s->len = value.len;
    return MESH_OK;
}

/* Takes ownership of r. */
static int secret_load(struct secret *s, struct secret_reading *r, mesh_reason *why)
{
    const mesh_bytes all = {r->bytes, r->len};
    const size_t start = bytes_have_prefix(all, "\xEF\xBB\xBF") ? 3 : 0;
    size_t end = r->len;
    while (end > start && (r->bytes[end - 1] == '\n' || r->bytes[end - 1] == '\r'))
        end--;
    int rc;
    if (r->failure.text[0] != '\0')
        rc = reason_set(why, MESH_ENOSECRET, "%s", r->failure.text);
    else if (bytes_have_prefix(all, "\xFF\xFE") || bytes_have_prefix(all, "\xFE\xFF"))
        rc = reason_set(why, MESH_ENOSECRET, "%s is UTF-16; save it as UTF-8", s->path);
    else
        rc = secret_adopt(s, (mesh_bytes){r->bytes + start, end - start}, why);
    secret_reading_destroy(r);
    s->reread_ms = clock_now_ms() + SECRET_REREAD_MS;
    return rc;
}

int secret_create(const char *name, const char *path, mesh_bytes value, struct secret **secret, mesh_reason *why)
{
    struct secret *s = must_calloc(1, sizeof *s);
    s->name = must_strdup(name);
    s->path = must_strdup(path);
    pthread_mutex_init(&s->lock, NULL);
    const int rc =
        path != NULL ? secret_load(s, secret_read(path, SECRET_OWNER_OR_MOUNTED), why) : secret_adopt(s, value, why);
    if (rc == MESH_OK)
        *secret = s;
    else
        secret_destroy(s);
    return rc;
}

void secret_destroy(struct secret *s)
{
    if (s == NULL)
        return;
    secret_wipe(s);
    secret_reader_fini(&s->reader);
    pthread_mutex_destroy(&s->lock);
    free(s->name);
    free(s->path);
    free(s);
}

int secret_replace(struct secret *s, mesh_bytes value, mesh_reason *why)
{
    if (s->path != NULL)
        return reason_set(why, MESH_EEXISTS, "the secret %s comes from a file", s->name);
    pthread_mutex_lock(&s->lock);
    const int rc = secret_adopt(s, value, why);
    pthread_mutex_unlock(&s->lock);
    return rc;
}

int secret_use_in_header(struct secret *s, mesh_reason *why)
{
    pthread_mutex_lock(&s->lock);
    const bool is_valid = s->is_in_header = web_is_header_value((mesh_bytes){s->value, s->len});
    pthread_mutex_unlock(&s->lock);
    return is_valid ? MESH_OK : reason_set(why, MESH_EBADHEADER, "the secret %s " SECRET_NOT_FOR_HEADER, s->name);
}

/* Returns NULL while the file does not answer. Other threads must not block either: a worker may need the lock. */
static struct secret_reading *secret_reread(struct secret *s)
{
    if (simulation_here() != NULL)
        return secret_read(s->path, SECRET_OWNER_OR_MOUNTED);
    const uint64_t start_ns = os_now_ns();
    const uint32_t wait_ms = wait_budget_allows(&secret_budget, start_ns) ? SECRET_USE_WAIT_MS : 0;
    struct secret_reading *r = secret_reader_read(&s->reader, s->path, wait_ms);
    wait_budget_spend(&secret_budget, start_ns);
    return r;
}

int secret_append(struct secret *s, struct logger *log, mesh_buf *out)
{
    const uint64_t now_ms = clock_now_ms();
    mesh_reason why;
    bool warns = false;
    pthread_mutex_lock(&s->lock);
    struct secret_reading *r = s->path != NULL && now_ms >= s->reread_ms ? secret_reread(s) : NULL;
    if (r != NULL) {
        const bool is_kept = secret_load(s, r, &why) != MESH_OK;
        warns = is_kept && now_ms >= s->warn_ms;
        if (warns || !is_kept)
            s->warn_ms = warns ? now_ms + SECRET_REMIND_MS : 0;
    }
    int rc = mesh_buf_reserve(out, s->len + 1);
    if (rc == MESH_OK)
        rc = mesh_buf_append(out, s->value, s->len);
    pthread_mutex_unlock(&s->lock);
    if (warns)
        log_write(log, MESH_LOG_WARN, "keeping the last value of a secret", log_name("secret", mesh_str(s->name)),
                  log_bytes("reason", mesh_str(why.text)));
    return rc;
}
