/* The memory that tasks leave to those who await them: see leftovers.h. */
#include "actor/runtime/typed/leftovers.h"

#include <pthread.h>
#include <stdlib.h>

#include "actor/runtime/call/result.h"
#include "actor/runtime/message/message.h"
#include "base/containers/arena.h"
#include "base/term/fields/memory.h"
#include "base/term/fields/owned.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"

enum { LEFTOVERS_RELEASED_BYTES = 4 << 20, LEFTOVERS_THREAD_BYTES = 1 << 20 };

struct leftovers_block {
    struct leftovers_block *next;
    struct block *block;
};

/* The leftovers of one task. Those of several tasks form a list. */
struct leftovers {
    struct leftovers *next;
    struct arena *memory;
    struct list scope;
    struct leftovers_block *released, **released_end; /* oldest first */
    size_t released_bytes;
    size_t results_bytes; /* 0 unless `link` is in leftovers_with_results */
    struct list link;
    struct message *results;
};

/* Results are messages of a runtime, which may stop before their leftovers end. The lock guards this list, and the
 * fields `link` and `results` of its elements. It comes before the locks of a runtime. */
static struct list leftovers_with_results = {&leftovers_with_results, &leftovers_with_results};
static pthread_mutex_t leftovers_lock = PTHREAD_MUTEX_INITIALIZER;

struct leftovers *leftovers_create(void)
{
    struct leftovers *l = must_calloc(1, sizeof *l);
    list_init(&l->scope);
    l->released_end = &l->released;
    return l;
}

void leftovers_add_memory(struct leftovers *l, struct arena *memory)
{
    arena_join(&l->memory, memory);
}

void leftovers_add_results(struct leftovers *l, struct message *results)
{
    if (results == NULL)
        return;
    pthread_mutex_lock(&leftovers_lock);
    if (l->results_bytes == 0)
        list_append(&leftovers_with_results, &l->link);
    for (struct message *m; (m = results) != NULL; l->results = m) {
        results = m->list_next;
        m->list_next = l->results;
        l->results_bytes += sizeof *m + m->body.len + m->reply.len;
    }
    pthread_mutex_unlock(&leftovers_lock);
}

static size_t leftovers_cost_of(const struct leftovers_block *b)
{
    return sizeof *b + sizeof *b->block + b->block->len;
}

static void leftovers_drop_released(struct leftovers *l)
{
    struct leftovers_block *oldest = l->released;
    l->released = oldest->next;
    l->released_bytes -= leftovers_cost_of(oldest);
    block_release(oldest->block);
    free(oldest);
}

void leftovers_add_released(struct leftovers *l, struct block *block)
{
    struct leftovers_block *b = *l->released_end = must_malloc(sizeof *b);
    *b = (struct leftovers_block){.block = block};
    l->released_end = &b->next;
    l->released_bytes += leftovers_cost_of(b);
    while (l->released_bytes - leftovers_cost_of(l->released) > LEFTOVERS_RELEASED_BYTES)
        leftovers_drop_released(l);
}

struct list *leftovers_scope(struct leftovers *l)
{
    return &l->scope;
}

/* The first element stays first, since its owner adds to it. */
void leftovers_join(struct leftovers **l, struct leftovers *other)
{
    struct leftovers **at = *l != NULL ? &(*l)->next : l, **end = &other;
    while (*end != NULL)
        end = &(*end)->next;
    *end = *at;
    *at = other;
}

size_t leftovers_measure(struct leftovers *l)
{
    size_t size = 0;
    for (; l != NULL; l = l->next)
        size += sizeof *l + arena_measure(l->memory) + owned_measure(&l->scope) + l->released_bytes + l->results_bytes;
    return size;
}

static bool leftovers_have_result_at(const struct leftovers *l, const void *address)
{
    pthread_mutex_lock(&leftovers_lock);
    const bool has = result_list_contains(l->results, address);
    pthread_mutex_unlock(&leftovers_lock);
    return has;
}

bool leftovers_contain(struct leftovers *l, const void *address)
{
    for (; l != NULL; l = l->next) {
        for (const struct leftovers_block *b = l->released; b != NULL; b = b->next)
            if (fields_is_within((mesh_bytes){b->block->bytes, b->block->len}, address))
                return true;
        if (arena_contains(l->memory, address) || owned_is_in(&l->scope, address, SIZE_MAX, false) ||
            (l->results_bytes > 0 && leftovers_have_result_at(l, address)))
            return true;
    }
    return false;
}

void leftovers_claim(struct leftovers *l, mesh_bytes spared)
{
    for (; l != NULL; l = l->next)
        owned_claim(&l->scope, spared);
}

/* Releases the results that belong to rt, or all if it is NULL. The lock is held. */
static void leftovers_release_results(struct leftovers *l, const struct runtime *rt)
{
    for (struct message *m, **at = &l->results; (m = *at) != NULL;) {
        if (rt != NULL && m->runtime != rt) {
            at = &m->list_next;
        } else {
            *at = m->list_next;
            message_unref(m->runtime, NULL, m);
        }
    }
}

void leftovers_free(struct leftovers *l, bool in_handler)
{
    for (struct leftovers *next; l != NULL; l = next) {
        next = l->next;
        if (l->results_bytes > 0) {
            pthread_mutex_lock(&leftovers_lock);
            list_unlink(&l->link);
            leftovers_release_results(l, NULL);
            pthread_mutex_unlock(&leftovers_lock);
        }
        while (l->released != NULL)
            leftovers_drop_released(l);
        (in_handler ? owned_free_all : owned_abandon)(&l->scope);
        arena_free(l->memory);
        free(l);
    }
}

void leftovers_forget_runtime(const struct runtime *rt)
{
    pthread_mutex_lock(&leftovers_lock);
    for (struct list *at = leftovers_with_results.next; at != &leftovers_with_results; at = at->next)
        leftovers_release_results(container_of(at, struct leftovers, link), rt);
    pthread_mutex_unlock(&leftovers_lock);
}

/* ---- Plain threads ---- */

static _Thread_local struct {
    struct leftovers *newer, *older;
    size_t newer_bytes;
} leftovers_of_thread;

static pthread_key_t leftovers_key; /* its destructor frees the leftovers of a thread that exits */
static bool leftovers_has_key;

static void leftovers_age_thread(void)
{
    leftovers_free(leftovers_of_thread.older, false);
    leftovers_of_thread.older = leftovers_of_thread.newer;
    leftovers_of_thread.newer = NULL;
    leftovers_of_thread.newer_bytes = 0;
}

static void leftovers_on_thread_exit(void *unused)
{
    (void)unused;
    leftovers_age_thread();
    leftovers_age_thread();
}

static void leftovers_create_key(void)
{
    leftovers_has_key = pthread_key_create(&leftovers_key, leftovers_on_thread_exit) == 0;
}

void leftovers_keep_on_thread(struct leftovers *l)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, leftovers_create_key);
    if (!leftovers_has_key || pthread_setspecific(leftovers_key, &leftovers_of_thread) != 0)
        (void)alloc_must(NULL, 1, sizeof leftovers_of_thread);
    leftovers_of_thread.newer_bytes += leftovers_measure(l);
    leftovers_join(&leftovers_of_thread.newer, l);
}

void leftovers_trim_thread(void)
{
    if (leftovers_of_thread.newer_bytes > LEFTOVERS_THREAD_BYTES)
        leftovers_age_thread();
}

void leftovers_free_thread(void)
{
    leftovers_claim(leftovers_of_thread.older, (mesh_bytes){0});
    leftovers_claim(leftovers_of_thread.newer, (mesh_bytes){0});
    leftovers_age_thread();
    leftovers_age_thread();
}
