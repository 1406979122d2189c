/* Shares parsed CA files among connections. Parsing the system's file takes tens of milliseconds and most of a
 * megabyte. libcurl would do that for each connection: always before 7.87, and since then if it has a CA folder or a
 * second file.
 *
 * There is one store for each configured file, which is reread when it changes. The stores last as long as the
 * program, and the engines of all its nodes share them. */
#include "base/web/web_trust.h"

#include <pthread.h>
#include <string.h>
#include <sys/stat.h>

#include <openssl/ssl.h>

#include "base/util/alloc.h"
#include "base/web/web_curl.h"
#include "base/web/web_job.h"

static struct web_trust {
    struct web_trust *next;
    char *file; /* the path of the CA file, or "" for the system's CAs */
    struct timespec changed;
    X509_STORE *store; /* NULL if the file was unreadable */
} * web_trusts;
static pthread_mutex_t web_trust_lock = PTHREAD_MUTEX_INITIALIZER; /* leaf lock for web_trusts */

static X509_STORE *web_trust_find(const char *file)
{
    struct web_trust *t = web_trusts;
    while (t != NULL && strcmp(t->file, file) != 0)
        t = t->next;
    if (t == NULL) {
        t = must_malloc(sizeof *t);
        *t = (struct web_trust){.next = web_trusts, .file = must_strdup(file)};
        web_trusts = t;
    }
    struct stat status = {0};
    (void)stat(file[0] != '\0' ? file : X509_get_default_cert_file(), &status);
    if (t->store != NULL && memcmp(&t->changed, &status.st_ctim, sizeof t->changed) == 0)
        return t->store;
    X509_STORE_free(t->store);
    t->changed = status.st_ctim;
    t->store = X509_STORE_new();
    if (t->store == NULL || X509_STORE_set_flags(t->store, X509_V_FLAG_PARTIAL_CHAIN) != 1 || /* as libcurl does */
        (file[0] != '\0' ? X509_STORE_load_locations(t->store, file, NULL) : X509_STORE_set_default_paths(t->store)) !=
            1) {
        X509_STORE_free(t->store);
        t->store = NULL;
    }
    return t->store;
}

static CURLcode web_trust_on_context(void *easy, void *context, void *job)
{
    const char *file = ((struct web_job *)job)->transfer->request.route.ca_file;
    (void)easy;
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS); /* frees OpenSSL's buffers (33 KB) when idle */
    pthread_mutex_lock(&web_trust_lock);
    X509_STORE *store = web_trust_find(file != NULL ? file : "");
    const bool is_set = store != NULL && SSL_CTX_set1_verify_cert_store(context, store) == 1;
    pthread_mutex_unlock(&web_trust_lock);
    return is_set ? CURLE_OK : CURLE_SSL_CACERT_BADFILE;
}

void web_trust_attach(void *easy)
{
    SSL_CTX *(*theirs)(const SSL_METHOD *method);
    if (web_curl_find("SSL_CTX_new", &theirs) && theirs == SSL_CTX_new &&
        libcurl.easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, web_trust_on_context) == 0) {
        (void)libcurl.easy_setopt(easy, CURLOPT_CAINFO, (const char *)NULL);
        (void)libcurl.easy_setopt(easy, CURLOPT_CAPATH, (const char *)NULL);
    }
}
