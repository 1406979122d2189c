/* Loads libcurl with dlopen, once per program. */
#include "trace/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

struct libcurl_functions libcurl;

static pthread_once_t libcurl_once = PTHREAD_ONCE_INIT;
static bool libcurl_is_loaded;

static bool libcurl_find(void *library, const char *name, void *place)
{
    void *function = dlsym(library, name);
    memcpy(place, &function, sizeof function);
    return function != NULL;
}

static void libcurl_open(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
#define LIBCURL_FIND(name) libcurl_find(library, "curl_" #name, &libcurl.name)
    libcurl_is_loaded = library != NULL && LIBCURL_FIND(global_init) && LIBCURL_FIND(free) && LIBCURL_FIND(easy_init) &&
                        LIBCURL_FIND(easy_setopt) && LIBCURL_FIND(easy_perform) && LIBCURL_FIND(easy_getinfo) &&
                        LIBCURL_FIND(easy_strerror) && LIBCURL_FIND(easy_cleanup) && LIBCURL_FIND(slist_append) &&
                        LIBCURL_FIND(slist_free_all) && LIBCURL_FIND(url) && LIBCURL_FIND(url_set) &&
                        LIBCURL_FIND(url_get) && LIBCURL_FIND(url_cleanup) &&
                        libcurl.global_init(CURL_GLOBAL_DEFAULT) == 0;
#undef LIBCURL_FIND
}

bool libcurl_load(void)
{
    pthread_once(&libcurl_once, libcurl_open);
    return libcurl_is_loaded;
}
