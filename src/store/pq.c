/* Loads libpq with dlopen, once per program. */
#include "store/pq.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#include "store/engine.h"

struct pq_functions pq;

static pthread_once_t pq_once = PTHREAD_ONCE_INIT;
static mesh_reason pq_missing; /* "" if loading succeeded */

/* Without a hook, libpq lets OpenSSL prompt on the terminal for the password of a client key. Its default hook gives
 * sslpassword, or nothing. A hook of the host program stays. libpq has hooks since version 13. */
static void pq_forbid_prompts(void *library)
{
    typedef int (*hook)(char *password, int size, PGconn *conn);
    void *const found[] = {dlsym(library, "PQgetSSLKeyPassHook_OpenSSL"), dlsym(library, "PQsetSSLKeyPassHook_OpenSSL"),
                           dlsym(library, "PQdefaultSSLKeyPassHook_OpenSSL")};
    hook (*get)(void), standard;
    void (*set)(hook);
    memcpy(&get, &found[0], sizeof get);
    memcpy(&set, &found[1], sizeof set);
    memcpy(&standard, &found[2], sizeof standard);
    if (get != NULL && set != NULL && get() == NULL)
        set(standard);
}

static void pq_find(void)
{
    void *library = dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) {
        store_explain(&pq_missing, "a PostgreSQL store needs libpq.so.5: install Debian's libpq5 or its equivalent");
        return;
    }
#define PQ_FIND(name) {"PQ" #name, &pq.name},
    const struct {
        const char *name;
        void *place;
    } functions[] = {PQ_FUNCTIONS(PQ_FIND)};
#undef PQ_FIND
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        void *function = dlsym(library, functions[i].name);
        memcpy(functions[i].place, &function, sizeof function);
        if (function == NULL)
            store_explain(&pq_missing, "libpq.so.5 lacks %s: install a newer one", functions[i].name);
    }
    pq_forbid_prompts(library);
}

int pq_load(mesh_reason *why)
{
    pthread_once(&pq_once, pq_find);
    if (pq_missing.text[0] == '\0')
        return MESH_OK;
    *why = pq_missing;
    return MESH_ESYSTEM;
}

const char *pq_value(const PQconninfoOption *options, const char *keyword)
{
    for (; options->keyword != NULL; options++)
        if (strcmp(options->keyword, keyword) == 0 && options->val != NULL)
            return options->val;
    return "";
}
