/* Loading of a node's TLS files. Each load builds a new SSL_CTX, which replaces the old one only if it is valid. */
#include "distribution/credentials_io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <mesh/error.h>

#include "base/alloc.h"
#include "distribution/names.h"

enum { CREDENTIALS_CERT, CREDENTIALS_KEY, CREDENTIALS_CA, CREDENTIALS_FILES };

/* File metadata that reveals a change without reading the file. */
struct credentials_stamp {
    struct timespec modified, changed;
    off_t size;
    ino_t inode;
    dev_t device;
};

struct credentials {
    char *paths[CREDENTIALS_FILES];
    char host[NAME_MAX_BYTES + 1];
    struct credentials_stamp stamps[CREDENTIALS_FILES];
    SSL_CTX *context;
};

static int credentials_fail(struct credentials_error *error, const char *path, const char *why)
{
    snprintf(error->text, sizeof error->text, "%s: %s", path, why);
    return MESH_EINVAL;
}

/* Reports OpenSSL's first queued error, which is closest to the cause. */
static int credentials_fail_openssl(struct credentials_error *error, const char *path, const char *fallback)
{
    const char *why = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return credentials_fail(error, path, why != NULL ? why : fallback);
}

bool credentials_match_host(X509 *certificate, mesh_bytes host)
{
    char text[NAME_MAX_BYTES + 1];
    if (host.len == 0 || host.len > NAME_MAX_BYTES)
        return false;
    memcpy(text, host.data, host.len);
    text[host.len] = '\0';
    /* Returns -2 if the text is not an IP address. */
    const int by_address = X509_check_ip_asc(certificate, text, 0);
    return by_address == 1 || (by_address == -2 && X509_check_host(certificate, text, host.len,
                                                                   X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1);
}

static int credentials_check(const struct credentials *c, SSL_CTX *context, struct credentials_error *error)
{
    const char *path = c->paths[CREDENTIALS_CERT];
    X509 *certificate = SSL_CTX_get0_certificate(context);
    char why[NAME_MAX_BYTES + 64];
    if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0)
        return credentials_fail(error, path, "the certificate has expired");
    if (credentials_match_host(certificate, mesh_str(c->host)))
        return MESH_OK;
    snprintf(why, sizeof why, "the certificate is not for %s, the host in the node's name", c->host);
    return credentials_fail(error, path, why);
}

/* Keeps OpenSSL from prompting on the terminal for a key's password. */
static int credentials_no_password(char *into, int size, int writing, void *context) // NOLINT: OpenSSL's form
{
    (void)into, (void)size, (void)writing, (void)context;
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

static int credentials_load(const struct credentials *c, SSL_CTX *context, struct credentials_error *error)
{
    char *const *paths = c->paths;
    if (SSL_CTX_use_certificate_chain_file(context, paths[CREDENTIALS_CERT]) != 1)
        return credentials_fail_openssl(error, paths[CREDENTIALS_CERT], "no certificate found");
    if (SSL_CTX_use_PrivateKey_file(context, paths[CREDENTIALS_KEY], SSL_FILETYPE_PEM) != 1)
        return credentials_fail_openssl(error, paths[CREDENTIALS_KEY], "no private key found");
    if (SSL_CTX_load_verify_locations(context, paths[CREDENTIALS_CA], NULL) != 1)
        return credentials_fail_openssl(error, paths[CREDENTIALS_CA], "no certificate found");
    return credentials_check(c, context, error);
}

/* Reads the stamps of all files. Also reports why a file cannot be opened, which OpenSSL does not. */
static int credentials_read_stamps(const struct credentials *c, struct credentials_stamp *stamps,
                                   struct credentials_error *error)
{
    int rc = MESH_OK;
    for (int i = 0; i < CREDENTIALS_FILES; i++) {
        struct stat s;
        const int fd = open(c->paths[i], O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        memset(&stamps[i], 0, sizeof stamps[i]);
        if (fd < 0 || fstat(fd, &s) != 0)
            rc = credentials_fail(error, c->paths[i], strerror(errno));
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

static bool credentials_have_changed(const struct credentials *c, const struct credentials_stamp *now)
{
    for (int i = 0; i < CREDENTIALS_FILES; i++) {
        const struct credentials_stamp *a = &c->stamps[i], *b = &now[i];
        if (!credentials_same_time(a->modified, b->modified) || !credentials_same_time(a->changed, b->changed) ||
            a->size != b->size || a->inode != b->inode || a->device != b->device)
            return true;
    }
    return false;
}

enum credentials_result credentials_reload(struct credentials *c, struct credentials_error *error)
{
    struct credentials_stamp stamps[CREDENTIALS_FILES];
    int rc = credentials_read_stamps(c, stamps, error);
    if (c->context != NULL && !credentials_have_changed(c, stamps))
        return CREDENTIALS_UNCHANGED;
    memcpy(c->stamps, stamps, sizeof stamps);
    SSL_CTX *context = rc == MESH_OK ? credentials_make_context() : NULL;
    if (rc == MESH_OK)
        rc = context != NULL ? credentials_load(c, context, error)
                             : credentials_fail_openssl(error, "OpenSSL", "no memory");
    if (rc != MESH_OK) {
        SSL_CTX_free(context);
        return CREDENTIALS_INVALID;
    }
    SSL_CTX_free(c->context);
    c->context = context;
    return CREDENTIALS_RELOADED;
}

int credentials_create(const struct credentials_files *files, mesh_bytes host, struct credentials **out,
                       struct credentials_error *error)
{
    const char *const paths[CREDENTIALS_FILES] = {files->cert, files->key, files->ca};
    struct credentials *c = must_calloc(1, sizeof *c);
    memcpy(c->host, host.data, host.len < NAME_MAX_BYTES ? host.len : NAME_MAX_BYTES);
    for (int i = 0; i < CREDENTIALS_FILES; i++)
        c->paths[i] = must_copy(paths[i], strlen(paths[i]));
    if (credentials_reload(c, error) == CREDENTIALS_RELOADED) {
        *out = c;
        return MESH_OK;
    }
    credentials_destroy(c);
    return MESH_EINVAL;
}

void credentials_destroy(struct credentials *c)
{
    if (c == NULL)
        return;
    for (int i = 0; i < CREDENTIALS_FILES; i++)
        free(c->paths[i]);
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

int64_t credentials_days_left(const struct credentials *c)
{
    int days = 0, seconds = 0;
    ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(SSL_CTX_get0_certificate(c->context)));
    return days;
}
