/* Compiles the tables of a typed C method into its plan: see native.h.
 *
 * A type gets frames only if reading its term gives back the value that was written. That excludes conversions, rests,
 * arrays that share a count, and clients, whose claims are left out. The recursion follows checked tables. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/term/fields/method.h"
#include "base/term/frame/native.h"
#include "base/term/frame/signature.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"

_Static_assert(offsetof(mesh_frame_, head) + FRAME_HEAD_BYTES == sizeof(mesh_frame_), "the arguments follow the head");

static const struct native_plan native_no_plan = {.arguments.flat_limit = UINT32_MAX, .result.flat_limit = UINT32_MAX};
static _Atomic(const struct native_plan *) native_newest_plan; /* only keeps the plans reachable, so it is relaxed */

struct native_compiler {
    mesh_buf *signature;
    mesh_buf *ops; /* an array of struct native_op */
    bool has_failed, has_lists, has_pointers;
};

/* The operations of one object, while they are added. */
struct native_sequence {
    size_t first;
    size_t last;  /* the index of the sequence's latest operation, if it has one */
    uint32_t end; /* the offset at which the latest value ends */
    uint32_t fixed_bytes;
    bool has_gaps;
    bool has_checks; /* the sequence has values other than numbers and bools */
};

static void native_add_value(struct native_compiler *c, struct native_sequence *s, const mesh_field *row, uint32_t at);

/* ---- The signature ---- */

static void native_add_text(struct native_compiler *c, const char *text)
{
    c->has_failed |=
        c->signature->len > FRAME_SIGNATURE_MAX_BYTES || mesh_buf_append(c->signature, text, strlen(text)) != MESH_OK;
}

static void native_add_name(struct native_compiler *c, const char *name)
{
    c->has_failed |= strchr(name, '\'') != NULL;
    native_add_text(c, "'");
    native_add_text(c, name);
    native_add_text(c, "'");
}

static void native_add_names(struct native_compiler *c, const mesh_field *row)
{
    const char *const *names = row->details;
    c->has_failed |= row->size < sizeof(uint32_t) && row->name_count > UINT32_C(1) << 8 * row->size;
    native_add_text(c, "e(");
    for (uint32_t i = 0; i < row->name_count; i++)
        if (names[i] != NULL)
            native_add_name(c, names[i]);
        else
            native_add_text(c, "-");
    native_add_text(c, ")");
}

/* ---- The operations ---- */

static size_t native_op_count(const struct native_compiler *c)
{
    return c->ops->len / sizeof(struct native_op);
}

static struct native_op *native_op_at(const struct native_compiler *c, size_t index)
{
    return (struct native_op *)(void *)c->ops->data + index;
}

static struct native_sequence native_begin(const struct native_compiler *c)
{
    return (struct native_sequence){.first = native_op_count(c)};
}

/* Adds an operation that sets `covered` bytes, or joins a copy to the one before it. */
static void native_add_op(struct native_compiler *c, struct native_sequence *s, struct native_op op, uint32_t covered)
{
    struct native_op *last = native_op_count(c) > s->first ? native_op_at(c, s->last) : NULL;
    s->has_gaps |= op.offset != s->end;
    s->end = op.offset + covered;
    s->fixed_bytes += op.kind <= NATIVE_BOOL ? op.size : (uint32_t)sizeof(uint32_t) + 1;
    s->has_checks |= op.kind > NATIVE_BOOL;
    if (op.kind == NATIVE_COPY && last != NULL && last->kind == NATIVE_COPY && last->offset + last->size == op.offset) {
        last->size += op.size;
        return;
    }
    op.span = 1;
    s->last = native_op_count(c);
    if (mesh_buf_append(c->ops, &op, sizeof op) != MESH_OK) {
        c->has_failed = true;
        s->first = SIZE_MAX;
    }
}

/* Ends the sequence of an object with this size, and returns whether the object is flat. */
static bool native_end(struct native_compiler *c, struct native_sequence *s, uint32_t size)
{
    const size_t count = native_op_count(c) - s->first;
    const struct native_op *only = !c->has_failed && count == 1 ? native_op_at(c, s->first) : NULL;
    const bool is_flat = size == 0 || (only != NULL && only->kind == NATIVE_COPY && only->size == size);
    native_add_op(c, s, (struct native_op){.kind = NATIVE_END, .offset = size}, 0);
    return is_flat;
}

/* Adds the array or list of a row. `at` is the offset of the struct that has it. */
static void native_add_array(struct native_compiler *c, struct native_sequence *s, const mesh_field *row, uint32_t at)
{
    const uint8_t kind = fields_is_list(row) ? NATIVE_LIST : row->count_size != 0 ? NATIVE_COUNTED : NATIVE_FIXED;
    const uint32_t covered = kind == NATIVE_LIST ? (uint32_t)sizeof(struct fields_list) : row->capacity * row->size;
    const struct native_sequence before = *s;
    char opening[16] = "[";
    if (kind == NATIVE_FIXED)
        (void)snprintf(opening, sizeof opening, "*%" PRIu32, row->capacity);
    native_add_text(c, opening);
    native_add_op(c, s,
                  (struct native_op){.kind = kind,
                                     .offset = at + row->offset,
                                     .size = row->size,
                                     .count_offset = at + row->count_offset,
                                     .row = row},
                  covered);
    struct native_sequence element = native_begin(c);
    native_add_value(c, &element, row, 0);
    const bool is_flat = native_end(c, &element, row->size);
    native_add_text(c, kind == NATIVE_FIXED ? "" : "]");
    if (c->has_failed)
        return;
    struct native_op *op = native_op_at(c, s->last);
    op->is_flat = is_flat;
    op->has_gaps = element.has_gaps;
    op->fixed_bytes = element.fixed_bytes;
    op->span = (uint16_t)(native_op_count(c) - s->last);
    s->has_gaps |= kind == NATIVE_COUNTED || (kind == NATIVE_FIXED && element.has_gaps);
    c->has_lists |= kind == NATIVE_LIST;
    if (kind == NATIVE_FIXED && is_flat) {
        c->ops->len = s->last * sizeof *op;
        *s = before;
        native_add_op(c, s, (struct native_op){.kind = NATIVE_COPY, .offset = at + row->offset, .size = covered},
                      covered);
    }
}

static bool native_shares_count(const mesh_field *fields, const mesh_field *array)
{
    for (const mesh_field *row = fields; row < array && array->count_size != 0; row++)
        if (row->count_size != 0 && row->count_offset == array->count_offset)
            return true;
    return false;
}

/* Adds the members of a struct. A renamed member gets its oldest name, as in the struct's term. */
static void native_add_struct(struct native_compiler *c, struct native_sequence *s, const mesh_field *fields,
                              uint32_t at)
{
    native_add_text(c, "{");
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_ && !c->has_failed; row++) {
        c->has_failed = row->kind == MESH_FIELD_CONVERT_ || row->kind == MESH_FIELD_REST_;
        if (!fields_is_member(row))
            continue;
        const mesh_field *oldest = row;
        while (oldest[1].kind == MESH_FIELD_RENAMED_)
            oldest++;
        c->has_failed = native_shares_count(fields, row);
        native_add_name(c, oldest->name);
        if (fields_is_array(row))
            native_add_array(c, s, row, at);
        else
            native_add_value(c, s, row, at + row->offset);
    }
    native_add_text(c, "}");
}

/* Adds one value of a row's type, which lies at the offset `at`. */
static void native_add_value(struct native_compiler *c, struct native_sequence *s, const mesh_field *row, uint32_t at)
{
    static const struct {
        uint8_t op;
        char letters[9]; /* the kind's letter in a signature; a number has one for each size */
    } kinds[MESH_FIELD_LIST_] = {
        [MESH_FIELD_INT_] = {NATIVE_COPY, "cs!i!!!l"},   [MESH_FIELD_UINT_] = {NATIVE_COPY, "CS!I!!!L"},
        [MESH_FIELD_FLOAT_] = {NATIVE_COPY, "!!!f!!!d"}, [MESH_FIELD_BOOL_] = {NATIVE_BOOL, "?"},
        [MESH_FIELD_ENUM_] = {NATIVE_ENUM, ""},          [MESH_FIELD_CHARS_] = {NATIVE_CHARS, "b"},
        [MESH_FIELD_TEXT_] = {NATIVE_TEXT, "b"},         [MESH_FIELD_BYTES_] = {NATIVE_BYTES, "b"},
        [MESH_FIELD_VIEW_] = {NATIVE_TERM, "t"}};
    if (row->kind == MESH_FIELD_STRUCT_) {
        (fields_is_bare(row->details) ? native_add_array : native_add_struct)(c, s, row->details, at);
        return;
    }
    const uint8_t op = kinds[row->kind].op;
    c->has_failed |= op == NATIVE_END;
    s->has_gaps |= op == NATIVE_CHARS;
    c->has_pointers |= op >= NATIVE_TEXT;
    native_add_text(c, (char[]){kinds[row->kind].letters[op == NATIVE_COPY ? (row->size - 1) % 8 : 0], '\0'});
    if (op == NATIVE_ENUM)
        native_add_names(c, row);
    native_add_op(c, s, (struct native_op){.kind = op, .offset = at, .size = row->size, .row = row}, row->size);
}

/* ---- Plans ---- */

/* Ends the sequence of the arguments or of the result, and returns its part, which native_finish completes later. */
static struct native_part native_end_part(struct native_compiler *c, struct native_sequence *s, uint32_t size)
{
    const bool is_flat = native_end(c, s, size), has_lists = c->has_lists, has_pointers = c->has_pointers;
    c->has_lists = c->has_pointers = false;
    return (struct native_part){.size = size,
                                .flat_limit = is_flat ? 0 : UINT32_MAX,
                                .fixed_bytes = s->fixed_bytes,
                                .is_short = !s->has_checks && s->fixed_bytes - 1 < NATIVE_SHORT_BYTES &&
                                            size <= NATIVE_SHORT_BYTES,
                                .has_gaps = s->has_gaps,
                                .has_lists = has_lists,
                                .has_pointers = has_pointers || has_lists};
}

/* Adds a method's arguments. The padding between two of them does not count as a gap, since the method gets each
 * argument separately. */
static struct native_part native_add_arguments(struct native_compiler *c, const mesh_typed_method_ *method)
{
    struct native_sequence s = native_begin(c);
    uint32_t end = 0;
    native_add_name(c, method->name);
    native_add_text(c, "(");
    for (const mesh_field *row = method->parameters; row->kind != MESH_FIELD_END_; row++) {
        s.end = row->offset - (uint32_t)sizeof(mesh_frame_);
        end = s.end + row->size;
        native_add_value(c, &s, row, s.end);
        s.has_gaps |= s.end != end;
    }
    native_add_text(c, ")");
    return native_end_part(c, &s, end);
}

/* Whether a receiver could take the method's term for a live client's call, which begins with a name and a map. */
static bool native_resembles_client(const mesh_typed_method_ *method)
{
    static const char *const names[] = {"event", "request", "join"};
    const uint8_t first = method->parameters->kind;
    return (first == MESH_FIELD_STRUCT_ || first == MESH_FIELD_VIEW_) &&
           bytes_text_is_among(method->name, names, sizeof names / sizeof *names);
}

static void native_finish(struct native_part *part, const struct native_op *ops, const struct frame_part *type)
{
    const uint64_t limit = (uint64_t)FRAME_HEAD_BYTES + part->size + type->base;
    part->ops = ops;
    part->base = type->base;
    part->ratio = type->ratio;
    part->flat_limit = native_is_flat(part) && limit <= MESH_TERM_MAX_ELEMENTS ? (uint32_t)limit : UINT32_MAX;
}

/* Gives each copy the kind for its size, which is known only once its neighbours have joined it. */
static void native_classify_copies(const struct native_compiler *c)
{
    for (size_t i = 0; i < native_op_count(c); i++) {
        struct native_op *op = native_op_at(c, i);
        if (op->kind == NATIVE_COPY && op->size >= sizeof(uint32_t) && op->size <= 2 * sizeof(uint64_t))
            op->kind = op->size >= sizeof(uint64_t) ? NATIVE_WORDS : NATIVE_HALVES;
    }
}

/* Returns a new plan, which is one allocation, or NULL. A result whose type is a bare term is always sent as a term,
 * and not as a frame. */
static struct native_plan *native_create(const mesh_typed_method_ *method)
{
    LOCAL_BUF(signature);
    LOCAL_BUF(ops);
    struct native_compiler c = {.signature = &signature, .ops = &ops};
    struct native_plan made = native_no_plan;
    const bool has_result = method->result.kind != MESH_FIELD_END_ && method->result.kind != MESH_FIELD_VIEW_;
    if (method_check(method, &(struct fields_fault){0}) != MESH_OK || native_resembles_client(method))
        return NULL;
    made.arguments = native_add_arguments(&c, method);
    struct native_sequence result = native_begin(&c);
    if (has_result) {
        native_add_value(&c, &result, &method->result, 0);
        made.result = native_end_part(&c, &result, method->result.size);
    }
    made.number = c.has_failed ? 0 : frame_intern(mesh_buf_bytes(&signature));
    struct native_plan *plan = made.number != 0 ? malloc(sizeof *plan + ops.len) : NULL;
    if (plan == NULL)
        return NULL;
    native_classify_copies(&c);
    const struct native_op *copied = memcpy(plan + 1, ops.data, ops.len);
    native_finish(&made.arguments, copied, &frame_type_at(made.number)->arguments);
    if (has_result)
        native_finish(&made.result, copied + result.first, &frame_type_at(made.number)->result);
    *plan = made;
    return plan;
}

const struct native_plan *native_compile(const mesh_typed_method_ *method)
{
    struct native_plan *plan = native_create(method);
    const void *earlier = NULL, *chosen = plan != NULL ? plan : &native_no_plan;
    if (!__atomic_compare_exchange_n(&method->slot->plan, &earlier, chosen, false, __ATOMIC_ACQ_REL,
                                     __ATOMIC_ACQUIRE)) {
        free(plan);
        return earlier;
    }
    if (plan == NULL)
        return chosen;
    plan->older = atomic_exchange_explicit(&native_newest_plan, plan, memory_order_relaxed);
    /* The store is relaxed: a sender also loads the plan, and that load makes the type visible to it. */
    if (native_is_flat(&plan->arguments))
        __atomic_store_n(&method->slot->head, frame_head(FRAME_TAG_MESSAGE, plan->number), __ATOMIC_RELAXED);
    return plan;
}
