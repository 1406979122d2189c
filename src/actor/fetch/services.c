/* The services and secrets of a node: see services.h.
 *
 * Both are entries of lists that only grow, and an entry is constant once it is listed. So a fetch takes no lock but
 * that of a secret. A node has few entries, and a lookup is linear. */
#include "actor/fetch/services.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include <openssl/evp.h>

#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/os/os_file.h"
#include "base/util/os/secret_file.h"
#include "base/util/os/wait_budget.h"
#include "base/util/reason.h"
#include "base/util/threads/simulation.h"
#include "base/util/utf8.h"
#include "base/web/web_address.h"
#include "base/web/web_curl.h"

/* ---- One secret ----
 *
 * A secret is a given value, or the content of a file. A use of a secret rereads its file, so a rarely used one is
 * current too and needs no timer. Reading by the path notices a write in place, a rename and a replaced symbolic link
 * alike. Unlike a token file, the file may be readable by others, as the secrets of Docker and Kubernetes are by
 * default. */

#define SECRET_NOT_FOR_HEADER "has a line break or a control character, and cannot be sent in a header"

enum { SECRET_REREAD_MS = 1000, SECRET_USE_WAIT_MS = 200 };

static struct wait_budget services_secret_budget; /* bounds the time spent waiting for secret files */

struct secret {
    char *name, *path;    /* constant; path may be NULL */
    pthread_mutex_t lock; /* guards the fields below; a leaf lock, held while waiting for the file */
    struct secret_reader reader;
    char *value;
    size_t len;
    bool is_in_header;
    uint64_t reread_ms, warn_ms; /* the earliest times of the next read and the next warning */
};

static void services_secret_wipe(struct secret *s)
{
    if (s->value != NULL)
        explicit_bzero(s->value, s->len);
    free(s->value);
}

static int services_secret_adopt(struct secret *s, mesh_bytes value, mesh_reason *why)
{
    const char *source = s->path != NULL ? s->path : "the value";
    if (value.len == 0 || value.len > SECRET_FILE_MAX_BYTES)
        return reason_set(why, MESH_ENOSECRET, "%s is %s", source, value.len == 0 ? "empty" : "larger than 64 KiB");
    if (s->is_in_header && !web_is_header_value(value))
        return reason_set(why, MESH_EBADHEADER, "%s " SECRET_NOT_FOR_HEADER, source);
    services_secret_wipe(s);
    s->value = must_copy(value.data, value.len);
    s->len = value.len;
    return MESH_OK;
}

/* Sets the secret's value from the file contents in r, and frees r. */
static int services_secret_load(struct secret *s, struct secret_reading *r, mesh_reason *why)
{
    const mesh_bytes all = {r->bytes, r->len};
    mesh_bytes value = utf8_skip_mark(all);
    for (const char *at = value.data; value.len > 0 && (at[value.len - 1] == '\n' || at[value.len - 1] == '\r');)
        value.len--;
    int rc;
    if (r->failure.text[0] != '\0')
        rc = reason_set(why, MESH_ENOSECRET, "%s", r->failure.text);
    else if (bytes_have_prefix(all, "\xFF\xFE") || bytes_have_prefix(all, "\xFE\xFF"))
        rc = reason_set(why, MESH_ENOSECRET, "%s is UTF-16; save it as UTF-8", s->path);
    else
        rc = services_secret_adopt(s, value, why);
    secret_reading_destroy(r);
    s->reread_ms = clock_now_ms() + SECRET_REREAD_MS;
    return rc;
}

/* Wipes the value and frees the secret. NULL is allowed. */
static void services_secret_destroy(struct secret *s)
{
    if (s == NULL)
        return;
    services_secret_wipe(s);
    secret_reader_fini(&s->reader);
    pthread_mutex_destroy(&s->lock);
    free(s->name);
    free(s->path);
    free(s);
}

/* Creates a secret with a copy of the name. Its value is read from the file at `path`, or is `value` if path is NULL.
 * Errors: MESH_ENOSECRET. */
static int services_secret_create(const char *name, const char *path, mesh_bytes value, struct secret **secret,
                                  mesh_reason *why)
{
    struct secret *s = must_calloc(1, sizeof *s);
    s->name = must_strdup(name);
    s->path = must_strdup(path);
    pthread_mutex_init(&s->lock, NULL);
    const int rc = path != NULL ? services_secret_load(s, secret_read(path, SECRET_OWNER_OR_MOUNTED), why)
                                : services_secret_adopt(s, value, why);
    if (rc == MESH_OK)
        *secret = s;
    else
        services_secret_destroy(s);
    return rc;
}

/* Replaces a secret's value. Errors: MESH_EEXISTS if it comes from a file, MESH_ENOSECRET, MESH_EBADHEADER. */
static int services_secret_replace(struct secret *s, mesh_bytes value, mesh_reason *why)
{
    if (s->path != NULL)
        return reason_set(why, MESH_EEXISTS, "the secret %s comes from a file", s->name);
    pthread_mutex_lock(&s->lock);
    const int rc = services_secret_adopt(s, value, why);
    pthread_mutex_unlock(&s->lock);
    return rc;
}

/* Requires that this value and all later ones are valid in a header. Errors: MESH_EBADHEADER. */
static int services_secret_use_in_header(struct secret *s, mesh_reason *why)
{
    pthread_mutex_lock(&s->lock);
    const bool is_valid = s->is_in_header = web_is_header_value((mesh_bytes){s->value, s->len});
    pthread_mutex_unlock(&s->lock);
    return is_valid ? MESH_OK : reason_set(why, MESH_EBADHEADER, "the secret %s " SECRET_NOT_FOR_HEADER, s->name);
}

/* Rereads the secret's file, or returns NULL if that takes too long. The wait is bounded on any thread, since a worker
 * may need the secret's lock. */
static struct secret_reading *services_secret_reread(struct secret *s)
{
    if (simulation_here() != NULL)
        return secret_read(s->path, SECRET_OWNER_OR_MOUNTED);
    const uint64_t start_ns = os_now_ns();
    const uint32_t wait_ms = wait_budget_allows(&services_secret_budget, start_ns) ? SECRET_USE_WAIT_MS : 0;
    struct secret_reading *r = secret_reader_read(&s->reader, s->path, wait_ms);
    wait_budget_spend(&services_secret_budget, start_ns);
    return r;
}

/* Appends the value, and leaves room for one more byte. It may read the file and log, so hold no lock. Errors:
 * MESH_ENOMEM. */
static int services_secret_append(struct secret *s, struct logger *log, mesh_buf *out)
{
    const uint64_t now_ms = clock_now_ms();
    mesh_reason why;
    bool warns = false;
    pthread_mutex_lock(&s->lock);
    struct secret_reading *r = s->path != NULL && now_ms >= s->reread_ms ? services_secret_reread(s) : NULL;
    if (r != NULL) {
        const bool is_kept = services_secret_load(s, r, &why) != MESH_OK;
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

/* ---- The lists ---- */

enum { SERVICES_NAME_MAX = 64, SERVICES_HEADERS_MAX = 32, SERVICES_SHOWN_MAX = 20, SERVICES_DEFAULT_TRANSFERS = 256 };

struct services_header {
    char *name, *text;
    struct secret *secret; /* the secret that is appended to the text, or NULL */
    bool is_base64;        /* the secret is sent in base64 */
};

/* An entry in the list of secrets or in the list of services. */
struct services_entry {
    struct services_entry *next;
    char name[SERVICES_NAME_MAX + 1];
    struct secret *secret;
    char *url, *ca_file, *cert_file, *key_file;
    uint32_t max_transfers, header_count;
    struct services_header headers[];
};

/* The pointers are published with release order by services_insert and services_allow, and loaded with acquire. */
struct services {
    struct logger *log;
    struct services_entry *_Atomic secrets, *_Atomic services;
    struct web_ranges *_Atomic allowed; /* the ranges that services_allow has set, once; or NULL */
};

struct services *services_create(struct logger *log)
{
    struct services *s = must_calloc(1, sizeof *s);
    s->log = log;
    return s;
}

static void services_free_list(struct services_entry *e)
{
    for (struct services_entry *next; e != NULL; e = next) {
        next = e->next;
        for (uint32_t i = 0; i < e->header_count; i++) {
            free(e->headers[i].name);
            free(e->headers[i].text);
        }
        services_secret_destroy(e->secret);
        free(e->url);
        free(e->ca_file);
        free(e->cert_file);
        free(e->key_file);
        free(e);
    }
}

void services_destroy(struct services *s)
{
    if (s == NULL)
        return;
    services_free_list(s->services);
    services_free_list(s->secrets);
    free(s->allowed);
    free(s);
}

static struct services_entry *services_find(struct services_entry *_Atomic *list, mesh_bytes name)
{
    struct services_entry *e = atomic_load_explicit(list, memory_order_acquire);
    while (e != NULL && !bytes_equal_text(name, e->name))
        e = e->next;
    return e;
}

/* Adds an entry to a list if rc is MESH_OK and its name is new. Otherwise frees the entry. */
static int services_insert(struct services_entry *_Atomic *list, struct services_entry *e, int rc, mesh_reason *why)
{
    while (rc == MESH_OK) {
        e->next = atomic_load_explicit(list, memory_order_acquire);
        if (services_find(list, mesh_str(e->name)) != NULL)
            rc = reason_set(why, MESH_EEXISTS, "the name %s is given twice", e->name);
        else if (atomic_compare_exchange_weak_explicit(list, &e->next, e, memory_order_release, memory_order_relaxed))
            return MESH_OK;
    }
    e->next = NULL;
    services_free_list(e);
    return rc;
}

static int services_name_entry(struct services_entry *e, const char *name, mesh_reason *why)
{
    const size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    if (len == 0 || len > SERVICES_NAME_MAX || name[len] != '\0')
        return reason_set(why, MESH_EBADNAME, "a name must have 1 to 64 letters, digits, -, _ and .");
    memcpy(e->name, name, len + 1);
    return MESH_OK;
}

/* ---- Configuration ---- */

int services_add_secret(struct services *s, const char *name, const char *path, mesh_bytes value, mesh_reason *why)
{
    struct services_entry *e = must_calloc(1, sizeof *e);
    int rc = services_name_entry(e, name, why);
    if (rc == MESH_OK)
        rc = services_secret_create(name, path, value, &e->secret, why);
    rc = services_insert(&s->secrets, e, rc, path != NULL ? why : NULL);
    /* Only the insertion can tell that the name exists, since another thread may be adding it too. */
    if (rc == MESH_EEXISTS && path == NULL)
        rc = services_secret_replace(services_find(&s->secrets, mesh_str(name))->secret, value, why);
    return rc;
}

int services_read_secret(struct services *s, const char *name, mesh_buf *value)
{
    const struct services_entry *e = services_find(&s->secrets, mesh_str(name));
    if (e == NULL)
        return MESH_ENOSECRET;
    mesh_buf_clear(value);
    const int rc = services_secret_append(e->secret, s->log, value);
    value->data[value->len] = '\0';
    return rc;
}

static int services_check_header(mesh_bytes name, mesh_bytes value, mesh_reason *why)
{
    const char *problem = web_check_header_name(name);
    if (problem == NULL && !web_is_header_value(value))
        problem = "its value has a line break or a control character";
    if (problem == NULL)
        return MESH_OK;
    if (!web_is_token(name)) /* do not show the name: it may be a whole header line, with a secret */
        return reason_set(why, MESH_EBADHEADER, "a header is invalid: %s", problem);
    return reason_set(why, MESH_EBADHEADER, "the header %.*s: %s", (int)name.len, (const char *)name.data, problem);
}

static bool services_has_header(const struct services_entry *e, mesh_bytes name)
{
    for (uint32_t i = 0; e != NULL && i < e->header_count; i++)
        if (web_token_equal(name, mesh_str(e->headers[i].name)))
            return true;
    return false;
}

/* The name of an unknown secret may be a value that was written in its place, so only short, plain words are shown. */
static const char *services_shown_name(const char *name)
{
    const size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz-_");
    return len < SERVICES_SHOWN_MAX && name[len] == '\0' ? name : "(not shown)";
}

static int services_add_header(struct services *s, struct services_entry *e, mesh_service_header h, bool is_base64,
                               mesh_reason *why)
{
    const struct services_entry *named = services_find(&s->secrets, mesh_str(h.secret));
    const int rc = services_check_header(mesh_str(h.name), mesh_str(h.text), why);
    if (rc != MESH_OK)
        return rc;
    if (services_has_header(e, mesh_str(h.name)))
        return reason_set(why, MESH_EBADHEADER, "the header %s is given twice", h.name);
    if (h.text == NULL && h.secret == NULL)
        return reason_set(why, MESH_EBADHEADER, "the header %s has neither a text nor a secret", h.name);
    if (h.secret != NULL && named == NULL)
        return reason_set(why, MESH_ENOSECRET, "unknown secret %s for the header %s; expected the name of a secret",
                          services_shown_name(h.secret), h.name);
    e->headers[e->header_count++] = (struct services_header){must_strdup(h.name), must_strdup(h.text ? h.text : ""),
                                                             named != NULL ? named->secret : NULL, is_base64};
    return named != NULL && !is_base64 ? services_secret_use_in_header(named->secret, why) : MESH_OK;
}

static int services_check_options(const mesh_service_options *o, mesh_reason *why)
{
    const char *const files[] = {o->ca_file, o->cert_file, o->key_file};
    struct web_url url;
    const char *problem = o->url != NULL ? web_url_parse(mesh_str(o->url), &url) : "a service needs a url";
    if (problem != NULL || strchr(o->url, '?') != NULL)
        return reason_set(why, MESH_EBADURL, "%s", problem != NULL ? problem : "a service's URL cannot have a query");
    if (o->header_count > SERVICES_HEADERS_MAX || (o->header_count > 0 && o->headers == NULL))
        return reason_set(why, MESH_EINVAL, "expected a list of at most %d headers", SERVICES_HEADERS_MAX);
    if (o->key_file != NULL && o->cert_file == NULL)
        return reason_set(why, MESH_EINVAL, "a private key requires a client certificate");
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (files[i] != NULL && strcmp(url.scheme, "https") != 0)
            return reason_set(why, MESH_EINVAL, "TLS files require an https:// URL");
        if (files[i] != NULL &&
            !os_file_check_text(files[i], files[i] != o->ca_file ? secret_shown_path(files[i]) : files[i], why))
            return MESH_EINVAL;
    }
    return MESH_OK;
}

int services_add(struct services *s, const char *name, const mesh_service_options *o, mesh_reason *why)
{
    int rc = services_check_options(o, why);
    if (rc != MESH_OK)
        return rc;
    /* Load libcurl now. Loading it in a handler would hold up each worker that starts a fetch. */
    (void)web_curl_load();
    struct services_entry *e = must_calloc(1, sizeof *e + (o->header_count + 1) * sizeof *e->headers);
    e->url = must_strdup(o->url);
    e->ca_file = must_strdup(o->ca_file);
    e->cert_file = must_strdup(o->cert_file);
    e->key_file = must_strdup(o->key_file);
    e->max_transfers = o->max_transfers > 0 ? o->max_transfers : SERVICES_DEFAULT_TRANSFERS;
    rc = services_name_entry(e, name, why);
    if (rc == MESH_OK && o->bearer != NULL)
        rc = services_add_header(s, e, (mesh_service_header){"Authorization", "Bearer ", o->bearer}, false, why);
    if (rc == MESH_OK && o->basic != NULL)
        rc = services_add_header(s, e, (mesh_service_header){"Authorization", "Basic ", o->basic}, true, why);
    for (size_t i = 0; i < o->header_count && rc == MESH_OK; i++)
        rc = services_add_header(s, e, o->headers[i], false, why);
    return services_insert(&s->services, e, rc, why);
}

int services_allow(struct services *s, const char *const *ranges, size_t count, mesh_reason *why)
{
    struct web_ranges *allowed = must_calloc(1, sizeof *allowed), *none = NULL;
    int rc = count <= WEB_RANGES_MAX ? MESH_OK : reason_set(why, MESH_EINVAL, "expected at most 64 ranges");
    for (size_t i = 0; i < count && rc == MESH_OK; i++)
        if (ranges[i] == NULL || !web_range_parse(mesh_str(ranges[i]), &allowed->range[allowed->count++]))
            rc = reason_set(why, MESH_EINVAL, "range %zu: expected an address such as 10.0.0.0/8 or ::1", i + 1);
    if (rc == MESH_OK && !atomic_compare_exchange_strong_explicit(&s->allowed, &none, allowed, memory_order_release,
                                                                  memory_order_relaxed))
        rc = reason_set(why, MESH_EEXISTS, "the ranges are already set");
    if (rc != MESH_OK)
        free(allowed);
    return rc;
}

/* ---- Requests ---- */

/* Sets *service to the request's service, or to NULL for an absolute URL. */
static int services_of(struct services *s, const struct services_request *r, const struct services_entry **service,
                       mesh_reason *why)
{
    *service = services_find(&s->services, r->service);
    const mesh_bytes shown = web_is_token(r->service) ? r->service : mesh_str("of this name");
    return *service != NULL || r->service.len == 0 ? MESH_OK
                                                   : reason_set(why, MESH_ENOSERVICE, "this node has no service %.*s",
                                                                (int)shown.len, (const char *)shown.data);
}

static int services_check_headers(mesh_term headers, mesh_reason *why)
{
    struct item_cursor at = items_of(headers);
    mesh_bytes name, value;
    int rc = MESH_OK;
    if (headers.len > SERVICES_HEADERS_BYTES_MAX)
        return reason_set(why, MESH_EBADHEADER, "the headers exceed %d bytes", SERVICES_HEADERS_BYTES_MAX);
    for (mesh_term item; rc == MESH_OK && items_next(&at, &item);)
        rc = mesh_match(item, "{~b, ~b}", &name, &value) == MESH_OK
                 ? services_check_header(name, value, why)
                 : reason_set(why, MESH_EBADHEADER, "a header must be {Name, Value}, with two binaries");
    return rc != MESH_OK || items_ended(at) ? rc : reason_set(why, MESH_EBADHEADER, "the headers must be a list");
}

int services_check(struct services *s, const struct services_request *r, struct services_lane *lane, mesh_reason *why)
{
    const struct services_entry *service;
    struct web_url url;
    const char *problem = web_check_method(r->method);
    if (problem != NULL)
        return reason_set(why, MESH_EINVAL, "%s", problem);
    int rc = services_of(s, r, &service, why);
    if (rc != MESH_OK)
        return rc;
    problem = service != NULL ? web_url_check_path(r->url) : web_url_parse(r->url, &url);
    rc = problem != NULL ? reason_set(why, MESH_EBADURL, "%s", problem) : services_check_headers(r->headers, why);
    if (rc != MESH_OK)
        return rc;
    lane->max_transfers = service != NULL ? service->max_transfers : 0;
    if (service != NULL)
        memcpy(lane->name, service->name, sizeof service->name);
    else
        snprintf(lane->name, sizeof lane->name, "%s://%s:%u", url.scheme, url.host, (unsigned)url.port);
    return MESH_OK;
}

static void services_wipe(mesh_buf *buf)
{
    explicit_bzero(buf->data, buf->len);
    mesh_buf_fini(buf);
}

static int services_put_header(struct services *s, const struct services_header *h, mesh_buf *out)
{
    LOCAL_BUF(secret);
    int rc = h->secret != NULL ? services_secret_append(h->secret, s->log, &secret) : MESH_OK;
    const size_t size = strlen(h->text) + (secret.len + 2) / 3 * 4 + 1;
    uint8_t *value = must_malloc(size), *end = bytes_put(value, h->text, strlen(h->text));
    end = h->is_base64 ? end + EVP_EncodeBlock(end, secret.data, (int)secret.len)
                       : bytes_put(end, secret.data, secret.len);
    if (rc == MESH_OK && (rc = mesh_put_tuple(out, 2)) == MESH_OK &&
        (rc = mesh_put_binary(out, mesh_str(h->name))) == MESH_OK)
        rc = mesh_put_binary(out, (mesh_bytes){value, (size_t)(end - value)});
    explicit_bzero(value, size);
    free(value);
    services_wipe(&secret);
    return rc;
}

static int services_put_headers(struct services *s, const struct services_entry *service, mesh_term given,
                                mesh_buf *out)
{
    LOCAL_BUF(kept);
    struct item_cursor at = items_of(given);
    const uint32_t own = service != NULL ? service->header_count : 0;
    uint32_t count = own;
    mesh_bytes name;
    int rc = MESH_OK;
    for (mesh_term item; rc == MESH_OK && items_next(&at, &item);)
        if (mesh_match(item, "{~b, _}", &name) == MESH_OK && !services_has_header(service, name)) {
            rc = mesh_put_term(&kept, item);
            count++;
        }
    if (rc == MESH_OK && (rc = mesh_put_list(out, count)) == MESH_OK)
        rc = mesh_buf_append(out, kept.data, kept.len);
    for (uint32_t i = 0; i < own && rc == MESH_OK; i++)
        rc = services_put_header(s, &service->headers[i], out);
    return rc == MESH_OK ? mesh_put_empty(out) : rc;
}

int services_prepare(struct services *s, const struct services_request *r, struct services_prepared *p,
                     mesh_reason *why)
{
    const struct services_entry *service;
    const int rc = services_of(s, r, &service, why);
    if (rc != MESH_OK)
        return rc;
    mesh_bytes base = mesh_str(service != NULL ? service->url : NULL);
    while (r->url.len > 0 && base.len > 0 && service->url[base.len - 1] == '/')
        base.len--;
    p->method = must_copy(r->method.data, r->method.len);
    p->url = must_malloc(base.len + r->url.len + 1);
    bytes_to_text((char *)bytes_put((uint8_t *)p->url, base.data, base.len), r->url);
    if (service != NULL)
        p->route = (struct web_route){service->ca_file, service->cert_file, service->key_file, false, NULL};
    else
        p->route = (struct web_route){NULL, NULL, NULL, true, atomic_load_explicit(&s->allowed, memory_order_acquire)};
    mesh_buf_init(&p->headers);
    if (services_put_headers(s, service, r->headers, &p->headers) == MESH_OK)
        return MESH_OK;
    services_release(p);
    return reason_set(why, MESH_ENOMEM, "out of memory");
}

void services_release(struct services_prepared *p)
{
    services_wipe(&p->headers);
    free(p->method);
    free(p->url);
    p->method = p->url = NULL;
}
