/* Decides which accesses to a typed table would misread it: see tables.h.
 *
 * The store's records say which types have written a table in any process of the module. The records alone decide
 * whether the values can be read. For keys, the process's own first and last key decide, because the records may be
 * incomplete: rows may predate them, and a wrong build may have made the only record in a new process. Two keys are
 * enough, since a build with one type of key cannot put beside keys of another encoding. A process with an even
 * generation has no rows that predate the records.
 *
 * A write whose check would wait is admitted, and checked before its step is saved. The overlay then has that write,
 * so the two keys come from the store. */
#include <stdlib.h>

#include "actor/durable/gate.h"
#include "actor/durable/schemas/schemas.h"
#include "actor/durable/tables/overlay_cache.h"
#include "actor/durable/tables/tables.h"
#include "actor/durable/tables/tables_load.h"
#include "actor/runtime/actor_module.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/local_buf.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

static bool tables_is_text(mesh_bytes key)
{
    return key.len > 0 && utf8_count(key.data, key.len, &(size_t){0});
}

/* Whether a key is a number. A time counts as one, with or without its unit. */
static bool tables_is_number(mesh_term key)
{
    (void)mesh_match(key, "{~t, ~a}", &key, &(mesh_bytes){0});
    const mesh_reader r = mesh_reader_of(key);
    return mesh_match(key, "~i", &(int64_t){0}) == MESH_OK || mesh_read_type(&r) == MESH_TYPE_FLOAT;
}

/* Checks the type of a table's first or last key. It skips the empty key, which a log uses. With takes_text, a key of
 * valid UTF-8 counts as a string, even if it also encodes a term. Increments *numbers if the key is a number. Errors:
 * MESH_ENOROW; MESH_ENOMATCH, which sets `why`; those of a read. */
static int tables_check_end(struct coroutine *c, const struct schemas_check *a, bool takes_text, bool last,
                            unsigned *numbers, mesh_reason *why)
{
    struct overlay_table *t = a->subject;
    struct overlay *o = c->step->gate->overlay;
    struct tables_reader r = {.table = t, .keys.from = {"", 1}, .page_rows = 1, .reverse = last};
    char printed[48];
    LOCAL_BUF(key);
    if (t->is_unchecked && (t->is_cleared || c->step->checks_write))
        return t->is_cleared ? MESH_ENOROW : MESH_EBUSY;
    if (t->is_unchecked) {
        gate_wait(c->step->gate, user_end(c), c);
        user_begin(c->worker);
    }
    spin_lock(&o->lock);
    int rc = t->is_unchecked ? tables_read_saved(c, &r, &r.row) : tables_read_next(c, &r);
    if (rc == MESH_OK && r.row != NULL) {
        rc = mesh_key_to_term(overlay_key(r.row), &key);
        takes_text = takes_text && tables_is_text(overlay_key(r.row));
        *numbers += rc == MESH_OK && tables_is_number(mesh_buf_term(&key));
    }
    if (t->is_unchecked)
        free(r.row);
    else if (r.row != NULL)
        overlay_release(o, r.row);
    overlay_unlock(o);
    if (rc != MESH_OK || takes_text || a->types->has_encoding(mesh_buf_term(&key)))
        return rc;
    (void)mesh_inspect_text(mesh_buf_term(&key), printed, sizeof printed);
    return reason_set(why, MESH_ENOMATCH,
                      "table %s, key %s: the key is of another type or unit; read the rows with their old types, and "
                      "move them to a table with a new name",
                      t->name, printed);
}

/* Whether the saved keys must be looked at, although no record contradicts the key's type. */
static bool tables_must_check_ends(const struct schemas_check *a, bool may_lack_record)
{
    const uint32_t key = a->types->key->kind;
    /* Any bytes are a valid string, so only a key of plain text beside encoded terms reveals a mismatch. */
    if (key == MESH_SHAPE_STRING_)
        return may_lack_record && a->has_plain_key;
    /* A record may have been retired before this process's rows were migrated. */
    if (a->kind == MESH_CPP_ERASE_RANGE)
        return true;
    /* No record shows that a hand-written codec has changed. */
    return a->kind != MESH_CPP_DECODE && (may_lack_record || key == MESH_SHAPE_ANY_);
}

static int tables_check_keys(struct coroutine *c, const struct schemas_check *a, struct schemas_refusal *records,
                             mesh_reason *why)
{
    const struct overlay_table *t = a->subject;
    const bool predates = c->step->gate->overlay->generation % 2 == 1,
               is_string = a->types->key->kind == MESH_SHAPE_STRING_;
    if (records->is_mixed && !records->in_key)
        return MESH_OK;
    if (!records->doubts_key && !tables_must_check_ends(a, predates || !records->knows_key))
        return MESH_OK;
    const bool takes_text = is_string && records->knows_key && !records->doubts_key;
    unsigned numbers = 0;
    int rc = tables_check_end(c, a, takes_text, false, &numbers, why);
    /* A table may mix kinds of keys on purpose, so it is enough if the first or the last key fits. But two encodings of
     * numbers in one table are an accident. */
    if (rc == MESH_ENOMATCH || (rc == MESH_OK && numbers > 0)) {
        const int last = tables_check_end(c, a, takes_text, true, &numbers, why);
        const bool differ = last == (rc == MESH_OK ? MESH_ENOMATCH : MESH_OK);
        rc = !differ ? last : numbers == 2 && !is_string ? MESH_ENOMATCH : MESH_OK;
    }
    if (!records->in_key || records->knows_key || (rc != MESH_OK && rc != MESH_ENOROW))
        return rc == MESH_ENOROW ? MESH_OK : rc;
    /* All records contradict this type of key. It is accepted only if the step replaces all rows, or if it fits rows
     * that predate the records. */
    if (rc == MESH_ENOROW)
        return a->kind != MESH_CPP_PUT || t->is_cleared ? MESH_OK : MESH_ENOMATCH;
    return predates ? schemas_judge_table(c, a->name, a->types, SCHEMAS_ADD_KEY, records) : MESH_ENOMATCH;
}

static int tables_judge(struct coroutine *c, const struct schemas_check *a, mesh_reason *why)
{
    struct schemas_refusal records;
    int rc = schemas_judge_table(c, a->name, a->types, SCHEMAS_READ, &records);
    if (rc == MESH_OK || rc == MESH_ENOMATCH)
        rc = tables_check_keys(c, a, &records, why);
    if (rc == MESH_OK && a->kind == MESH_CPP_DECODE && records.in_value)
        rc = MESH_ENOMATCH;
    if (rc == MESH_OK && a->kind == MESH_CPP_PUT)
        rc = schemas_judge_table(c, a->name, a->types, records.in_key ? SCHEMAS_ADD_KEY : SCHEMAS_WRITE, &records);
    if (rc == MESH_ENOMATCH && (records.in_key || records.in_value))
        reason_write(why, "%s", records.text);
    if (rc == MESH_ENOMATCH)
        schemas_note_refusal(c, why->text);
    return rc;
}

static int tables_judge_late(struct coroutine *c, const struct schemas_check *a)
{
    mesh_reason why;
    const int rc = tables_judge(c, a, &why);
    if (rc == MESH_ENOMATCH)
        process_blame(&c->self, "save", rc, why.text);
    return rc;
}

bool tables_is_admitted(const struct gate *g, const char *table, const mesh_cpp_row_types *types,
                        enum mesh_cpp_access kind)
{
    for (const struct overlay_table *t = g->overlay != NULL ? g->overlay->used : NULL; t != NULL; t = t->next_used)
        if (t->types == types && strcmp(t->name, table) == 0)
            return (t->admitted & kind) != 0;
    return false;
}

int tables_admit(struct coroutine *c, const struct tables_access *access, mesh_reason *why)
{
    struct overlay_table *t = tables_use(c, access->table);
    if (t == NULL)
        return MESH_ELIMIT;
    if (t->types != access->types)
        t->admitted = 0;
    t->types = access->types;
    if ((t->admitted & access->kind) != 0)
        return MESH_OK;
    const mesh_shape *const row[] = {access->types->key, access->types->value};
    if (access->kind == MESH_CPP_PUT &&
        module_check_row(actor_module(c->self.actor), access->types, TYPE_GRAPH_ROW, row, "mesh::table") != MESH_OK)
        return MESH_EINVAL;
    const bool is_plain = tables_is_text(access->key) && *(const uint8_t *)access->key.data >= ' ';
    const struct schemas_check check = {tables_judge_late, t,        access->table, access->types,
                                        access->kind,      is_plain, NULL};
    c->step->checks_write = access->kind >= MESH_CPP_PUT;
    int rc = tables_judge(c, &check, why);
    c->step->checks_write = false;
    t->is_unchecked = t->is_unchecked || rc == MESH_EBUSY;
    rc = rc == MESH_EBUSY ? schemas_postpone(c->step, &check) : rc;
    if (rc == MESH_OK)
        t->admitted |= (uint8_t)access->kind;
    return rc;
}

void tables_forget_types(struct gate *g)
{
    spin_lock(&g->overlay->lock);
    for (struct tree_node *node = tree_first(&g->overlay->tables); node != NULL; node = tree_next(node))
        container_of(node, struct overlay_table, by_name)->types = NULL;
    spin_unlock(&g->overlay->lock);
}
