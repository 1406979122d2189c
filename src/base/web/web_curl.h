/* Run-time binding to libcurl and zlib, and the settings that web_client.c and the engine share. Programs that make no
 * request do not load the libraries. zlib is not linked because its names have no prefix: a module that defines its own
 * crc32 or compress would call zlib's instead. */
#ifndef BASE_WEB_WEB_CURL_H
#define BASE_WEB_WEB_CURL_H

#define CURL_DISABLE_DEPRECATION /* the successor of CURLOPT_PROTOCOLS needs libcurl 7.85 */
#define ZLIB_CONST
#include <curl/curl.h>
#include <zlib.h>

#include <mesh/term.h>

/* The library that is loaded may be newer than the headers of the build, and then needs these options and returns this
 * error. A library without an option refuses it, and does no harm. */
#if !CURL_AT_LEAST_VERSION(7, 87, 0)
#define CURLOPT_QUICK_EXIT ((CURLoption)322)
#endif
#if !CURL_AT_LEAST_VERSION(8, 6, 0)
#define CURLE_TOO_LARGE ((CURLcode)100)
#endif
#if !CURL_AT_LEAST_VERSION(8, 20, 0)
#define CURLMOPT_RESOLVE_THREADS_MAX ((CURLMoption)20)
#define CURLMOPT_QUICK_EXIT ((CURLMoption)21)
#endif

/* The functions that Mesh calls, without the prefix curl_ in the case of libcurl. */
/* clang-format off */
#define WEB_CURL_FUNCTIONS(X) \
    X(easy_cleanup) X(easy_getinfo) X(easy_init) X(easy_pause) X(easy_perform) X(easy_setopt) X(easy_strerror) \
    X(global_init) X(multi_add_handle) X(multi_cleanup) X(multi_info_read) X(multi_init) X(multi_remove_handle) \
    X(multi_setopt) X(multi_socket_action) X(share_cleanup) X(share_init) X(share_setopt) X(slist_append) \
    X(slist_free_all) X(url) X(url_cleanup) X(url_set) X(version_info)
#define WEB_ZLIB_FUNCTIONS(X) \
    X(deflate) X(deflateBound) X(deflateEnd) X(deflateInit2_) X(inflate) X(inflateEnd) X(inflateInit2_) X(inflateReset)
/* clang-format on */

/* libcurl's functions, constant once loaded: easy_init is curl_easy_init, and so on. */
struct web_curl {
    void *handle; /* the result of dlopen; dlsym also finds the symbols of libcurl's dependencies through it */
#define WEB_CURL_MEMBER(name) __typeof__(curl_##name) *(name);
    WEB_CURL_FUNCTIONS(WEB_CURL_MEMBER)
#undef WEB_CURL_MEMBER
};

/* zlib's functions, constant once loaded. zlib's macros deflateInit2 and inflateInit2 expand to the names of members of
 * this struct. */
struct web_zlib {
#define WEB_ZLIB_MEMBER(name) __typeof__(name) *(name);
    WEB_ZLIB_FUNCTIONS(WEB_ZLIB_MEMBER)
#undef WEB_ZLIB_MEMBER
};

extern struct web_curl libcurl;
extern struct web_zlib libz;

/* Loads both libraries, unless they are loaded. Returns false if one is missing or too old. The other functions require
 * that this has returned true. Thread-safe. */
bool web_curl_load(void);

/* Stores the address of a function of libcurl, or of a dependency, in *place. Returns false if there is none. */
bool web_curl_find(const char *name, void *place);

/* Sets the options that all libcurl handles share, and returns false on failure. The file names may be NULL. */
bool web_curl_configure(void *easy, const char *agent, const char *ca_file, const char *cert_file, const char *key_file,
                        bool ignores_proxy);

/* Appends a header to the handle's list. If value.data is NULL, it only suppresses libcurl's default for this name. */
bool web_curl_add_header(void *easy, struct curl_slist **list, mesh_bytes name, mesh_bytes value);

uint64_t web_curl_retry_after_ms(void *easy);

/* These tell whether a libcurl result means a failed connection, or a certificate that is refused or unreadable. */
bool web_curl_is_connection_error(CURLcode code);
bool web_curl_is_certificate_error(CURLcode code);

#endif
