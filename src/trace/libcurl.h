/* Run-time binding to libcurl, loaded when the first node exports traces and never unloaded. The ABI is declared here,
 * so the build needs no libcurl, and programs without traces do not load it and its many dependencies. */
#ifndef TRACE_LIBCURL_H
#define TRACE_LIBCURL_H

#include <stdbool.h>

struct curl_slist;

enum {
    CURLOPT_NOPROGRESS = 43,
    CURLOPT_POSTFIELDSIZE = 60,
    CURLOPT_NOSIGNAL = 99,
    CURLOPT_TIMEOUT_MS = 155,
    CURLOPT_URL = 10002,
    CURLOPT_POSTFIELDS = 10015,
    CURLOPT_USERAGENT = 10018,
    CURLOPT_HTTPHEADER = 10023,
    CURLOPT_XFERINFODATA = 10057,
    CURLOPT_WRITEFUNCTION = 20011,
    CURLOPT_XFERINFOFUNCTION = 20219,
    CURLINFO_RESPONSE_CODE = 0x200002,
    CURLUPART_URL = 0,
    CURLUPART_PATH = 7,
    CURLE_ABORTED_BY_CALLBACK = 42,
    CURL_GLOBAL_DEFAULT = 3,
};

/* libcurl.easy_init is curl_easy_init, and so on. An int result is 0 on success. */
struct libcurl_functions {
    int (*global_init)(long flags);
    void (*free)(void *text);
    void *(*easy_init)(void);
    int (*easy_setopt)(void *easy, int option, ...);
    int (*easy_perform)(void *easy);
    int (*easy_getinfo)(void *easy, int info, ...);
    const char *(*easy_strerror)(int code);
    void (*easy_cleanup)(void *easy);
    struct curl_slist *(*slist_append)(struct curl_slist *list, const char *text);
    void (*slist_free_all)(struct curl_slist *list);
    void *(*url)(void);
    int (*url_set)(void *url, int part, const char *text, unsigned flags);
    int (*url_get)(void *url, int part, char **text, unsigned flags);
    void (*url_cleanup)(void *url);
};

/* Filled by libcurl_load, then immutable. */
extern struct libcurl_functions libcurl;

/* Thread-safe. Returns false if the library is missing or too old. */
bool libcurl_load(void);

#endif
