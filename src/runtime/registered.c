/* A hash table of chains under one lock: see names.h. */
#include "runtime/registered.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "runtime/route_pid.h"
#include "runtime/runtime.h"

struct registered_name {
    struct registered_name *next;
    uint64_t number;
    size_t len;
    char text[];
};

void registered_init(struct registered *names)
{
    memset(names, 0, sizeof *names);
    pthread_mutex_init(&names->lock, NULL);
}

void registered_fini(struct registered *names)
{
    for (size_t i = 0; i < REGISTERED_BUCKETS; i++)
        for (struct registered_name *next, *n = names->buckets[i]; n != NULL; n = next) {
            next = n->next;
            free(n);
        }
    pthread_mutex_destroy(&names->lock);
}

/* Where the name is in its chain, or the end of that. Under the lock. */
static struct registered_name **registered_place_of(struct runtime *rt, mesh_bytes name)
{
    struct registered_name **at = &rt->registered.buckets[siphash13(rt->key, name.data, name.len) % REGISTERED_BUCKETS];
    while (*at != NULL && ((*at)->len != name.len || memcmp((*at)->text, name.data, name.len) != 0))
        at = &(*at)->next;
    return at;
}

static void registered_take_out(struct registered *names, struct registered_name **at)
{
    struct registered_name *n = *at;
    *at = n->next;
    free(n);
    names->count--;
}

static void registered_forget_dead(struct runtime *rt)
{
    for (size_t i = 0; i < REGISTERED_BUCKETS; i++)
        for (struct registered_name **at = &rt->registered.buckets[i]; *at != NULL;)
            if (route_lives(rt, (*at)->number))
                at = &(*at)->next;
            else
                registered_take_out(&rt->registered, at);
}

/* Under the lock. */
static int registered_put(struct runtime *rt, mesh_bytes name, uint64_t number)
{
    struct registered_name **at = registered_place_of(rt, name);
    if (*at != NULL && route_lives(rt, (*at)->number))
        return MESH_EEXISTS;
    if (*at != NULL)
        registered_take_out(&rt->registered, at);
    if (!route_lives(rt, number))
        return MESH_ENOPROCESS;
    if (rt->registered.count == REGISTERED_MAX)
        registered_forget_dead(rt);
    if (rt->registered.count == REGISTERED_MAX)
        return MESH_ELIMIT;
    struct registered_name *n = must_calloc(1, sizeof *n + name.len);
    n->number = number;
    n->len = name.len;
    memcpy(n->text, name.data, name.len);
    at = registered_place_of(rt, name);
    n->next = *at;
    *at = n;
    rt->registered.count++;
    return MESH_OK;
}

int registered_add(struct runtime *rt, mesh_bytes name, uint64_t number)
{
    pthread_mutex_lock(&rt->registered.lock);
    int rc = registered_put(rt, name, number);
    pthread_mutex_unlock(&rt->registered.lock);
    return rc;
}

int registered_remove(struct runtime *rt, mesh_bytes name)
{
    pthread_mutex_lock(&rt->registered.lock);
    struct registered_name **at = registered_place_of(rt, name);
    bool lives = *at != NULL && route_lives(rt, (*at)->number);
    if (*at != NULL)
        registered_take_out(&rt->registered, at);
    pthread_mutex_unlock(&rt->registered.lock);
    return lives ? MESH_OK : MESH_ENOPROCESS;
}

uint64_t registered_find(struct runtime *rt, mesh_bytes name)
{
    pthread_mutex_lock(&rt->registered.lock);
    const struct registered_name *n = *registered_place_of(rt, name);
    uint64_t number = n != NULL && route_lives(rt, n->number) ? n->number : 0;
    pthread_mutex_unlock(&rt->registered.lock);
    return number;
}

void registered_each(struct runtime *rt, void (*tell)(void *context, mesh_bytes name, uint64_t number), void *context)
{
    pthread_mutex_lock(&rt->registered.lock);
    for (size_t i = 0; i < REGISTERED_BUCKETS; i++)
        for (const struct registered_name *n = rt->registered.buckets[i]; n != NULL; n = n->next)
            tell(context, (mesh_bytes){n->text, n->len}, n->number);
    pthread_mutex_unlock(&rt->registered.lock);
}
