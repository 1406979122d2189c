/* Loading of a node's TLS files. Each load builds a new SSL_CTX, which replaces the old one only if it is valid.
 * After the first load, the files are read on another thread (base/util/os/offload.h), which does not log. */
#include "net/distribution/sockets/credentials_io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/os/offload.h"
#include "base/util/os/os_file.h"
#include "base/util/os/secret_file.h"
#include "base/util/reason.h"
#include "net/distribution/codec/names.h"
#include "net/distribution/sockets/tls_selftest_io.h"

enum { CREDENTIALS_CERT, CREDENTIALS_KEY, CREDENTIALS_CA, CREDENTIALS_FILES };

/* File metadata that reveals a change without reading the file. */
struct credentials_stamp {
    struct timespec modified, changed;
    off_t size;
    ino_t inode;
    dev_t device;
};

/* One check of the TLS files for changes. While it runs, its thread owns all fields except the constant paths. */
struct credentials_check {
    struct offload call;
    char *paths[CREDENTIALS_FILES];
    char host[NAME_MAX_BYTES + 1];
    struct credentials_stamp stamps[CREDENTIALS_FILES]; /* the files' metadata at the last check */
    int64_t now_s;
    bool must_load, has_changed; /* the files are loaded if either is set */
    SSL_CTX *loaded;             /* the new context; NULL if none, and then `error` says why a load failed */
    mesh_reason error;
};

struct credentials {
    struct credentials_check *check;
    bool is_checking;
    struct logger *logger;
    int64_t tried_s; /* when the files were last loaded, whether or not that succeeded */
    SSL_CTX *context;
    struct expiry expiry[EXPIRY_PARTS];
    mesh_reason refusal; /* the last refusal that was logged, at refusal_logged_s */
    int64_t refusal_logged_s;

    /* credentials_read_status reads these on any thread. Relaxed order is enough, since they order nothing. */
    _Atomic int64_t expires_s[EXPIRY_PARTS];
    _Atomic bool refused;
};

static int credentials_fail(mesh_reason *error, const char *path, const char *why)
{
    return reason_set(error, MESH_EINVAL, "%s: %s", path, why);
}

/* Reports OpenSSL's first queued error, which is closest to the cause. */
static int credentials_fail_openssl(mesh_reason *error, const char *path, const char *what)
{
    const char *why = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason_set(error, MESH_EINVAL, "%s: %s: %s", path, what, why != NULL ? why : "unknown error");
}

bool credentials_match_host(X509 *certificate, mesh_bytes host)
{
    char text[NAME_MAX_BYTES + 1];
    if (host.len == 0 || host.len > NAME_MAX_BYTES)
        return false;
    bytes_to_text(text, host);
    /* X509_check_ip_asc returns -2 if the text is not an IP address. */
    const int by_address = X509_check_ip_asc(certificate, text, 0);
    return by_address == 1 || (by_address == -2 && X509_check_host(certificate, text, host.len,
                                                                   X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1);
}

/* ---- Loading ---- */

/* Keeps OpenSSL from prompting on the terminal for a password, and notes the request in the bool *asked. */
static int credentials_no_password(char *into, int size, int writing, void *asked) // NOLINT: OpenSSL's form
{
    (void)into, (void)size, (void)writing;
    if (asked != NULL)
        *(bool *)asked = true;
    return -1;
}

/* TLS 1.2 and 1.3, without renegotiation. Session resumption is off, so every connection presents a certificate. */
static SSL_CTX *credentials_make_context(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (context == NULL)
        return NULL;
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_default_passwd_cb(context, credentials_no_password);
    return context;
}

static int credentials_load_certificate(const struct credentials_check *c, SSL_CTX *context, int64_t now_s,
                                        mesh_reason *error)
{
    const char *path = c->paths[CREDENTIALS_CERT];
    char why[NAME_MAX_BYTES + 64];
    if (SSL_CTX_use_certificate_chain_file(context, path) != 1) {
        const unsigned long first = ERR_peek_error();
        if (ERR_GET_LIB(first) != ERR_LIB_SSL || ERR_GET_REASON(first) != SSL_R_EE_KEY_TOO_SMALL)
            return credentials_fail_openssl(error, path, "cannot load the certificate");
        ERR_clear_error();
        return credentials_fail(error, path, "the certificate's key is too weak");
    }
    X509 *certificate = SSL_CTX_get0_certificate(context);
    if (tls_selftest_seconds(X509_get0_notAfter(certificate)) <= now_s)
        return credentials_fail(error, path, "the certificate has expired");
    if (credentials_match_host(certificate, mesh_str(c->host)))
        return MESH_OK;
    snprintf(why, sizeof why, "the certificate is not for %s, the host in the node's name", c->host);
    return credentials_fail(error, path, why);
}

/* Loads the private key and compares it with the certificate. OpenSSL alone would accept a key of another type, because
 * it keeps a separate certificate for each key type. */
static int credentials_load_key(const struct credentials_check *c, SSL_CTX *context, mesh_reason *error)
{
    const char *path = c->paths[CREDENTIALS_KEY], *why = NULL;
    bool encrypted = false;
    BIO *file = BIO_new_file(path, "re");
    EVP_PKEY *key = file != NULL ? PEM_read_bio_PrivateKey(file, NULL, credentials_no_password, &encrypted) : NULL;
    if (key == NULL)
        why = encrypted ? "the key is encrypted; remove its password with openssl pkey"
                        : "no complete private key found in PEM format";
    else if (X509_check_private_key(SSL_CTX_get0_certificate(context), key) != 1 ||
             SSL_CTX_use_PrivateKey(context, key) != 1)
        why = "the key does not match the certificate";
    EVP_PKEY_free(key);
    BIO_free(file);
    ERR_clear_error();
    return why == NULL ? MESH_OK : credentials_fail(error, path, why);
}

/* Returns a new context with the contents of the files, or NULL. */
static SSL_CTX *credentials_load(const struct credentials_check *c, int64_t now_s, mesh_reason *error)
{
    for (int i = 0; i < CREDENTIALS_FILES; i++)
        if (!os_file_check_text(c->paths[i], c->paths[i], error))
            return NULL;
    ERR_clear_error();
    SSL_CTX *context = credentials_make_context();
    int rc = context != NULL ? credentials_load_certificate(c, context, now_s, error)
                             : credentials_fail_openssl(error, "OpenSSL", "cannot create a context");
    if (rc == MESH_OK)
        rc = credentials_load_key(c, context, error);
    if (rc == MESH_OK && SSL_CTX_load_verify_locations(context, c->paths[CREDENTIALS_CA], NULL) != 1)
        rc = credentials_fail_openssl(error, c->paths[CREDENTIALS_CA], "cannot load the CA certificates");
    if (rc == MESH_OK)
        return context;
    SSL_CTX_free(context);
    return NULL;
}

/* ---- Changes of the files ---- */

/* Reads the metadata of all files. Also reports why a file cannot be opened, which OpenSSL does not. */
static int credentials_read_stamps(const struct credentials_check *c, struct credentials_stamp *stamps,
                                   mesh_reason *error)
{
    int rc = MESH_OK;
    for (int i = 0; i < CREDENTIALS_FILES; i++) {
        struct stat s;
        const int fd = open(c->paths[i], O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        memset(&stamps[i], 0, sizeof stamps[i]);
        if (fd < 0 || fstat(fd, &s) != 0)
            rc = credentials_fail(error, i == CREDENTIALS_KEY ? secret_shown_path(c->paths[i]) : c->paths[i],
                                  strerror(errno));
        else if (!S_ISREG(s.st_mode))
            rc = credentials_fail(error, c->paths[i], "not a regular file");
        else
            stamps[i] = (struct credentials_stamp){s.st_mtim, s.st_ctim, s.st_size, s.st_ino, s.st_dev};
        if (fd >= 0)
            close(fd);
    }
    return rc;
}

static bool credentials_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static bool credentials_have_changed(const struct credentials_check *c, const struct credentials_stamp *now)
{
    for (int i = 0; i < CREDENTIALS_FILES; i++) {
        const struct credentials_stamp *a = &c->stamps[i], *b = &now[i];
        if (!credentials_same_time(a->modified, b->modified) || !credentials_same_time(a->changed, b->changed) ||
            a->size != b->size || a->inode != b->inode || a->device != b->device)
            return true;
    }
    return false;
}

static void credentials_run_check(struct offload *call)
{
    struct credentials_check *c = container_of(call, struct credentials_check, call);
    struct credentials_stamp stamps[CREDENTIALS_FILES];
    const int rc = credentials_read_stamps(c, stamps, &c->error);
    c->has_changed = credentials_have_changed(c, stamps);
    memcpy(c->stamps, stamps, sizeof stamps);
    if (rc == MESH_OK && (c->has_changed || c->must_load))
        c->loaded = credentials_load(c, c->now_s, &c->error);
}

static void credentials_discard_check(struct offload *call)
{
    struct credentials_check *c = container_of(call, struct credentials_check, call);
    for (int i = 0; i < CREDENTIALS_FILES; i++)
        free(c->paths[i]);
    SSL_CTX_free(c->loaded);
    free(c);
}

/* ---- Replacing the credentials ---- */

static void credentials_warn(const struct credentials *c, int file, const char *why)
{
    mesh_reason warning;
    credentials_fail(&warning, c->check->paths[file], why);
    log_write(c->logger, MESH_LOG_WARN, "peers may reject this node's TLS certificate",
              log_bytes("why", mesh_str(warning.text)));
}

/* Takes ownership of a context, and uses it from now on. t is the result of its self-test. */
static void credentials_adopt(struct credentials *c, SSL_CTX *context, const struct tls_selftest *t)
{
    SSL_CTX_free(c->context);
    c->context = context;
    for (int i = 0; i < EXPIRY_PARTS; i++) {
        c->expiry[i] = t->expiry[i];
        atomic_store_explicit(&c->expires_s[i], t->expiry[i].at_s, memory_order_relaxed);
    }
    atomic_store_explicit(&c->refused, false, memory_order_relaxed);
    if (t->faults != 0)
        credentials_warn(c, CREDENTIALS_CERT, t->why);
}

/* Whether peers that still have the old CA file would accept the new certificate in `context`. */
static bool credentials_old_ca_trusts(const struct credentials *c, SSL_CTX *context, int64_t now_s)
{
    struct tls_selftest t = {.now_s = now_s, .trusted = SSL_CTX_get_cert_store(c->context)};
    tls_selftest_run(&t, context);
    return (t.faults & TLS_SELFTEST_UNTRUSTED) == 0;
}

/* Warns of DNS names that the new certificate lacks: access rules and BEAM nodes may rely on them. */
static void credentials_warn_of_lost_names(const struct credentials *c, SSL_CTX *context)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(credentials_certificate(c), NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        char why[NAME_MAX_BYTES + 64];
        if (name->type != GEN_DNS)
            continue;
        const char *text = (const char *)ASN1_STRING_get0_data(name->d.dNSName);
        const int len = ASN1_STRING_length(name->d.dNSName);
        if (len == 0 || X509_check_host(SSL_CTX_get0_certificate(context), text, (size_t)len, 0, NULL) != 0)
            continue;
        snprintf(why, sizeof why, "the certificate lacks the DNS name %.*s, which the previous one had", len, text);
        credentials_warn(c, CREDENTIALS_CERT, why);
    }
    GENERAL_NAMES_free(names);
}

/* Takes ownership of a loaded context, and adopts it if it passes the self-test. */
static int credentials_replace(struct credentials *c, SSL_CTX *context, int64_t now_s, mesh_reason *error)
{
    struct tls_selftest t = {.now_s = now_s}, old = t;
    tls_selftest_run(&t, context);
    if (t.faults != 0)
        tls_selftest_run(&old, c->context);
    if (old.faults != 0) {
        t.tolerated = old.faults;
        tls_selftest_run(&t, context);
    }
    if ((t.faults & ~t.tolerated) != 0) {
        SSL_CTX_free(context);
        return credentials_fail(error, c->check->paths[CREDENTIALS_CERT], t.why);
    }
    if (t.faults == 0 && !credentials_old_ca_trusts(c, context, now_s))
        credentials_warn(c, CREDENTIALS_CA, "the previous CA file, which peers may still have, lacks the new CA");
    credentials_warn_of_lost_names(c, context);
    credentials_adopt(c, context, &t);
    log_write(c->logger, MESH_LOG_INFO, "TLS certificates reloaded",
              log_number("days", (t.expiry[EXPIRY_CERTIFICATE].at_s - now_s) / EXPIRY_DAY_S));
    return MESH_OK;
}

/* Logs that new files cannot be used: when the files or the reason have changed, and otherwise once an hour. */
static void credentials_refuse(struct credentials *c, const mesh_reason *error, bool changed, int64_t now_s)
{
    atomic_store_explicit(&c->refused, true, memory_order_relaxed);
    if (!changed && strcmp(error->text, c->refusal.text) == 0 && llabs(now_s - c->refusal_logged_s) < EXPIRY_HOUR_S)
        return;
    c->refusal = *error;
    c->refusal_logged_s = now_s;
    log_write(c->logger, MESH_LOG_ERROR, "cannot reload TLS certificates; keeping the old ones",
              log_bytes("why", mesh_str(error->text)));
}

/* Waits for the running check of the files, until wait_ms after its start. If the check ends, applies its result. */
static void credentials_finish_check(struct credentials *c, uint32_t wait_ms)
{
    struct credentials_check *check = c->check;
    c->is_checking = !offload_await(&check->call, wait_ms);
    if (c->is_checking || !(check->has_changed || check->must_load))
        return;
    SSL_CTX *context = check->loaded;
    check->loaded = NULL;
    c->tried_s = check->now_s;
    if (context == NULL || credentials_replace(c, context, check->now_s, &check->error) != MESH_OK)
        credentials_refuse(c, &check->error, check->has_changed, check->now_s);
}

void credentials_refresh(struct credentials *c, int64_t now_s, uint32_t wait_ms)
{
    if (c->is_checking)
        credentials_finish_check(c, 0);
    if (!c->is_checking) {
        c->check->now_s = now_s;
        c->check->must_load = atomic_load_explicit(&c->refused, memory_order_relaxed) && now_s != c->tried_s;
        offload_start(&c->check->call);
        credentials_finish_check(c, wait_ms);
    } else if (offload_is_stalled(&c->check->call)) {
        mesh_reason error;
        credentials_fail(&error, c->check->paths[CREDENTIALS_CERT], OFFLOAD_STALLED_TEXT);
        credentials_refuse(c, &error, false, now_s);
    }
    expiry_announce(c->expiry, c->logger, now_s);
}

int credentials_create(const struct credentials_files *files, mesh_bytes host, struct logger *logger, int64_t now_s,
                       struct credentials **out, mesh_reason *error)
{
    const char *const paths[CREDENTIALS_FILES] = {files->cert, files->key, files->ca};
    struct credentials *c = must_calloc(1, sizeof *c);
    struct credentials_check *check = c->check = must_calloc(1, sizeof *check);
    c->logger = logger;
    check->call = (struct offload){.run = credentials_run_check, .discard = credentials_discard_check};
    memcpy(check->host, host.data, host.len < NAME_MAX_BYTES ? host.len : NAME_MAX_BYTES);
    for (int i = 0; i < CREDENTIALS_FILES; i++)
        check->paths[i] = must_copy(paths[i], strlen(paths[i]));
    SSL_CTX *context =
        credentials_read_stamps(check, check->stamps, error) == MESH_OK ? credentials_load(check, now_s, error) : NULL;
    if (context == NULL) {
        credentials_destroy(c);
        return MESH_EINVAL;
    }
    struct tls_selftest t = {.now_s = now_s};
    tls_selftest_run(&t, context);
    credentials_adopt(c, context, &t);
    expiry_announce(c->expiry, logger, now_s);
    *out = c;
    return MESH_OK;
}

void credentials_destroy(struct credentials *c)
{
    if (c == NULL)
        return;
    if (c->is_checking)
        offload_abandon(&c->check->call);
    else
        credentials_discard_check(&c->check->call);
    SSL_CTX_free(c->context);
    free(c);
}

SSL_CTX *credentials_context(const struct credentials *c)
{
    return c->context;
}

X509 *credentials_certificate(const struct credentials *c)
{
    return SSL_CTX_get0_certificate(c->context);
}

struct credentials_status credentials_read_status(const struct credentials *c)
{
    struct credentials_status status = {.refused = atomic_load_explicit(&c->refused, memory_order_relaxed)};
    for (int i = 0; i < EXPIRY_PARTS; i++)
        status.expires_s[i] = atomic_load_explicit(&c->expires_s[i], memory_order_relaxed);
    return status;
}
