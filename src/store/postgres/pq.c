/* Loads libpq with dlopen, once per program. */
#include "store/postgres/pq.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

struct pq_functions pq;

static pthread_once_t pq_once = PTHREAD_ONCE_INIT;
static store_reason pq_missing; /* "" if loading succeeded */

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
        if (function == NULL) { /* The newest functions are those of the pipeline mode, from version 14. */
            store_explain(&pq_missing, "libpq.so.5 is too old, as it lacks %s: install version 14 or later",
                          functions[i].name);
            return;
        }
    }
}

int pq_load(store_reason *why)
{
    pthread_once(&pq_once, pq_find);
    return pq_missing.text[0] == '\0' ? MESH_OK : store_relay(why, &pq_missing);
}

const char *pq_value(const PQconninfoOption *options, const char *keyword)
{
    for (; options->keyword != NULL; options++)
        if (strcmp(options->keyword, keyword) == 0 && options->val != NULL)
            return options->val;
    return "";
}
