/* The connection pool of the PostgreSQL store: see postgres_pool.h. It runs on the callers' threads.
 *
 * The pool needs one connection, and further ones only make it faster. If the server refuses one of those, or a pooler
 * keeps it waiting, the callers share the connections that are open. Other nodes may need the server's connections, so
 * the further ones close when they are idle. A caller takes the one that was used last, which lets the others age.
 *
 * Queries get their connections in order of arrival. Otherwise a thread that returns one takes it again for its next
 * read, and under overload another read waits until its deadline. */
#include "store/postgres/postgres_pool.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/threads/wait.h"
#include "store/postgres/postgres.h"
#include "store/postgres/postgres_connection.h"

enum {
    POSTGRES_OPTIONAL_MS = 2000, /* the time for opening a connection that the pool can do without */
    POSTGRES_LIMITED_MS = 10000, /* after a refusal, the pool does not grow for this long */
};

/* The lock must be held for this function and the next. */
static unsigned postgres_pool_limit(const struct postgres *p)
{
    const struct postgres_pool *pool = &p->pool;
    const bool applies =
        pool->limit != 0 && pool->limit_generation == p->primary.generation && os_now_ms() < pool->limit_until_ms;
    return applies ? pool->limit : POSTGRES_POOL_MAX;
}

static void postgres_pool_set_limit(struct postgres *p, unsigned limit)
{
    p->pool.limit = limit > 0 ? limit : 1;
    p->pool.limit_until_ms = os_now_ms() + POSTGRES_LIMITED_MS;
    p->pool.limit_generation = p->primary.generation;
}

/* A place in the pool, which counts as used. */
struct postgres_place {
    struct postgres_conn *conn; /* NULL if the connection has yet to be opened */
    bool optional;              /* the pool has other connections */
};

/* Reserves a place in the pool, or returns false if the pool is full. The lock must be held. */
static bool postgres_pool_reserve(struct postgres *p, struct postgres_place *place)
{
    struct postgres_pool *pool = &p->pool;
    if (pool->idle_count == 0 && pool->used_count >= postgres_pool_limit(p))
        return false;
    *place = (struct postgres_place){pool->idle_count > 0 ? pool->idle[--pool->idle_count] : NULL,
                                     .optional = pool->used_count > 0};
    pool->used_count++;
    return true;
}

struct postgres_pool_waiter {
    struct list link; /* must be the first member */
    pthread_cond_t woken;
};

/* Wakes the oldest waiter. The lock must be held. */
static void postgres_pool_wake(struct postgres_pool *pool)
{
    if (!list_is_empty(&pool->waiters))
        pthread_cond_signal(&((struct postgres_pool_waiter *)pool->waiters.next)->woken);
}

/* Reserves a place after the earlier waiters. */
static int postgres_pool_await(struct postgres *p, const struct postgres_wait *wait, struct postgres_place *place,
                               store_reason *why)
{
    struct postgres_pool_waiter self;
    int error = MESH_OK;
    wait_init_cond(&self.woken);
    pthread_mutex_lock(&p->lock);
    list_append(&p->pool.waiters, &self.link);
    while (error == MESH_OK && !(p->pool.waiters.next == &self.link && postgres_pool_reserve(p, place))) {
        postgres_sleep(&self.woken, &p->lock, os_now_ms() + STORE_GIVE_UP_POLL_MS);
        error = postgres_wait_check(p, wait, why);
    }
    list_unlink(&self.link);
    postgres_pool_wake(&p->pool); /* there may be another place */
    pthread_mutex_unlock(&p->lock);
    pthread_cond_destroy(&self.woken);
    return error;
}

/* Gives the place a connection to the server in use. If that fails, frees the place. */
static int postgres_pool_fill(struct postgres *p, struct postgres_place *place, store_reason *why)
{
    if (place->conn != NULL && postgres_is_current(p, place->conn))
        return MESH_OK;
    postgres_disconnect(place->conn);
    const int error = place->optional ? postgres_connect_current(p, POSTGRES_OPTIONAL_MS, &place->conn, why)
                                      : postgres_connect(p, &place->conn, why);
    if (error == MESH_OK)
        return MESH_OK;
    pthread_mutex_lock(&p->lock);
    p->pool.used_count--;
    if (place->optional)
        postgres_pool_set_limit(p, p->pool.used_count + p->pool.idle_count);
    postgres_pool_wake(&p->pool);
    pthread_mutex_unlock(&p->lock);
    return error;
}

/* Takes a connection, waiting while all are in use. Returns NULL on failure. */
static struct postgres_conn *postgres_pool_take(struct postgres *p, store_reason *why)
{
    const struct postgres_wait wait = postgres_wait_begin(0);
    struct postgres_place place = {0};
    int error = MESH_OK;
    while (error == MESH_OK) {
        error = postgres_pool_await(p, &wait, &place, why);
        if (error == MESH_OK && postgres_pool_fill(p, &place, why) == MESH_OK)
            return place.conn;
        if (error == MESH_OK)
            error = place.optional ? postgres_wait_check(p, &wait, why) : MESH_ESYSTEM;
    }
    return NULL;
}

struct postgres_conn *postgres_pool_borrow(struct postgres *p)
{
    struct postgres_place place;
    store_reason why;
    pthread_mutex_lock(&p->lock);
    const bool is_limited = postgres_pool_limit(p) < POSTGRES_POOL_MAX;
    const bool reserved = (p->pool.idle_count > 0 || !is_limited) && postgres_pool_reserve(p, &place);
    pthread_mutex_unlock(&p->lock);
    place.optional = true;
    return reserved && postgres_pool_fill(p, &place, &why) == MESH_OK ? place.conn : NULL;
}

void postgres_pool_return(struct postgres *p, struct postgres_conn *conn)
{
    struct postgres_pool *pool = &p->pool;
    conn->used_ms = os_now_ms();
    pthread_mutex_lock(&p->lock);
    assert(pool->used_count > 0 && pool->used_count + pool->idle_count <= POSTGRES_POOL_MAX);
    pool->used_count--;
    const bool keeps =
        !conn->lost && postgres_is_current(p, conn) && pool->used_count + pool->idle_count < postgres_pool_limit(p);
    if (keeps)
        pool->idle[pool->idle_count++] = conn;
    postgres_pool_wake(pool);
    pthread_mutex_unlock(&p->lock);
    if (!keeps)
        postgres_disconnect(conn);
}

void postgres_pool_trim(struct postgres *p, unsigned kept, uint32_t idle_ms)
{
    struct postgres_pool *pool = &p->pool;
    unsigned count = 0;
    pthread_mutex_lock(&p->lock);
    const struct postgres_pool before = *pool;
    while (count + kept < pool->idle_count && pool->idle[count]->used_ms + idle_ms <= os_now_ms())
        count++;
    pool->idle_count -= count;
    for (unsigned i = 0; i < pool->idle_count; i++)
        pool->idle[i] = before.idle[count + i];
    pthread_mutex_unlock(&p->lock);
    for (unsigned i = 0; i < count; i++)
        postgres_disconnect(before.idle[i]);
}

void postgres_pool_shrink(struct postgres *p)
{
    pthread_mutex_lock(&p->lock);
    postgres_pool_set_limit(p, 1);
    pthread_mutex_unlock(&p->lock);
    postgres_pool_trim(p, 0, 0);
}

/* ---- Queries ---- */

/* Returns a copy of the query that fails on a read-only server, even if it finds no rows. A connection does not notice
 * a demotion, and behind a pooler not even a restart as a standby. */
static char *postgres_guard_query(const char *query)
{
    static const char before[] = "SELECT * FROM (", after[] = ") q WHERE (SELECT " POSTGRES_REQUIRE_WRITABLE ")='off'";
    const size_t size = sizeof before + strlen(query) + sizeof after;
    char *guarded = must_calloc(1, size);
    snprintf(guarded, size, "%s%s%s", before, query, after);
    return guarded;
}

PGresult *postgres_query(struct postgres *p, const char *query, const struct params *params, char state[6],
                         store_reason *why)
{
    char unused[6];
    state = state != NULL ? state : unused;
    state[0] = '\0';
    char *guarded = postgres_guard_query(query);
    PGresult *result = NULL;
    /* Idle connections may have been cut, so retry through the whole pool and then with a new one. */
    bool retry = true;
    for (int i = 0; i <= POSTGRES_POOL_MAX + 1 && retry; i++) {
        struct postgres_conn *conn = postgres_pool_take(p, why);
        if (conn == NULL)
            break;
        result = postgres_run(p, conn, conn->writable ? guarded : query, params, state, why);
        retry = result == NULL && (state[0] == '\0' || postgres_is_read_only(state) || strcmp(state, "40001") == 0);
        conn->lost = conn->lost || result == NULL;
        postgres_pool_return(p, conn);
    }
    free(guarded);
    return result;
}

int postgres_end_query(PGresult *result)
{
    const int error = result != NULL ? MESH_OK : MESH_ESYSTEM;
    pq.clear(result);
    return error;
}
