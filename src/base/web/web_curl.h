/* The parts of libcurl's ABI that web_client.c and the engine use, and the settings that they share. With these
 * declarations the build does not need libcurl, and programs that make no request do not load it. */
#ifndef BASE_WEB_WEB_CURL_H
#define BASE_WEB_WEB_CURL_H

#include <mesh/term.h>

/* clang-format off */
enum {
    CURLOPT_VERBOSE = 41, CURLOPT_NOPROGRESS = 43, CURLOPT_NOBODY = 44, CURLOPT_POSTFIELDSIZE = 60,
    CURLOPT_HTTPGET = 80, CURLOPT_HTTP_VERSION = 84, CURLOPT_BUFFERSIZE = 98, CURLOPT_NOSIGNAL = 99,
    CURLOPT_TIMEOUT_MS = 155, CURLOPT_CONNECTTIMEOUT_MS = 156, CURLOPT_HTTP_CONTENT_DECODING = 158,
    CURLOPT_PROTOCOLS = 181, CURLOPT_RTSP_REQUEST = 189, CURLOPT_PATH_AS_IS = 234,
    CURLOPT_SUPPRESS_CONNECT_HEADERS = 265, CURLOPT_DISALLOW_USERNAME_IN_URL = 278, CURLOPT_UPLOAD_BUFFERSIZE = 280,
    CURLOPT_QUICK_EXIT = 322, CURLOPT_WRITEDATA = 10001, CURLOPT_URL = 10002, CURLOPT_PROXY = 10004,
    CURLOPT_POSTFIELDS = 10015, CURLOPT_USERAGENT = 10018, CURLOPT_HTTPHEADER = 10023, CURLOPT_SSLCERT = 10025,
    CURLOPT_KEYPASSWD = 10026, CURLOPT_HEADERDATA = 10029, CURLOPT_CUSTOMREQUEST = 10036, CURLOPT_XFERINFODATA = 10057,
    CURLOPT_CAINFO = 10065, CURLOPT_SSLKEY = 10087, CURLOPT_DEBUGDATA = 10095, CURLOPT_CAPATH = 10097,
    CURLOPT_SHARE = 10100, CURLOPT_ACCEPT_ENCODING = 10102, CURLOPT_PRIVATE = 10103, CURLOPT_SSL_CTX_DATA = 10109,
    CURLOPT_OPENSOCKETDATA = 10164, CURLOPT_CLOSESOCKETDATA = 10209, CURLOPT_RESOLVER_START_DATA = 10273,
    CURLOPT_WRITEFUNCTION = 20011, CURLOPT_HEADERFUNCTION = 20079, CURLOPT_DEBUGFUNCTION = 20094,
    CURLOPT_SSL_CTX_FUNCTION = 20108, CURLOPT_OPENSOCKETFUNCTION = 20163, CURLOPT_CLOSESOCKETFUNCTION = 20208,
    CURLOPT_XFERINFOFUNCTION = 20219, CURLOPT_RESOLVER_START_FUNCTION = 20272,

    CURLMOPT_SOCKETDATA = 10002, CURLMOPT_TIMERDATA = 10005, CURLMOPT_SOCKETFUNCTION = 20001,
    CURLMOPT_TIMERFUNCTION = 20004, CURLMOPT_RESOLVE_THREADS_MAX = 20, CURLMOPT_QUICK_EXIT = 21, CURLSHOPT_SHARE = 1,
    CURL_LOCK_DATA_SSL_SESSION = 4, CURL_LOCK_DATA_CONNECT = 5, CURLINFO_CONTENT_TYPE = 0x100012,
    CURLINFO_PRIVATE = 0x100015, CURLINFO_RESPONSE_CODE = 0x200002, CURLINFO_REQUEST_SIZE = 0x20000c,
    CURLINFO_HTTP_CONNECTCODE = 0x200016, CURLINFO_ACTIVESOCKET = 0x50002c, CURLINFO_RETRY_AFTER = 0x600039,
    CURLUPART_URL = 0, CURL_GLOBAL_DEFAULT = 3, CURLPROTO_HTTP = 1, CURLPROTO_HTTPS = 2, CURL_HTTP_VERSION_1_1 = 2,
    CURL_POLL_IN = 1, CURL_POLL_OUT = 2, CURL_POLL_REMOVE = 4, CURL_SOCKET_TIMEOUT = -1,
    CURL_WRITEFUNC_PAUSE = 0x10000001, CURLPAUSE_SEND = 4, CURL_HTTP_VERSION_2TLS = 4, CURL_RTSPREQ_RECEIVE = 11,
    CURLINFO_TEXT = 0,

    CURLE_FAILED_INIT = 2, CURLE_COULDNT_RESOLVE_PROXY = 5, CURLE_COULDNT_RESOLVE_HOST = 6, CURLE_COULDNT_CONNECT = 7,
    CURLE_HTTP2 = 16, CURLE_OUT_OF_MEMORY = 27, CURLE_OPERATION_TIMEDOUT = 28, CURLE_SSL_CONNECT_ERROR = 35,
    CURLE_ABORTED_BY_CALLBACK = 42, CURLE_GOT_NOTHING = 52, CURLE_SEND_ERROR = 55, CURLE_RECV_ERROR = 56,
    CURLE_SSL_CERTPROBLEM = 58, CURLE_PEER_FAILED_VERIFICATION = 60, CURLE_SSL_CACERT_BADFILE = 77,
    CURLE_HTTP2_STREAM = 92, CURLE_TOO_LARGE = 100,
};
/* clang-format on */

struct curl_slist;

struct web_curl_message {
    int kind;
    void *easy;
    int result;
};

/* libcurl's functions, constant once loaded: easy_init is curl_easy_init, and so on. An int result is 0 on success. */
struct web_curl {
    void *handle; /* the result of dlopen; dlsym also finds the symbols of libcurl's dependencies through it */
    int (*global_init)(long flags);
    void *(*easy_init)(void), *(*multi_init)(void), *(*share_init)(void), *(*url)(void);
    int (*easy_setopt)(void *easy, int option, ...), (*easy_getinfo)(void *easy, int info, ...);
    int (*multi_setopt)(void *multi, int option, ...), (*share_setopt)(void *share, int option, ...);
    int (*easy_perform)(void *easy), (*easy_pause)(void *easy, int directions);
    const char *(*easy_strerror)(int code);
    int (*multi_add_handle)(void *multi, void *easy), (*multi_remove_handle)(void *multi, void *easy);
    int (*multi_socket_action)(void *multi, int fd, int events, int *running);
    struct web_curl_message *(*multi_info_read)(void *multi, int *left);
    struct curl_slist *(*slist_append)(struct curl_slist *list, const char *text);
    int (*url_set)(void *url, int part, const char *text, unsigned flags);
    void (*easy_cleanup)(void *easy), (*url_cleanup)(void *url), (*slist_free_all)(struct curl_slist *list);
    int (*multi_cleanup)(void *multi), (*share_cleanup)(void *share);
};

extern struct web_curl libcurl;

/* Loads libcurl, if it is not loaded yet. The other functions require that this has returned true. Thread-safe. */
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
bool web_curl_is_connection_error(int code);
bool web_curl_is_certificate_error(int code);

#endif
