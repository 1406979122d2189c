/* The reading half of an import: it checks the records, and gathers them into batches. See import.h. */
#include "node/dump/import.h"
#include "node/storage/elsewhere.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "actor/durable/schemas/schema_rows.h"
#include "base/placement/phash2.h"
#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/random.h"
#include "base/util/reason.h"
#include "store/engine.h"

uint32_t import_batch_rows = 32768;

/* ---- Rows ---- */

int import_rows_add(struct import_rows *rows, const struct store_row *row)
{
    if (rows->count == rows->capacity && !ARRAY_GROW(rows->at, rows->capacity, 2))
        return MESH_ENOMEM;
    uint8_t *to = malloc(row->name.len + row->value.len + 1);
    if (to == NULL)
        return MESH_ENOMEM;
    struct store_row *copy = &rows->at[rows->count++];
    *copy = (struct store_row){.part = row->part, .name = bytes_pack(&to, row->name), .due_ms = row->due_ms};
    if (row->value.data != NULL)
        copy->value = bytes_pack(&to, row->value);
    rows->bytes += row->name.len + row->value.len;
    return MESH_OK;
}

void import_rows_truncate(struct import_rows *rows, uint32_t count)
{
    while (rows->count > count) {
        const struct store_row *row = &rows->at[--rows->count];
        rows->bytes -= row->name.len + row->value.len;
        free((void *)(uintptr_t)row->name.data);
    }
}

void import_rows_fini(struct import_rows *rows)
{
    import_rows_truncate(rows, 0);
    free(rows->at);
    *rows = (struct import_rows){0};
}

/* Continues a keyed hash. */
static uint64_t import_hash(const struct import *im, uint64_t hash, mesh_bytes bytes)
{
    return siphash13((struct siphash_key){im->key.k0, im->key.k1 ^ hash}, bytes.data, bytes.len);
}

void import_summarize(const struct import *im, const struct store_row *row, struct import_summary *summary)
{
    if (import_is_sent(row)) {
        summary->sent = row->value.len > POSTS_NUMBER_BYTES
                            ? posts_number_of((mesh_bytes){row->value.data, POSTS_NUMBER_BYTES})
                            : 0;
    } else if (row->value.data != NULL) {
        const uint64_t hash = import_hash(im, import_hash(im, row->part, row->name), row->value);
        summary->digest += import_hash(im, hash, (mesh_bytes){&row->due_ms, sizeof row->due_ms});
    }
}

/* ---- The batch ---- */

/* Frees the first processes of the batch. */
static void import_drop(struct import *im, uint32_t count)
{
    for (struct import_process *p = im->batch; p < im->batch + count; p++) {
        import_rows_fini(&p->rows);
        import_rows_fini(&p->last);
        free((void *)(uintptr_t)p->save.of.capability.data);
    }
    im->count -= count;
    memmove(im->batch, im->batch + count, im->count * sizeof *im->batch);
    im->rows = im->bytes = 0;
}

static int import_flush(struct import *im, uint32_t count)
{
    const int rc = import_save_complete(im, im->batch, count);
    import_drop(im, count);
    return rc;
}

static int import_refuse(struct import *im, uint64_t line)
{
    im->result->line = line;
    return MESH_EBADTERM;
}

/* Call it when the batch's last process is complete. Writes the batch if it is full, or if `all` is set. */
static int import_end_process(struct import *im, bool all)
{
    const struct import_process *p = im->count > 0 ? &im->batch[im->count - 1] : NULL;
    if (p == NULL)
        return MESH_OK;
    if (p->post > p->given.sent) { /* the process's next post would replace this one */
        reason_fail(im->why, "the process has a post %" PRIu64 ", but no \"sent\" record with at least that number",
                    p->post);
        return import_refuse(im, p->post_line);
    }
    const bool is_full = im->count == IMPORT_BATCH_PROCESSES || import_is_full(im->rows, im->bytes);
    return all || is_full || p->in_steps ? import_flush(im, im->count) : MESH_OK;
}

static int import_begin_process(struct import *im, const struct records_row *r, uint64_t line)
{
    const int rc = import_end_process(im, false);
    if (rc != MESH_OK)
        return rc;
    assert(im->count < IMPORT_BATCH_PROCESSES);
    const size_t len = r->of.capability.len + r->of.module.len + r->of.id.len;
    uint8_t *to = must_calloc(len, 1);
    struct import_process *p = &im->batch[im->count++];
    *p = (struct import_process){.line = line, .version = r->version};
    p->save.of = store_pack_id(&to, r->of);
    p->save.shard = (uint16_t)(phash2_binary(r->of.id) % STORE_SHARDS);
    im->bytes += len;
    im->result->processes++;
    return MESH_OK;
}

/* Checks that the store can take a row of a table or a tag. A dry run skips this: it does not add the schema for tables
 * to an older database, so it cannot tell whether the import could. */
static int import_check_store(struct import *im, const struct store_row *row)
{
    const char *lack = !im->options->dry_run && import_has_generation(row) ? store_lacks_tables(im->store) : NULL;
    return lack != NULL ? reason_set(im->why, MESH_ESYSTEM, "the store cannot take tables or tags: %s", lack) : MESH_OK;
}

static int import_add_row(struct import *im, const struct records_row *r, uint64_t line)
{
    struct import_process *p = &im->batch[im->count - 1];
    const struct store_row *row = &r->row;
    struct posts_view v = {0};
    const bool is_post = row->part == STORE_POST && !r->is_raw && posts_read(row, &v) == MESH_OK;
    const uint64_t post = is_post ? posts_number_of(row->name) : 0;
    if (post > p->post && v.tag == 0 && v.stream == 0) { /* a reserved post or a saved cast needs no "sent" record */
        p->post = post;
        p->post_line = line;
    }
    import_summarize(im, row, &p->given);
    import_choose_generation(im, p, row);
    im->rows++;
    im->bytes += row->name.len + row->value.len;
    const bool is_held_tag = row->part == STORE_TAG && p->tag_count < IMPORT_TAGS_HELD;
    const bool is_last = store_is_state(row) || import_is_sent(row) || is_held_tag;
    p->tag_count += is_held_tag;
    int rc = import_rows_add(is_last ? &p->last : &p->rows, row);
    if (rc != MESH_OK || !import_is_full(p->rows.count, p->rows.bytes))
        return rc;
    rc = import_flush(im, im->count - 1);
    return rc == MESH_OK ? import_save_step(im, &im->batch[0]) : rc;
}

/* Adds a row, and the process's anchor row if the row needs one. A raw record implies no anchor, because an earlier
 * release exports the rows of forgotten processes in that form. */
static int import_add_with_anchor(struct import *im, const struct records_row *r, uint64_t line)
{
    struct import_process *p = &im->batch[im->count - 1];
    const bool is_anchor = rows_is_anchor(&r->row);
    int rc = MESH_OK;
    im->result->records++;
    if (!p->has_anchor && (is_anchor || (rows_needs_anchor(&r->row) && !r->is_raw))) {
        p->has_anchor = true;
        rc = import_add_row(im, &(struct records_row){.row = rows_anchor}, line);
    }
    return rc == MESH_OK && !is_anchor ? import_add_row(im, r, line) : rc;
}

/* ---- Records ---- */

static int import_check_order(struct import *im, const struct records_row *r, uint64_t line)
{
    const bool is_state = store_is_state(&r->row);
    const uint64_t process =
        import_hash(im, import_hash(im, import_hash(im, 0, r->of.capability), r->of.module), r->of.id);
    mesh_reason text;
    bool is_new;
    const int rc = fingerprints_add(&im->seen, import_hash(im, process + r->row.part, r->row.name), &is_new, im->why);
    if (rc != MESH_OK)
        return rc;
    if (!is_new)
        reason_fail(im->why,
                    is_state ? "duplicate: %s is on an earlier line too" : "duplicate: %s has this record twice",
                    records_describe(&r->of, &text));
    else if (!is_state && (im->count == 0 || !store_id_matches(&r->of, &im->batch[im->count - 1].save.of)))
        reason_fail(im->why, "the records of %s must be together, and begin with its \"state\" or \"stateless\" record",
                    records_describe(&r->of, &text));
    else
        return MESH_OK;
    return import_refuse(im, line);
}

static int import_add_record(struct import *im, mesh_term record, uint64_t line)
{
    const struct store_id selection = dump_selection(im->options);
    struct records_row r;
    int rc = records_decode(record, &im->space, &r, im->why);
    if (rc != MESH_OK)
        return rc == MESH_EBADTERM ? import_refuse(im, line) : rc;
    if (!store_id_matches(&r.of, &selection))
        return MESH_OK;
    const struct store_id types = schema_rows_id(NULL);
    if (bytes_equal_text(r.of.capability, DUMP_TYPES) && bytes_equal(r.of.module, types.module))
        r.of.capability = types.capability;
    rc = import_check_order(im, &r, line);
    if (rc == MESH_OK && store_is_state(&r.row))
        rc = import_begin_process(im, &r, line);
    rc = rc == MESH_OK ? import_check_store(im, &r.row) : rc;
    return rc == MESH_OK ? import_add_with_anchor(im, &r, line) : rc;
}

/* Reads and imports all records. After an error of the source, the current batch is not written, because its last
 * process may lack records. */
static int import_read(struct import *im, mesh_record_source source, void *context)
{
    for (;;) {
        mesh_term record = {0};
        uint64_t line = 0;
        int rc = source(context, &record, &line);
        if (rc == MESH_OK && record.len == 0)
            return import_end_process(im, true);
        rc = rc == MESH_OK ? import_add_record(im, record, line) : rc;
        if (rc != MESH_OK)
            return rc;
    }
}

int import_run(struct store *store, const mesh_transfer_options *options, mesh_record_source source, void *context,
               mesh_transfer_result *result, mesh_reason *why)
{
    struct import im = {.store = store, .options = options, .result = result, .why = why};
    if (random_bytes(&im.key, sizeof im.key) != MESH_OK)
        return reason_set(why, MESH_ESYSTEM, "the system has no random numbers");
    im.batch = must_calloc(IMPORT_BATCH_PROCESSES, sizeof *im.batch);
    records_space_init(&im.space);
    int rc = serving_init(&im.serving, options->assume_stopped ? NULL : store);
    rc = rc == MESH_OK ? import_read(&im, source, context) : rc;
    if (rc == MESH_OK && !options->dry_run && elsewhere_clear(store) != MESH_OK)
        rc = MESH_ESYSTEM;
    import_drop(&im, im.count);
    free(im.batch);
    serving_fini(&im.serving);
    fingerprints_fini(&im.seen);
    records_space_fini(&im.space);
    return rc;
}
