/* Loads libcurl and zlib on first use, and never unloads them. libmesh and libmesh-gateway each have a copy of this
 * file, which is harmless: its only state is the tables of their functions. */
#include "base/web/web_curl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/minmax.h"

enum { WEB_CURL_OLDEST = CURL_VERSION_BITS(7, 76, 0) }; /* the version in RHEL 9; WEB_CLIENT_LIBRARY states it too */

struct web_curl libcurl;
struct web_zlib libz;
static pthread_once_t web_curl_once = PTHREAD_ONCE_INIT;
static bool web_curl_is_loaded;

static bool web_curl_find_in(void *library, const char *name, void *place)
{
    void *function = dlsym(library, name);
    memcpy(place, &function, sizeof function);
    return function != NULL;
}

bool web_curl_find(const char *name, void *place)
{
    return web_curl_find_in(libcurl.handle, name, place);
}

static void web_curl_open(void)
{
    libcurl.handle = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    void *zlib = dlopen("libz.so.1", RTLD_NOW | RTLD_LOCAL);
    bool is_found = libcurl.handle != NULL && zlib != NULL;
#define WEB_CURL_FIND(name) is_found = is_found && web_curl_find("curl_" #name, &libcurl.name);
    WEB_CURL_FUNCTIONS(WEB_CURL_FIND)
#undef WEB_CURL_FIND
#define WEB_ZLIB_FIND(name) is_found = is_found && web_curl_find_in(zlib, #name, &libz.name);
    WEB_ZLIB_FUNCTIONS(WEB_ZLIB_FIND)
#undef WEB_ZLIB_FIND
    web_curl_is_loaded = is_found && libcurl.version_info(CURLVERSION_NOW)->version_num >= WEB_CURL_OLDEST &&
                         libcurl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

bool web_curl_load(void)
{
    pthread_once(&web_curl_once, web_curl_open);
    return web_curl_is_loaded;
}

bool web_curl_configure(void *easy, const char *agent, const char *ca_file, const char *cert_file, const char *key_file,
                        bool ignores_proxy)
{
    /* With this option (libcurl 7.87 and later), ending a transfer does not wait for a DNS lookup that hangs. */
    (void)libcurl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
    if (ca_file != NULL)
        (void)libcurl.easy_setopt(easy, CURLOPT_CAPATH, (const char *)NULL); /* some TLS libraries lack this option */
    return libcurl.easy_setopt(easy, CURLOPT_USERAGENT, agent) == 0 &&
           libcurl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L) == 0 &&
           (!ignores_proxy || libcurl.easy_setopt(easy, CURLOPT_PROXY, "") == 0) &&
           (ca_file == NULL || libcurl.easy_setopt(easy, CURLOPT_CAINFO, ca_file) == 0) &&
           libcurl.easy_setopt(easy, CURLOPT_SSLCERT, cert_file) == 0 &&
           libcurl.easy_setopt(easy, CURLOPT_SSLKEY, key_file) == 0 &&
           libcurl.easy_setopt(easy, CURLOPT_KEYPASSWD, "") == 0; /* otherwise OpenSSL would prompt at the terminal */
}

/* libcurl sends a header with an empty value for "Name;", and omits the header for "Name:". */
bool web_curl_add_header(void *easy, struct curl_slist **list, mesh_bytes name, mesh_bytes value)
{
    const char *separator = value.len > 0 ? ": " : value.data != NULL ? ";" : ":";
    LOCAL_BUF(line);
    if (mesh_buf_append(&line, name.data, name.len) != MESH_OK ||
        mesh_buf_append(&line, separator, strlen(separator)) != MESH_OK ||
        mesh_buf_append(&line, value.data, value.len) != MESH_OK || mesh_buf_append(&line, "", 1) != MESH_OK)
        return false;
    struct curl_slist *longer = libcurl.slist_append(*list, (const char *)line.data);
    if (longer != NULL)
        *list = longer;
    return longer != NULL && libcurl.easy_setopt(easy, CURLOPT_HTTPHEADER, longer) == 0;
}

uint64_t web_curl_retry_after_ms(void *easy)
{
    curl_off_t seconds = 0; /* libcurl also converts a date to seconds */
    (void)libcurl.easy_getinfo(easy, CURLINFO_RETRY_AFTER, &seconds);
    return seconds > 0 ? min_u64((uint64_t)seconds, INT32_MAX) * 1000 : 0;
}

bool web_curl_is_connection_error(CURLcode code)
{
    return code == CURLE_COULDNT_RESOLVE_PROXY || code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT ||
           code == CURLE_HTTP2 || code == CURLE_OPERATION_TIMEDOUT || code == CURLE_SSL_CONNECT_ERROR ||
           code == CURLE_GOT_NOTHING || code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR ||
           code == CURLE_HTTP2_STREAM;
}

bool web_curl_is_certificate_error(CURLcode code)
{
    return code == CURLE_SSL_CERTPROBLEM || code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
}
