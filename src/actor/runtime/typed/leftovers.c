/* The memory that tasks leave to those who await them: see leftovers.h. */
#include "actor/runtime/typed/leftovers.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

#include "actor/runtime/call/result.h"
#include "actor/runtime/message/message.h"
#include "base/containers/arena.h"
#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/hash_table.h"

enum { LEFTOVERS_RELEASED_BYTES = 2 << 20, LEFTOVERS_THREAD_BYTES = 1 << 20 };

/* The memory of a typed result, which also holds this struct. */
struct leftovers_loan {
    struct hash_node hashed; /* the entry in leftovers.loans, keyed by the address of the reply; must be first */
    struct list link;
    struct arena *memory;
    size_t size;
};

/* The leftovers of one task. Those of several tasks form a list. */
struct leftovers {
    struct leftovers *next;
    struct arena *memory;
    struct list scope;
    struct hash_table loans;    /* the loans in `lent`, by the addresses of their replies */
    struct list lent, released; /* the loans, oldest first, before and after the release of their replies */
    size_t lent_bytes, released_bytes;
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
    list_init(&l->lent);
    list_init(&l->released);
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

void leftovers_lend(struct leftovers *l, const struct message *reply, struct arena *memory)
{
    struct leftovers_loan *loan = arena_must_allocate(&memory, sizeof *loan);
    *loan = (struct leftovers_loan){
        .hashed.hash = hash_table_hash_address(reply), .memory = memory, .size = arena_measure(memory)};
    hash_table_must_add(&l->loans, &loan->hashed);
    list_append(&l->lent, &loan->link);
    l->lent_bytes += loan->size;
}

static struct leftovers_loan *leftovers_loan_at(struct list *link)
{
    return container_of(link, struct leftovers_loan, link);
}

/* Frees the first loan of a list, and returns its size. */
static size_t leftovers_end_loan(struct list *loans)
{
    struct leftovers_loan *loan = leftovers_loan_at(loans->next);
    const size_t size = loan->size;
    assert(loan->link.prev == loans);
    list_unlink(&loan->link);
    arena_free(loan->memory);
    return size;
}

void leftovers_release(struct leftovers *l, const struct message *reply)
{
    struct leftovers_loan *loan = (struct leftovers_loan *)hash_table_find(&l->loans, hash_table_hash_address(reply));
    if (loan == NULL)
        return;
    hash_table_remove(&l->loans, &loan->hashed);
    list_unlink(&loan->link);
    list_append(&l->released, &loan->link);
    l->lent_bytes -= loan->size;
    l->released_bytes += loan->size;
    while (l->released_bytes - leftovers_loan_at(l->released.next)->size > LEFTOVERS_RELEASED_BYTES)
        l->released_bytes -= leftovers_end_loan(&l->released);
}

static bool leftovers_have_loan_at(struct list *loans, const void *address)
{
    struct list *at = loans->next;
    while (at != loans && !arena_contains(leftovers_loan_at(at)->memory, address))
        at = at->next;
    return at != loans;
}

struct list *leftovers_scope(struct leftovers *l)
{
    return &l->scope;
}

/* The first element of *l stays first, since its owner adds to it. */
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
        size += sizeof *l + arena_measure(l->memory) + pieces_measure(&l->scope) + l->lent_bytes + l->released_bytes +
                l->results_bytes;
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
        if (arena_contains(l->memory, address) || leftovers_have_loan_at(&l->lent, address) ||
            leftovers_have_loan_at(&l->released, address) || pieces_is_in(&l->scope, address) ||
            (l->results_bytes > 0 && leftovers_have_result_at(l, address)))
            return true;
    }
    return false;
}

void leftovers_claim(struct leftovers *l, struct leftovers *outer, pieces_is_local_fn *is_local, const void *context)
{
    for (; l != NULL; l = l->next)
        pieces_claim(&l->scope, outer != NULL ? &outer->scope : NULL, is_local, context);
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
        hash_table_fini(&l->loans, NULL);
        while (!list_is_empty(&l->lent))
            (void)leftovers_end_loan(&l->lent);
        while (!list_is_empty(&l->released))
            (void)leftovers_end_loan(&l->released);
        pieces_end_scope(&l->scope, in_handler);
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

void leftovers_free_thread(void)
{
    leftovers_age_thread();
    leftovers_age_thread();
}

static void leftovers_on_thread_exit(void *unused)
{
    (void)unused;
    leftovers_free_thread();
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

bool leftovers_trim_thread(void)
{
    if (leftovers_of_thread.newer_bytes <= LEFTOVERS_THREAD_BYTES)
        return false;
    const bool has_older = leftovers_of_thread.older != NULL;
    leftovers_age_thread();
    return has_older;
}
