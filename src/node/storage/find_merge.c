/* Queries by value, over an index that is in the order of bytes. Runs on the thread that reads the store.
 *
 * Nothing records which forms a tag has, since nodes of any release write it. So there are two kinds of reads:
 *
 * - A *stream* reads the values of one form, between the bounds as converted to that form. The page keeps the best
 *   matches of all streams, and once it is full, its last match is a bound too.
 * - A *survey* looks for the types of one element, among the values that agree with a bound up to that element. Other
 *   values are on the same side of the bound in both orders. It skips from type to type. A time's unit follows its
 *   count, so among times it lets the store skip to the first unit that has no stream yet.
 *
 * Each form that a read meets gets a stream. All unfinished reads go to the store together, so a tag that has only the
 * form of the bounds usually costs one round trip. */
#include "node/storage/find.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/durations.h"
#include "base/util/minmax.h"

enum { FIND_READS_MAX = 1024, FIND_SURVEY_ROWS = 8, FIND_ROWS_GROWTH = 8, FIND_ROWS_MAX = 32768 };

/* The range of the first of the 8 bytes of a date in nanoseconds, for the years 2002 to 2040. In any other named unit,
 * such a count would be over 30,000 years, and it is not the limit of a type either. */
enum { FIND_DATES_FROM = 0x0e, FIND_DATES_TO = 0x1f };

struct find_read {
    struct find_merge *merge;
    bool is_survey, is_done;
    /* The stream has no form yet, and takes that of the first value that it reads. */
    bool adopts;
    /* For a stream: the index has a value of the stream's form. For a survey: it has met a time. */
    bool is_seen;
    struct key_bound key;      /* a sample value of a stream's form, or the prefix of a survey */
    struct key_bound from, to; /* the range of values that is still to be read */
    /* The last row of the previous round and of this one; NULL if that round has not reached its limit of rows. */
    struct store_tagged *last, *newest;
    uint32_t rows; /* the number of rows read in this round */
    struct store_tag_query query, highest;
};

struct find_merge {
    const struct find_query *query;
    struct store_tagged cursor;
    mesh_bytes example; /* one of the query's conditions, or empty if it has none */
    bool by_value, has_other_kind, has_raw_bytes, is_overfull;
    /* Each of these has a bit for every position in a value at which an element of that kind was seen. */
    uint64_t numbers, times, named_times, odd_times, pairs;
    uint32_t read_count, match_count;
    struct find_read *reads[FIND_READS_MAX];
    struct store_tagged *matches[MESH_FIND_LIMIT_MAX + 2];
};

/* ---- Values that only resemble quantities ---- */

static void find_note_elements(struct find_merge *m, mesh_bytes value)
{
    uint64_t bit = 1;
    for (size_t at = 0; at < value.len; bit <<= 1) {
        const struct key_token t = key_token_at(value, at);
        const bool is_time = t.unit.len > 0, is_named = key_byte_at(t.unit, 0) == KEY_ATOM;
        at += t.bytes.len;
        m->has_raw_bytes |= t.kind == KEY_ESCAPE && key_byte_at(value, 0) >= KEY_INT;
        m->numbers |= t.kind == KEY_INT && !is_time ? bit : 0;
        m->times |= is_time ? bit : 0;
        m->named_times |= is_named ? bit : 0;
        m->odd_times |= is_time && (min_u64(t.num, t.den) > 1 || max_u64(t.num, t.den) < 10) ? bit : 0;
        m->pairs |= t.kind == KEY_TUPLE && key_token_at(value, at).kind == KEY_INT ? bit : 0;
    }
}

/* Whether the values only resemble times, and must therefore be ordered by their bytes. {1, :second} is not a time if
 * the tag also has {1, :first}. Nor is {1, {2, 3}}, unless the tag also has a number or a named unit in that
 * position. */
static bool find_needs_byte_order(const struct find_merge *m)
{
    return m->has_raw_bytes || (((m->times & m->pairs) | (m->odd_times & ~m->named_times)) & ~m->numbers) != 0;
}

/* ---- Planning reads ---- */

/* Returns the read with this key, which is added if it is new; or NULL if there is no room. */
static struct find_read *find_read_of(struct find_merge *m, bool is_survey, mesh_bytes key)
{
    for (uint32_t i = 0; i < m->read_count; i++)
        if (m->reads[i]->is_survey == is_survey &&
            (is_survey ? bytes_equal : key_same_form)(key_bound_bytes(&m->reads[i]->key), key))
            return m->reads[i];
    m->is_overfull = m->read_count == FIND_READS_MAX;
    if (m->is_overfull)
        return NULL;
    struct find_read *r = m->reads[m->read_count++] = must_calloc(1, sizeof *r);
    r->merge = m;
    r->is_survey = is_survey;
    r->to.len = sizeof r->to.bytes;
    memset(r->to.bytes, 0xff, r->to.len);
    key_bound_set(&r->key, key);
    return r;
}

/* Narrows a read's range to the values below a key (is_upper), or else to those from that key on. `suffix` is one more
 * byte to append to the key, or NULL. */
static void find_narrow(struct find_read *r, bool is_upper, mesh_bytes key, const char *suffix)
{
    struct key_bound bound, *end = is_upper ? &r->to : &r->from;
    key_bound_set(&bound, key);
    key_bound_append(&bound, suffix, suffix != NULL);
    if ((bytes_compare(key_bound_bytes(&bound), key_bound_bytes(end)) < 0) == is_upper)
        key_bound_set(end, key_bound_bytes(&bound));
}

/* Narrows a read's range to end (is_upper) or begin where the values of a type end. The type's byte is the last of the
 * first `len` bytes of `value`. */
static void find_narrow_to_type(struct find_read *r, bool is_upper, mesh_bytes value, size_t len)
{
    const int type = key_byte_at(value, len - 1);
    if (len > 1 || type < KEY_BINARY)
        find_narrow(r, is_upper, (mesh_bytes){value.data, len - 1},
                    &(char){(char)(len == 1 && type == KEY_END ? KEY_INT : type + 1)});
    else
        r->is_done |= !is_upper;
}

/* Converts a key to the form of a stream, like key_convert. With `surveys`, also adds the surveys for the key's
 * elements. */
static bool find_convert(struct find_read *r, mesh_bytes key, bool surveys, struct key_bound *bound)
{
    const bool is_exact = key_convert(key, key_bound_bytes(&r->key), bound);
    for (size_t i = 0, j = 0; surveys && j < bound->len;) {
        const struct key_token t = key_token_at(key, i), converted = key_token_at(key_bound_bytes(bound), j);
        if (t.kind != KEY_END && t.kind != KEY_BINARY)
            find_read_of(r->merge, true, (mesh_bytes){bound->bytes, j});
        surveys = t.kind == converted.kind;
        i += t.bytes.len;
        j += converted.bytes.len;
    }
    return is_exact;
}

/* Narrows a stream to one side of a match, including its value. Equal values of different forms are in byte order. */
static void find_narrow_to_match(struct find_read *r, bool is_upper, mesh_bytes value, bool surveys)
{
    struct key_bound bound;
    const bool is_exact = find_convert(r, value, surveys, &bound);
    const int order = bytes_compare(key_bound_bytes(&bound), value);
    find_narrow(r, is_upper, key_bound_bytes(&bound), is_exact && (is_upper ? order <= 0 : order < 0) ? "" : NULL);
}

static void find_begin_stream(struct find_merge *m, struct find_read *r)
{
    const struct find_query *q = m->query;
    const mesh_bytes sample = key_bound_bytes(&r->key);
    const struct key_token first = key_token_at(sample, 0);
    if (m->cursor.id.len > 0 && (!m->by_value || key_same_form(m->cursor.value, sample)))
        r->query.after = &m->cursor;
    if (m->cursor.id.len > 0 && m->by_value)
        find_narrow_to_match(r, q->reverse, m->cursor.value, true);
    if (m->by_value && !r->adopts) {
        const size_t len = first.unit.len > 0 ? 2 : 1;
        if (first.kind > KEY_ESCAPE)
            find_narrow(r, false, first.kind == KEY_BINARY ? mesh_str("\6") : (mesh_bytes){sample.data, len}, NULL);
        find_narrow_to_type(r, true, sample.len > 0 ? sample : mesh_str("\1"), len);
    }
    for (int c = 0; c < FIND_CONDITIONS; c++) {
        const mesh_bytes given = find_query_condition(q, c);
        if (given.data == NULL)
            continue;
        struct key_bound bound = q->conditions[c];
        const bool converts = m->by_value && c != FIND_PREFIX && key_token_at(given, 0).kind == first.kind;
        const bool is_exact = !converts || find_convert(r, given, true, &bound);
        find_narrow(r, c == FIND_UPPER, key_bound_bytes(&bound), NULL);
        if (c == FIND_EQUAL)
            find_narrow(r, true, key_bound_bytes(&bound), is_exact ? "" : NULL);
        if (c == FIND_PREFIX) {
            memset(bound.bytes + bound.len, 0xff, sizeof bound.bytes - bound.len);
            find_narrow(r, true, (mesh_bytes){bound.bytes, sizeof bound.bytes}, NULL);
        }
    }
}

/* Lets the store skip the durations whose units other streams read. `head` is the bytes of a value up to and including
 * the type of its count. */
static void find_omit_known(const struct find_merge *m, struct find_read *r, mesh_bytes head)
{
    for (uint32_t i = 0, count = 0; i < m->read_count && count < STORE_KNOWN_UNITS; i++) {
        const struct key_bound *sample = &m->reads[i]->key;
        if (m->reads[i] == r || m->reads[i]->is_survey || !m->reads[i]->is_seen ||
            memcmp(sample->bytes, head.data, head.len) != 0)
            continue;
        const struct key_token t = key_token_at(key_bound_bytes(sample), head.len - 2);
        if (t.unit.len > 0) {
            r->query.known.head = head;
            r->query.known.units[count++] = t.unit;
        }
    }
}

static void find_skip_other_form(const struct find_merge *m, struct find_read *r)
{
    find_narrow(r, r->query.reverse, r->last->value, r->query.reverse ? NULL : "");
    if (!r->query.reverse && key_token_at(key_bound_bytes(&r->key), 0).unit.len > 0)
        find_omit_known(m, r, (mesh_bytes){r->key.bytes, 2});
}

/* Moves a survey past the values that cannot have another type than its last one. */
static void find_advance_survey(const struct find_merge *m, struct find_read *r)
{
    const mesh_bytes last = r->last->value;
    const struct key_token t = key_token_at(last, r->key.len);
    const bool is_tuple = key_byte_at(last, r->key.len) == KEY_TUPLE;
    find_narrow(r, false, last, "");
    if (!is_tuple || !r->is_seen)
        find_narrow_to_type(r, false, last, r->key.len + 1 + is_tuple);
    if (t.den == 1000 * NS_PER_MS && key_byte_at(t.unit, 0) == KEY_ATOM && t.count.len == 10 &&
        key_byte_at(t.count, 1) > KEY_INT_ZERO && key_byte_at(t.count, 2) >= FIND_DATES_FROM &&
        key_byte_at(t.count, 2) < FIND_DATES_TO)
        find_narrow(r, false, (mesh_bytes){last.data, r->key.len + 3}, &(char){FIND_DATES_TO});
    else if (t.unit.len > 0)
        find_omit_known(m, r, (mesh_bytes){last.data, r->key.len + 2});
}

/* ---- Rows ---- */

static struct store_tagged *find_copy_match(const struct store_tagged *found)
{
    struct store_tagged *copy = must_malloc(sizeof *copy + found->value.len + found->id.len);
    uint8_t *to = (uint8_t *)(copy + 1);
    copy->value = bytes_pack(&to, found->value);
    copy->id = bytes_pack(&to, found->id);
    return copy;
}

/* Inserts a match into the sorted page, after the matches that equal it. Returns false if no later match would fit into
 * the page. */
static bool find_keep(struct find_merge *m, const struct store_tagged *found)
{
    uint32_t low = m->by_value ? 0 : m->match_count;
    for (uint32_t high = m->match_count, at = high - 1; low < high; at = (low + high) / 2) {
        int order = key_compare(found->value, m->matches[at]->value);
        order = order != 0 ? order : bytes_compare(found->value, m->matches[at]->value);
        if (m->query->reverse ? order > 0 : order < 0)
            high = at;
        else
            low = at + 1;
    }
    memmove(m->matches + low + 1, m->matches + low, (m->match_count - low) * sizeof(struct store_tagged *));
    m->matches[low] = find_copy_match(found);
    if (m->match_count++ > m->query->limit)
        free(m->matches[--m->match_count]);
    return low < m->query->limit;
}

/* Notes that the index has this value, and returns the stream that reads the value's form. */
static struct find_read *find_see(struct find_read *by, mesh_bytes value)
{
    struct find_merge *m = by->merge;
    struct find_read *stream = m->by_value ? find_read_of(m, false, value) : m->reads[0];
    if (stream != NULL && (!stream->is_seen || (by->is_survey && !m->by_value))) {
        stream->is_seen = true;
        for (int c = 0; c < FIND_CONDITIONS; c++)
            m->has_other_kind |= !key_same_kinds(value, find_query_condition(m->query, c));
        find_note_elements(m, value);
    }
    by->is_seen |= by->is_survey && key_token_at(value, by->key.len).unit.len > 0;
    return stream;
}

static void find_on_row(void *context, const struct store_tagged *found)
{
    struct find_read *r = context;
    if (r->adopts)
        key_bound_set(&r->key, found->value);
    r->adopts = false;
    if (find_see(r, found->value) == r && !r->is_done)
        r->is_done = !find_keep(r->merge, found);
    if (++r->rows == r->query.limit)
        r->newest = find_copy_match(found);
}

static void find_on_highest(void *context, const struct store_tagged *found)
{
    struct find_read *r = context;
    find_see(r, found->value);
    find_narrow(r, true, found->value, NULL);
}

/* ---- Rounds ---- */

/* Prepares the next query of a read, from the result of its previous one. Returns false if it needs none now. */
static bool find_prepare(struct find_merge *m, struct find_read *r)
{
    const struct find_query *q = m->query;
    if (r->query.limit == 0) {
        r->query = (struct store_tag_query){mesh_str(q->capability), mesh_str(q->module), mesh_str(q->tag),
                                            .reverse = q->reverse && !r->is_survey,
                                            .limit = !r->is_survey ? q->limit + 1
                                                     : m->by_value ? FIND_SURVEY_ROWS
                                                                   : 1};
        if (r->is_survey) {
            r->from = r->key;
            memcpy(r->to.bytes, r->key.bytes, r->key.len);
        } else {
            find_begin_stream(m, r);
        }
    } else if (r->is_done || r->newest == NULL || !m->by_value || !(r->is_survey || r->is_seen)) {
        return false;
    } else {
        free(r->last);
        r->query.after = r->last = r->newest;
        r->query.known = (struct store_known_tags){0};
        if (r->is_survey)
            find_advance_survey(m, r);
        else if (!key_same_form(r->last->value, key_bound_bytes(&r->key)))
            find_skip_other_form(m, r);
        if (r->is_seen)
            r->query.limit = (uint32_t)min_u64((uint64_t)r->query.limit * FIND_ROWS_GROWTH, FIND_ROWS_MAX);
    }
    if (!r->is_survey && m->match_count > q->limit)
        find_narrow_to_match(r, !q->reverse, m->matches[q->limit]->value, false);
    r->rows = 0;
    r->newest = NULL;
    r->query.values = (struct store_key_range){key_bound_bytes(&r->from), key_bound_bytes(&r->to)};
    return !r->is_done && bytes_compare(r->query.values.from, r->query.values.to) < 0;
}

/* Returns the queries of the next round, of which there may be none. */
static struct store_tag_read find_plan_round(struct find_merge *m)
{
    struct store_tag_read first, *end = &first;
    for (uint32_t i = 0; i < m->read_count; i++) {
        struct find_read *r = m->reads[i];
        if (!find_prepare(m, r))
            continue;
        *end = (struct store_tag_read){&r->query, find_on_row, r};
        end = &r->query.next;
        if (r->is_survey && r->last == NULL) {
            r->highest = r->query;
            r->highest.reverse = true;
            r->highest.limit = 1;
            *end = (struct store_tag_read){&r->highest, find_on_highest, r};
            end = &r->highest.next;
        }
    }
    *end = (struct store_tag_read){0};
    return first;
}

/* Runs rounds of reads until the page is complete. MESH_ENOMATCH: the values turn out to need ordering by their
 * bytes. */
static int find_read_all(struct store *store, struct find_merge *m, uint64_t deadline_ns)
{
    for (int c = FIND_CONDITIONS - 1; c >= 0; c--) {
        const mesh_bytes given = find_query_condition(m->query, c);
        m->example = given.len > 0 ? given : m->example;
        find_note_elements(m, given);
    }
    find_read_of(m, false, m->cursor.id.len > 0 ? m->cursor.value : m->example);
    m->reads[0]->adopts = m->cursor.id.len == 0 && m->example.len == 0;
    find_read_of(m, true, mesh_str(""));
    for (bool is_first = true;; is_first = false) {
        struct store_tag_read round = find_plan_round(m);
        if (round.query == NULL && m->by_value && m->match_count > m->query->limit) {
            for (uint32_t i = 0; i < m->read_count; i++)
                if (!m->reads[i]->is_survey)
                    find_narrow_to_match(m->reads[i], !m->query->reverse, m->matches[m->query->limit]->value, true);
            round = find_plan_round(m);
        }
        if (!is_first && m->by_value && find_needs_byte_order(m))
            return MESH_ENOMATCH;
        if (m->is_overfull || round.query == NULL)
            return m->is_overfull ? MESH_ELIMIT : MESH_OK;
        if (!is_first && clock_now_ns() > deadline_ns)
            return MESH_ETIMEOUT;
        const int rc = store_find_tagged(store, round.query, round.found, round.context);
        if (rc != MESH_OK)
            return rc;
    }
}

int find_merge_page(struct store *store, const struct find_query *query, store_tagged_fn found, void *context,
                    bool *has_other_kind)
{
    const uint64_t deadline_ns = clock_now_ns() + query->timeout_ms * NS_PER_MS;
    int rc = MESH_ENOMATCH;
    for (bool by_value = query->by_value; rc == MESH_ENOMATCH; by_value = false) {
        struct find_merge *m = must_calloc(1, sizeof *m);
        m->query = query;
        m->by_value = by_value;
        m->cursor = (struct store_tagged){key_bound_bytes(&query->after_value), {query->after_id, query->after_id_len}};
        rc = find_read_all(store, m, deadline_ns);
        /* Without a condition, byte order finds the same set of matches. */
        rc = rc == MESH_ELIMIT && m->example.len == 0 ? MESH_ENOMATCH : rc;
        *has_other_kind = m->has_other_kind && !m->has_raw_bytes;
        for (uint32_t i = 0; i < m->match_count; i++) {
            if (rc == MESH_OK)
                found(context, m->matches[i]);
            free(m->matches[i]);
        }
        for (uint32_t i = 0; i < m->read_count; i++) {
            free(m->reads[i]->last);
            free(m->reads[i]->newest);
            free(m->reads[i]);
        }
        free(m);
    }
    return rc;
}
