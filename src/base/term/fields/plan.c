/* Compiles field tables into plans, and finds them again by the table's address. Any thread may run this.
 *
 * An address alone identifies only a table in memory that never changes: the constants of the executable and of its
 * accepted plugins. Any other table may be on the stack or the heap, or in a library that the program unloads. Its plan
 * therefore has a copy of the rows, which each lookup compares with the table.
 *
 * Plans are cut from two static pools, so that changing tables cannot take the space of the permanent ones. A slot is
 * set once. Two threads may compile the same table, and the loser's plan then only wastes its space. */
#include "base/term/fields/plan.h"

#include <stdatomic.h>
#include <string.h>

#include "base/term/head.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/literals.h"

enum {
    FIELDS_SLOT_BITS = 13,
    FIELDS_MAX_PROBES = 16,
    FIELDS_MAX_VERSIONS = 4, /* the most plans for different tables at one address */
    FIELDS_POOL_BYTES = 2 << 20,
    FIELDS_IMAGE_BYTES = 1024, /* the largest struct that gets images */
};

/* A row as it was compiled, with the data that it points to. An enum's names are read at each use instead. */
struct fields_row_copy {
    mesh_field row;
    const char *name;
    uint8_t preset[sizeof(uint64_t)]; /* the first bytes of a MESH_DEFAULT's value */
    const struct fields_plan *nested;
};

/* A slot's release store publishes its plan to the acquire loads of the lookups. */
static _Atomic(const struct fields_plan *) fields_slots[1 << FIELDS_SLOT_BITS];

/* The two pools of memory for plans, indexed by whether the table is permanent. `used` only divides the space, so
 * relaxed accesses suffice. */
static struct fields_pool {
    _Atomic size_t used;
    _Alignas(max_align_t) uint8_t bytes[FIELDS_POOL_BYTES];
} fields_pools[2];

/* ---- Compiling ---- */

/* The sizes of a plan's parts. */
struct fields_extent {
    size_t rows, steps, text, image;
    bool is_permanent;
};

/* Returns the name under which a member is written, which is its oldest. */
static mesh_bytes fields_key_of(const mesh_field *row)
{
    while (row[1].kind == MESH_FIELD_RENAMED_)
        row++;
    return mesh_str(row->name);
}

static bool fields_is_permanent_row(const mesh_field *row, const struct fields_plan *nested)
{
    return literals_are_permanent(row) && (row->name == NULL || literals_are_permanent(row->name)) &&
           (row->kind != MESH_FIELD_DEFAULT_ || literals_are_permanent(row->details)) &&
           (nested == NULL || nested->copies == NULL);
}

/* Measures the plan of a valid table, and compiles its nested tables. Returns false if it can have no plan. */
static bool fields_measure_plan(const mesh_field *fields, struct fields_extent *e)
{
    const size_t size = fields_size(fields);
    *e = (struct fields_extent){.rows = 1, .image = size <= FIELDS_IMAGE_BYTES ? size : 0, .is_permanent = true};
    const mesh_field *row = fields;
    for (; row->kind != MESH_FIELD_END_; row++, e->rows++) {
        const struct fields_plan *nested = row->kind == MESH_FIELD_STRUCT_ ? fields_plan_of(row->details) : NULL;
        if (row->kind == MESH_FIELD_STRUCT_ && nested == NULL)
            return false;
        e->is_permanent = e->is_permanent && fields_is_permanent_row(row, nested);
        if (row->kind == MESH_FIELD_DEFAULT_ && row->size > sizeof(uint64_t))
            e->image = 0; /* no images, since a row's copy holds only the first bytes of this default */
        if (nested != NULL && nested->blank == NULL && !fields_is_list(row))
            e->image = 0;
        if (!fields_is_member(row))
            continue;
        const mesh_bytes key = fields_key_of(row);
        if (key.len == 0 || key.len > UINT8_MAX || !head_is_atom_name(key))
            return false;
        e->steps++;
        e->text += 2 + key.len + CHUNK_BYTES;
    }
    e->is_permanent = e->is_permanent && fields_is_permanent_row(row, NULL);
    for (row = fields; row->kind != MESH_FIELD_END_ && !e->is_permanent; row++)
        e->text += mesh_str(row->name).len + 1;
    e->image = (fields_pointers(fields) & FIELDS_OWNED) == 0 ? e->image : 0;
    return true;
}

/* Returns zeroed memory, or NULL if the pool is used up. */
static void *fields_cut(struct fields_pool *pool, size_t size)
{
    size_t used = atomic_load_explicit(&pool->used, memory_order_relaxed);
    size = (size + _Alignof(max_align_t) - 1) & ~(_Alignof(max_align_t) - 1);
    while (size <= sizeof pool->bytes - used)
        if (atomic_compare_exchange_weak_explicit(&pool->used, &used, used + size, memory_order_relaxed,
                                                  memory_order_relaxed))
            return pool->bytes + used;
    return NULL;
}

void *fields_plan_allocate(size_t size)
{
    return fields_cut(&fields_pools[true], size);
}

static bool fields_has_permanent_names(const mesh_field *row)
{
    const char *const *names = row->details;
    for (uint32_t i = 0; row->kind == MESH_FIELD_ENUM_ && i < row->name_count; i++)
        if (!literals_are_permanent(&names[i]) || (names[i] != NULL && !literals_are_permanent(names[i])))
            return false;
    return true;
}

static size_t fields_count_named(const mesh_field *fields, mesh_bytes name)
{
    size_t count = 0;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++)
        count += fields_is_named(row, name);
    return count;
}

/* Adds the step of a member, and writes its key to *text, which it advances. */
static void fields_add_step(struct fields_plan *plan, const mesh_field *row, uint8_t **text)
{
    const mesh_bytes name = fields_key_of(row);
    const size_t uses = fields_count_named(plan->table, name);
    struct fields_step *s = &plan->steps[plan->count++];
    size_t characters = 0;
    *s = (struct fields_step){.key = *text, .key_len = 2 + (uint32_t)name.len, .offset = row->offset, .row = row};
    s->element = (uint8_t)fields_op_of(row);
    s->op = fields_is_array(row) ? FIELDS_OP_ARRAY : s->element;
    s->index = (uint8_t)(row - plan->table);
    s->nested = row->kind == MESH_FIELD_STRUCT_ ? fields_plan_of(row->details) : NULL;
    (*text)[0] = TAG_SMALL_ATOM_UTF8;
    (*text)[1] = (uint8_t)name.len;
    *text = bytes_put(*text + 2, name.data, name.len) + CHUNK_BYTES;
    s->is_readable = uses == 1 && utf8_count(name.data, name.len, &characters) && characters == name.len;
    const size_t len = name.len < 6 ? 2 + name.len : 8;
    s->tail = load_le_part(s->key + s->key_len - len, len) << (64 - 8 * len);
    s->tail_mask = s->is_readable ? UINT64_MAX << (64 - 8 * len) : 0;
    s->tail |= !s->is_readable;
    for (const struct fields_step *earlier = plan->steps; earlier < s; earlier++)
        plan->is_sound &= !bytes_equal((mesh_bytes){earlier->key, earlier->key_len}, (mesh_bytes){s->key, s->key_len});
    plan->is_sound &= row->kind != MESH_FIELD_TERM_ && row->kind != MESH_FIELD_VIEW_;
    plan->is_sound &= s->nested == NULL || s->nested->is_sound;
    plan->is_constant &= fields_has_permanent_names(row) && (s->nested == NULL || s->nested->is_constant);
    plan->converts |= s->nested != NULL && s->nested->converts;
}

static void fields_add_steps(struct fields_plan *plan, uint8_t **text)
{
    for (const mesh_field *row = plan->table; row->kind != MESH_FIELD_END_; row++) {
        if (fields_is_member(row))
            fields_add_step(plan, row, text);
        plan->rest = row->kind == MESH_FIELD_REST_ ? row : plan->rest;
        plan->converts |= row->kind == MESH_FIELD_CONVERT_;
    }
    plan->is_sound &= plan->rest == NULL;
    plan->names_module = fields_count_named(plan->table, mesh_str("__struct__")) > 0;
    /* The final step gets the length of the shortest key, which is three bytes. */
    plan->steps[plan->count] = (struct fields_step){.tail = 1, .key_len = 3, .op = FIELDS_OP_END};
    uint32_t room = CHUNK_BYTES;
    for (struct fields_step *s = plan->steps + plan->count; s-- > plan->steps;) {
        s->room = room;
        room += s->key_len + (s->op <= FIELDS_OP_BOOL ? FIELDS_BOUNDED_BYTES : 0);
    }
    plan->room = 1 + sizeof(uint32_t) + room;
}

static size_t fields_preset_size(const mesh_field *row)
{
    return row->kind == MESH_FIELD_DEFAULT_ && row->size <= sizeof(uint64_t) ? row->size : 0;
}

static void fields_copy_rows(const mesh_field *row, struct fields_row_copy *copy, uint8_t **text)
{
    for (; row->kind != MESH_FIELD_END_; row++, copy++) {
        const mesh_bytes name = mesh_str(row->name);
        *copy = (struct fields_row_copy){.row = *row, .name = (const char *)*text};
        copy->nested = row->kind == MESH_FIELD_STRUCT_ ? fields_plan_of(row->details) : NULL;
        bytes_put(copy->preset, row->details, fields_preset_size(row));
        *text = bytes_put(*text, name.data, name.len) + 1;
    }
    copy->row = *row;
}

/* Makes the plan's two images with the general code, so that they follow its rules. `blank` is zeroed memory for two
 * structs. */
static void fields_make_images(struct fields_plan *plan, uint8_t *blank)
{
    uint8_t *unlisted = memset(blank + plan->size, UINT8_MAX, plan->size);
    fields_clear(plan->table, unlisted, false);
    (void)fields_set_each_default(plan->table, blank); /* cannot fail, as the struct owns no memory */
    plan->blank = blank;
    plan->unlisted = unlisted;
}

static OFF_PATH bool fields_is_valid(const mesh_field *fields)
{
    struct fields_fault fault;
    return fields_check(fields, fields_size(fields), false, &fault) == MESH_OK;
}

static const struct fields_plan *fields_compile(const mesh_field *fields)
{
    struct fields_extent e;
    if (!fields_is_valid(fields) || !fields_measure_plan(fields, &e))
        return NULL;
    const size_t copies_at = sizeof(struct fields_plan) + (e.steps + 1) * sizeof(struct fields_step);
    const size_t text_at = copies_at + (e.is_permanent ? 0 : e.rows * sizeof(struct fields_row_copy));
    const size_t images_at = (text_at + e.text + _Alignof(max_align_t) - 1) & ~(_Alignof(max_align_t) - 1);
    struct fields_plan *plan = fields_cut(&fields_pools[e.is_permanent], images_at + 2 * e.image);
    if (plan == NULL)
        return NULL;
    uint8_t *text = (uint8_t *)plan + text_at;
    *plan = (struct fields_plan){.table = fields,
                                 .size = (uint32_t)fields_size(fields),
                                 .pointers = (uint8_t)fields_pointers(fields),
                                 .is_bare = fields_is_bare(fields),
                                 .is_sound = true,
                                 .is_constant = e.is_permanent};
    fields_add_steps(plan, &text);
    if (!e.is_permanent) {
        struct fields_row_copy *copies = (void *)((uint8_t *)plan + copies_at);
        fields_copy_rows(fields, copies, &text);
        plan->copies = copies;
    }
    if (e.image > 0)
        fields_make_images(plan, (uint8_t *)plan + images_at);
    return plan;
}

/* ---- Finding ---- */

/* Whether two rows agree in all fields that a plan and fields_check depend on. They are compared one by one, because a
 * table on the stack may have any bytes in its padding. */
static bool fields_is_same_row(const mesh_field *a, const mesh_field *b)
{
    return a->kind == b->kind && a->name == b->name && a->count_size == b->count_size &&
           a->count_kind == b->count_kind && a->details == b->details && a->convert == b->convert &&
           a->owner_size == b->owner_size && a->offset == b->offset && a->size == b->size &&
           a->capacity == b->capacity && a->count_offset == b->count_offset && a->name_count == b->name_count;
}

/* Whether the table at the plan's address is the one that was compiled. It follows only pointers that the table has. */
static bool fields_is_current(const struct fields_plan *plan)
{
    const struct fields_row_copy *copy = plan->copies;
    for (const mesh_field *row = plan->table; copy != NULL; row++, copy++) {
        if (!fields_is_same_row(row, &copy->row))
            return false;
        if (row->kind == MESH_FIELD_END_)
            return true;
        if ((row->name != NULL && strcmp(row->name, copy->name) != 0) ||
            !bytes_equal_few(row->details, copy->preset, fields_preset_size(row)) ||
            (copy->nested != NULL && !fields_is_current(copy->nested)))
            return false;
    }
    return true;
}

static OFF_PATH const struct fields_plan *fields_search_plan(const mesh_field *fields, size_t first)
{
    const struct fields_plan *made = NULL;
    for (size_t i = 0, versions = 0; i < FIELDS_MAX_PROBES && versions < FIELDS_MAX_VERSIONS; i++) {
        _Atomic(const struct fields_plan *) *slot = &fields_slots[(first + i) % (1 << FIELDS_SLOT_BITS)];
        const struct fields_plan *plan = atomic_load_explicit(slot, memory_order_acquire);
        if (plan == NULL && made == NULL && (made = fields_compile(fields)) == NULL)
            return NULL;
        if (plan == NULL &&
            atomic_compare_exchange_strong_explicit(slot, &plan, made, memory_order_acq_rel, memory_order_acquire))
            return made;
        if (plan->table == fields && fields_is_current(plan))
            return plan;
        versions += plan->table == fields;
    }
    return NULL;
}

const struct fields_plan *fields_plan_of(const mesh_field *fields)
{
    const size_t first = (uintptr_t)fields * UINT64_C(0x9e3779b97f4a7c15) >> (64 - FIELDS_SLOT_BITS);
    const struct fields_plan *plan = atomic_load_explicit(&fields_slots[first], memory_order_acquire);
    return plan != NULL && plan->table == fields && plan->copies == NULL ? plan : fields_search_plan(fields, first);
}

bool fields_is_sound(const mesh_field *row, size_t len)
{
    return row->kind == MESH_FIELD_STRUCT_ ? fields_plan_is_sound(fields_plan_of(row->details), len)
                                           : row->kind != MESH_FIELD_VIEW_ && row->kind != MESH_FIELD_TERM_;
}
