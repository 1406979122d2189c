/* Counting the letters of a store, and the cache of the result: see letter_census.h. */
#include "actor/durable/delivery/letter_census.h"

#include <pthread.h>
#include <stdlib.h>

#include <mesh/pattern.h>

#include "actor/durable/delivery/watermark.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/utf8.h"

enum { CENSUS_PAYLOAD_SIZE = 200 };

struct census_result {
    uint64_t counted_ms;  /* the Unix time of the count */
    uint64_t last_set_ms; /* the watermark of reminders (watermark.h) */
    mesh_letter_count kinds[LETTERS_KINDS];
    struct item_list sample;
    int rc;
};

struct letter_census {
    pthread_mutex_t lock; /* guards all fields; a leaf lock */
    bool failing;
    struct census_result *result;
};

static struct census_result *census_result_create(void)
{
    struct census_result *r = must_calloc(1, sizeof *r);
    items_init(&r->sample);
    return r;
}

static void census_result_free(struct census_result *r)
{
    items_fini(&r->sample);
    free(r);
}

struct letter_census *letter_census_create(void)
{
    struct letter_census *census = must_calloc(1, sizeof *census);
    pthread_mutex_init(&census->lock, NULL);
    census->result = census_result_create();
    return census;
}

void letter_census_destroy(struct letter_census *census)
{
    census_result_free(census->result);
    pthread_mutex_destroy(&census->lock);
    free(census);
}

/* ---- Counting ---- */

static void census_on_letter(void *context, const struct letter *letter)
{
    struct census_result *r = context;
    mesh_letter_count *kind = &r->kinds[letter->kind];
    if (letter->since_ms != 0 && letters_age_ms(letter, r->counted_ms) > kind->oldest_ms)
        kind->oldest_ms = letters_age_ms(letter, r->counted_ms);
    kind->count++;
}

static void census_on_sample(void *context, const struct letter *letter)
{
    struct census_result *r = context;
    char payload[CENSUS_PAYLOAD_SIZE];
    if (r->rc != MESH_OK || r->kinds[letter->kind].count++ >= LETTER_CENSUS_SAMPLE)
        return;
    struct letter shown = *letter;
    LOCAL_BUF(text);
    (void)mesh_inspect_text(letter->payload, payload, sizeof payload);
    r->rc = mesh_put_binary(&text, utf8_mark_truncation(payload, sizeof payload));
    shown.payload = mesh_buf_term(&text);
    items_add_built(&r->sample, r->rc ? r->rc : letters_build(&shown, r->counted_ms, &r->sample.one));
    r->rc = r->sample.rc;
}

/* Lists pages of a kind until it has `max` letters. */
static void census_list(struct census_result *r, struct store *store, const struct letters_query *query,
                        mesh_letter_count *kind, uint64_t max, const _Atomic bool *stop)
{
    LOCAL_BUF(cursor);
    *kind = (mesh_letter_count){.more = true};
    for (int page = 0; page < LETTER_CENSUS_PAGES && kind->more && kind->count < max && r->rc == MESH_OK; page++) {
        const int rc =
            atomic_load_explicit(stop, memory_order_relaxed) ? MESH_ESTOPPING : letters_list(store, query, &cursor);
        r->rc = r->rc ? r->rc : rc;
        kind->more = r->rc == MESH_OK && mesh_match(mesh_buf_term(&cursor), "nil") != MESH_OK;
    }
}

/* Counts the letters of one kind, and then takes a sample of them. The count skips the lookups that only the sample
 * needs. */
static void census_count_kind(struct census_result *r, struct store *store, struct letters_query query,
                              enum letters_kind kind, const _Atomic bool *stop)
{
    query.kinds = 1U << kind;
    query.brief = true;
    query.found = census_on_letter;
    census_list(r, store, &query, &r->kinds[kind], LETTER_CENSUS_MAX, stop);
    const mesh_letter_count counted = r->kinds[kind];
    query.brief = false;
    query.found = census_on_sample;
    census_list(r, store, &query, &r->kinds[kind],
                counted.count < LETTER_CENSUS_SAMPLE ? counted.count : LETTER_CENSUS_SAMPLE, stop);
    r->kinds[kind] = counted;
}

int letter_census_count(struct letter_census *census, struct store *store, struct letters_query query,
                        const _Atomic bool *stop)
{
    struct census_result *r = census_result_create(), *unused = r;
    r->rc = watermark_read(store, &r->last_set_ms);
    /* The time is taken after the read, so that a current watermark is not in the future. */
    r->counted_ms = clock_wall_ms();
    query.now_ms = r->counted_ms;
    query.context = r;
    for (enum letters_kind kind = 0; kind <= LETTERS_DEAD; kind++) /* fetches have counters of their own */
        census_count_kind(r, store, query, kind, stop);
    const int rc = r->rc;
    pthread_mutex_lock(&census->lock);
    census->failing = rc != MESH_OK;
    if (!census->failing) {
        unused = census->result;
        census->result = r;
    }
    pthread_mutex_unlock(&census->lock);
    census_result_free(unused);
    return rc;
}

/* ---- Reading ---- */

void letter_census_read(struct letter_census *census, mesh_letter_stats *stats)
{
    pthread_mutex_lock(&census->lock);
    stats->counted_ms = census->result->counted_ms;
    stats->posts = census->result->kinds[LETTERS_POST];
    stats->reminders = census->result->kinds[LETTERS_REMINDER];
    stats->dead = census->result->kinds[LETTERS_DEAD];
    pthread_mutex_unlock(&census->lock);
}

bool letter_census_has_future_watermark(struct letter_census *census)
{
    pthread_mutex_lock(&census->lock);
    const bool is_future = census->result->last_set_ms > census->result->counted_ms;
    pthread_mutex_unlock(&census->lock);
    return is_future;
}

int letter_census_build(struct letter_census *census, mesh_buf *out)
{
    mesh_buf kinds[LETTERS_KINDS];
    mesh_term sample = {0};
    pthread_mutex_lock(&census->lock);
    struct census_result *r = census->result;
    int rc = items_list(&r->sample, &sample);
    for (enum letters_kind k = 0; k < LETTERS_KINDS; k++) {
        mesh_buf_init(&kinds[k]);
        rc = rc ? rc
                : mesh_build(&kinds[k], "%{count: ~u, more: ~o, oldest_ms: ~u}", r->kinds[k].count, r->kinds[k].more,
                             r->kinds[k].oldest_ms);
    }
    rc = rc ? rc
            : mesh_build(
                  out, "%{counted_ms: ~u, last_set_ms: ~u, failing: ~o, post: ~t, reminder: ~t, dead: ~t, letters: ~t}",
                  r->counted_ms, r->last_set_ms, census->failing, mesh_buf_term(&kinds[LETTERS_POST]),
                  mesh_buf_term(&kinds[LETTERS_REMINDER]), mesh_buf_term(&kinds[LETTERS_DEAD]), sample);
    pthread_mutex_unlock(&census->lock);
    for (int k = 0; k < LETTERS_KINDS; k++)
        mesh_buf_fini(&kinds[k]);
    return rc;
}
