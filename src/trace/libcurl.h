/* libcurl, which speaks HTTP with collectors: loaded when the first node exports, and it stays.
 *
 * What is used of it is declared here, with the numbers of its binary interface, so that building needs nothing of it,
 * and a program without traces does not load it and the many libraries that it needs. */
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

/* Its functions, as libcurl.easy_init for curl_easy_init. Those that return an int return 0 after success. */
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

/* Filled by libcurl_load, and then constant. */
extern struct libcurl_functions libcurl;

/* Any thread. False: the library is not there, or too old. */
bool libcurl_load(void);

#endif
