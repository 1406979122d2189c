/* Reads a map into a struct, by its field table. The term may come from any peer or store.
 *
 * The first pass over a map reads the members. A second pass runs only if the map has unknown fields to keep, or fields
 * to convert, so that a conversion sees all members.
 *
 * This is the general reader. Where it has a plan, it leaves the usual pairs and elements to plan_read.c. */
#include "base/term/fields/read.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <mesh/clients.h>

#include "base/containers/arena.h"
#include "base/term/elixir_values.h"
#include "base/term/fields/plan_read.h"
#include "base/term/local_buf.h"
#include "base/term/text/outline.h"
#include "base/util/bytes.h"
#include "base/util/load.h"
#include "base/util/minmax.h"

enum { FIELDS_SHOWN_BYTES = 80, FIELDS_TYPED_SHOWN_BYTES = 64 }; /* the most text of a term that an error quotes */

void (*fields_on_unknown)(mesh_reader key);

/* The runtime's callbacks. Relaxed accesses suffice: it points to a constant, and is set before any handler runs. */
static _Atomic(const struct fields_host *) fields_host;

void fields_set_host(const struct fields_host *host)
{
    atomic_store_explicit(&fields_host, host, memory_order_relaxed);
}

bool fields_warn(const char *problem)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    return host != NULL && host->warn(problem);
}

struct arena **fields_host_memory(const void *owner)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    return host != NULL ? host->memory(owner) : NULL;
}

struct pieces_place fields_host_place(const void *owner)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    return host != NULL && host->place != NULL ? host->place(owner) : (struct pieces_place){.owner = owner};
}

bool fields_host_is_temporary(const void *address)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    return address != NULL && host != NULL && host->is_temporary != NULL &&
           (host->is_temporary(address) || host->is_in_row(address));
}

bool fields_host_salvages(void)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    return host != NULL && host->salvages != NULL && host->salvages();
}

static bool fields_host_may_quote(const void *at)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    return host == NULL || host->may_quote == NULL || host->may_quote(at);
}

static bool fields_is_saved(const struct fields_input *in, const void *at)
{
    const struct fields_host *host = atomic_load_explicit(&fields_host, memory_order_relaxed);
    if (in->source != FIELDS_MESSAGE)
        return !fields_is_typed(in);
    return host != NULL && host->is_in_row != NULL && host->is_in_row(at);
}

/* Returns the reader's next term for an error text: printed into `shown`, or only its type if the text is for the log.
 */
static const char *fields_show(const struct fields_input *in, mesh_reader r, char *shown, size_t size)
{
    mesh_term term;
    if (!in->quotes_copies && !fields_host_may_quote(r.at))
        return outline_type(r);
    return mesh_read_element(&r, &term) == MESH_OK ? mesh_inspect_text(term, shown, size) : "a malformed term";
}

/* Fails with the error message `text`, followed by the reader's next term in printed form. */
__attribute__((noinline, cold)) static int fields_refuse(const struct fields_input *in, struct fields_fault *fault,
                                                         const char *text, mesh_reader r)
{
    char shown[FIELDS_SHOWN_BYTES];
    return fields_fail(fault, MESH_ENOMATCH, "%s %s", text, fields_show(in, r, shown, sizeof shown));
}

/* Like fields_refuse, for a map's key. A key that is an atom is a name, and so is always shown. */
__attribute__((noinline, cold)) static int fields_refuse_key(const struct fields_input *in, struct fields_fault *fault,
                                                             const char *text, mesh_reader r)
{
    char shown[FIELDS_SHOWN_BYTES];
    mesh_term key;
    if (mesh_read_type(&r) != MESH_TYPE_ATOM || mesh_read_term(&r, &key) != MESH_OK)
        return fields_refuse(in, fault, text, r);
    return fields_fail(fault, MESH_ENOMATCH, "%s %s", text, mesh_inspect_text(key, shown, sizeof shown));
}

/* Fails with "expected X, got TERM", where X is `name` in a typed method's message, and `description` elsewhere. */
__attribute__((noinline, cold)) static int fields_expect(const struct fields_input *in, struct fields_fault *fault,
                                                         const char *description, const char *name, mesh_reader r)
{
    char shown[FIELDS_SHOWN_BYTES];
    return fields_fail(fault, MESH_ENOMATCH, "expected %s, got %s", fields_is_typed(in) ? name : description,
                       fields_show(in, r, shown, fields_is_typed(in) ? FIELDS_TYPED_SHOWN_BYTES : sizeof shown));
}

__attribute__((noinline, cold)) static int fields_refuse_number(const struct fields_input *in, const mesh_field *row,
                                                                struct fields_fault *fault, mesh_reader r)
{
    char shown[FIELDS_TYPED_SHOWN_BYTES];
    if (!fields_is_typed(in))
        return fields_refuse(in, fault, "out of range:", r);
    return fields_fail(fault, MESH_ENOMATCH, "%s is out of range%s", fields_show(in, r, shown, sizeof shown),
                       row->kind == MESH_FIELD_FLOAT_ ? " or would be rounded" : "");
}

static int fields_no_memory(struct fields_fault *fault)
{
    return fields_fail(fault, MESH_ENOMEM, "%s", mesh_strerror(MESH_ENOMEM));
}

/* Counts size bytes against the limit on what one read may allocate. The limit is needed because a small term, such as
 * a list of empty maps, can expand to many large structs. */
static int fields_charge(struct fields_input *in, uint64_t size, struct fields_fault *fault)
{
    if (size > MESH_BUF_MAX_BYTES - in->allocated)
        return fields_fail(fault, MESH_ENOMATCH, "its strings and lists would take over 1 GiB");
    in->allocated += size;
    return MESH_OK;
}

/* Copies the bytes of *view into the read's arena, with a NUL after them, and makes *view point to the copy. */
static int fields_copy(struct fields_input *in, mesh_bytes *view, struct fields_fault *fault)
{
    if (fields_charge(in, view->len + 1, fault) != MESH_OK)
        return MESH_ENOMATCH;
    char *copy = arena_allocate(in->memory, view->len + 1);
    if (copy == NULL)
        return fields_no_memory(fault);
    bytes_to_text(copy, *view);
    view->data = copy;
    return MESH_OK;
}

/* Sets a member to a term: with mesh_term_keep if `owned` is true, and otherwise as a copy in in->memory. */
static int fields_set_term(struct fields_input *in, bool owned, mesh_term term, mesh_term *at,
                           struct fields_fault *fault)
{
    mesh_bytes bytes = {term.data, term.len};
    if (owned)
        return mesh_term_keep(term, at) == MESH_OK ? MESH_OK : fields_no_memory(fault);
    const int error = fields_copy(in, &bytes, fault);
    if (error == MESH_OK)
        *at = (mesh_term){.data = bytes.data, .len = bytes.len};
    return error;
}

/* ---- Scalars ---- */

static int fields_read_integer(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                               struct fields_fault *fault)
{
    const mesh_reader start = *r;
    const bool is_signed = row->kind == MESH_FIELD_INT_;
    uint64_t value = 0;
    const int error = is_signed ? mesh_read_int(r, (int64_t *)&value) : mesh_read_uint(r, &value);
    if (error != MESH_OK && mesh_read_type(r) != MESH_TYPE_INT)
        return fields_expect(in, fault, "an integer", "integer", start);
    if (error != MESH_OK || fields_load(&value, row->size, is_signed) != value)
        return fields_refuse_number(in, row, fault, start);
    fields_store(at, row->size, value);
    return MESH_OK;
}

/* Reads an integer of any size as a double, since JSON writes 1e20 with 21 digits. The result may be infinite. */
static bool fields_read_rounded(mesh_reader *r, double *value, bool *rounded)
{
    uint8_t scratch[4];
    mesh_bytes magnitude;
    bool negative;
    if (mesh_read_bigint(r, &negative, &magnitude, scratch) != MESH_OK)
        return false;
    const uint8_t *bytes = magnitude.data;
    const size_t dropped = magnitude.len > 8 ? magnitude.len - 8 : 0;
    uint64_t top = 0;
    for (size_t i = magnitude.len; i > dropped; i--)
        top = top << 8 | bytes[i - 1];
    for (size_t i = 0; i < dropped; i++)
        top |= bytes[i] != 0; /* a sticky bit for the dropped bytes, so that a near tie rounds correctly */
    *value = dropped > DBL_MAX_EXP / 8 ? HUGE_VAL : ldexp((double)top, 8 * (int)dropped);
    *value = negative ? -*value : *value;
    *rounded = top != 0 && top >> __builtin_ctzll(top) >> DBL_MANT_DIG != 0;
    return true;
}

static int fields_read_float(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                             struct fields_fault *fault)
{
    const mesh_reader start = *r;
    double value;
    bool rounded = false;
    const bool is_float = mesh_read_float(r, &value) == MESH_OK;
    if (!is_float && !fields_read_rounded(r, &value, &rounded))
        return fields_expect(in, fault, "a number", "float", start);
    if ((row->size == sizeof(float) ? isinf((float)value) : isinf(value)) && (!is_float || isfinite(value)))
        return fields_refuse_number(in, row, fault, start);
    rounded |= row->size == sizeof(float) && islessgreater((double)(float)value, value);
    if (rounded && fields_is_saved(in, start.at))
        return fields_refuse(in, fault, "the member would round", start);
    if (row->size == sizeof(float))
        *(float *)at = (float)value;
    else
        *(double *)at = value;
    return MESH_OK;
}

/* Stores a string in a char[N], or in a char * that owns it. */
static int fields_store_string(const mesh_field *row, void *at, mesh_bytes text, struct fields_fault *fault)
{
    const bool owned = row->kind == MESH_FIELD_STRING_;
    if (!owned && text.len >= row->size)
        return fields_fail(fault, MESH_ENOMATCH, "the string has %zu bytes, and at most %" PRIu32 " fit", text.len,
                           row->size - 1);
    char *copy = owned ? malloc(text.len + 1) : memset(at, 0, row->size);
    if (copy == NULL)
        return fields_no_memory(fault);
    bytes_to_text(copy, text);
    if (owned) {
        free(*(char **)at); /* frees the default string */
        *(char **)at = copy;
    }
    return MESH_OK;
}

static int fields_read_string(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                              struct fields_fault *fault)
{
    mesh_bytes text;
    if (row->kind == MESH_FIELD_STRING_ && mesh_read_atom_named(r, "nil") == MESH_OK) {
        free(*(char **)at);
        *(char **)at = NULL;
        return MESH_OK;
    }
    if (mesh_read_binary(r, &text) != MESH_OK)
        return fields_expect(in, fault, "a string", "string", *r);
    if (row->kind != MESH_FIELD_BYTES_ && memchr(text.data, '\0', text.len) != NULL)
        return fields_fail(fault, MESH_ENOMATCH, "the string contains a NUL");
    if (row->kind < MESH_FIELD_TEXT_)
        return fields_store_string(row, at, text, fault);
    const int error = fields_copy(in, &text, fault);
    if (error == MESH_OK)
        memcpy(at, &text, row->size); /* a const char * gets only the pointer */
    return error;
}

static int fields_read_term(const mesh_field *row, mesh_term *at, mesh_reader *r, struct fields_input *in,
                            struct fields_fault *fault)
{
    mesh_term view;
    if (mesh_read_element(r, &view) != MESH_OK)
        return fields_refuse(in, fault, "expected a term, got", *r);
    return fields_set_term(in, row->kind == MESH_FIELD_TERM_, view, at, fault);
}

/* Reads a mesh_client. Nothing is copied: a client is only ever a parameter, and the message outlasts the handler. */
static int fields_read_client(void *at, mesh_reader *r, struct fields_input *in, struct fields_fault *fault)
{
    const mesh_reader start = *r;
    mesh_client who = {.subject = {"", 0}, .claims = mesh_constant("%{}")};
    mesh_term map;
    if (mesh_read_element(r, &map) != MESH_OK || mesh_match(map, "%{id: ~u}", &who.id) != MESH_OK)
        return fields_expect(in, fault, "a client", "client", start);
    (void)mesh_match(map, "%{subject: ~b}", &who.subject);
    (void)mesh_match(map, "%{claims: ~t}", &who.claims);
    memcpy(at, &who, sizeof who);
    return MESH_OK;
}

static int fields_read_enum(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                            struct fields_fault *fault)
{
    const char *const *names = row->details;
    const mesh_reader start = *r;
    mesh_bytes name;
    if (!fields_read_name(r, &name))
        return fields_expect(in, fault, "an atom", "atom", start);
    for (uint64_t i = 0; i < row->name_count && fields_load(&i, row->size, false) == i; i++) {
        if (names[i] != NULL && bytes_equal_text(name, names[i])) {
            fields_store(at, row->size, i);
            return MESH_OK;
        }
    }
    return fields_refuse(in, fault, fields_is_typed(in) ? "unknown value" : "unknown enum value", start);
}

int fields_read_by(const struct fields_plan *plan, const mesh_field *row, void *at, mesh_reader *r,
                   struct fields_input *in, struct fields_fault *fault)
{
    switch (row->kind) {
    case MESH_FIELD_INT_:
    case MESH_FIELD_UINT_:
        return fields_read_integer(row, at, r, in, fault);
    case MESH_FIELD_FLOAT_:
        return fields_read_float(row, at, r, in, fault);
    case MESH_FIELD_BOOL_:
        return mesh_read_bool(r, at) == MESH_OK ? MESH_OK : fields_expect(in, fault, "true or false", "bool", *r);
    case MESH_FIELD_CHARS_:
    case MESH_FIELD_STRING_:
    case MESH_FIELD_TEXT_:
    case MESH_FIELD_BYTES_:
        return fields_read_string(row, at, r, in, fault);
    case MESH_FIELD_TERM_:
    case MESH_FIELD_VIEW_:
        return fields_read_term(row, at, r, in, fault);
    case MESH_FIELD_CLIENT_:
    case MESH_FIELD_REQUESTER_:
        return fields_read_client(at, r, in, fault);
    case MESH_FIELD_ENUM_:
        return fields_read_enum(row, at, r, in, fault);
    default:
        return fields_read_table(plan, row->details, at, r, NULL, in, fault);
    }
}

int fields_read_value(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                      struct fields_fault *fault)
{
    if (row->kind == MESH_FIELD_STRUCT_)
        return fields_read_table(fields_plan_of(row->details), row->details, at, r, NULL, in, fault);
    return fields_plan_read_scalars(fields_op_of(row), row, at, 1, r, in) == 1
               ? MESH_OK
               : fields_read_by(NULL, row, at, r, in, fault);
}

/* ---- Arrays ---- */

/* The struct whose array is being read. */
struct fields_owner {
    const mesh_field *fields;
    void *object;
    struct fields_input *in;
};

/* Returns the lowest capacity among the arrays that share this array's count member. */
static uint32_t fields_shared_capacity(const mesh_field *fields, const mesh_field *array)
{
    uint32_t capacity = array->capacity;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++)
        if (row->count_size != 0 && row->count_offset == array->count_offset && row->capacity < capacity)
            capacity = row->capacity;
    return capacity;
}

/* Sets an array's count, and gives its elements their defaults. The count is set first, so that cleanup after an error
 * finds the defaults and frees them. If several arrays share the count, the first one to be read sets the defaults of
 * all, since the map may lack the others. */
static int fields_set_count(const struct fields_owner *owner, const mesh_field *array, uint32_t count)
{
    const bool is_first = fields_count(array, owner->object) == 0;
    int error = MESH_OK;
    fields_store((char *)owner->object + array->count_offset, array->count_size, count);
    for (const mesh_field *row = owner->fields; row->kind != MESH_FIELD_END_; row++) {
        const bool is_unread = row == array || (is_first && row->count_offset == array->count_offset);
        if (!is_unread || row->count_size == 0)
            continue;
        for (size_t i = 0; i < count && error == MESH_OK; i++)
            error = fields_set_value_default(row, (char *)owner->object + row->offset + i * row->size);
    }
    return error;
}

/* Prepares an array with a count member for `count` elements, which get their defaults. */
static int fields_open_counted(const struct fields_owner *owner, const mesh_field *row, uint32_t count,
                               struct fields_fault *fault)
{
    const uint32_t capacity = fields_shared_capacity(owner->fields, row);
    if (count > capacity)
        return fields_fail(fault, MESH_ENOMATCH, "the list has %" PRIu32 " elements, and at most %" PRIu32 " fit",
                           count, capacity);
    const uint64_t shared = fields_count(row, owner->object);
    if (shared != 0 && shared != count)
        return fields_fail(fault, MESH_ENOMATCH, "another list with the same count has another length");
    return fields_set_count(owner, row, count) == MESH_OK ? MESH_OK : fields_no_memory(fault);
}

/* Checks that a list has as many elements as a fixed-size array. A saved list may have fewer, so that a new version of
 * the program can enlarge the array. */
static int fields_open_fixed(const struct fields_owner *owner, const mesh_field *row, uint32_t count, const void *at,
                             struct fields_fault *fault)
{
    if (count == row->capacity || (count < row->capacity && fields_is_saved(owner->in, at)))
        return MESH_OK;
    return fields_fail(fault, MESH_ENOMATCH, "expected %" PRIu32 " elements, got %" PRIu32, row->capacity, count);
}

/* Gives zeroed elements their defaults. They own no memory, so that cannot fail, and the first element can be copied to
 * the others. */
static void fields_preset_elements(const struct fields_plan *plan, const mesh_field *row, char *items, size_t size)
{
    if (plan != NULL && plan->blank != NULL)
        copy_bytes(items, plan->blank, plan->size);
    else if (row->kind == MESH_FIELD_STRUCT_)
        (void)fields_set_each_default(row->details, items);
    else
        (void)fields_set_value_default(row, items);
    for (size_t done = row->size; done < size; done *= 2)
        copy_bytes(items + done, items, min_u64(done, size - done));
}

static int fields_open_list(const struct fields_owner *owner, const struct fields_plan *plan, const mesh_field *row,
                            uint32_t count, struct fields_fault *fault)
{
    const uint64_t size = (uint64_t)count * row->size;
    if (fields_charge(owner->in, size, fault) != MESH_OK)
        return MESH_ENOMATCH;
    char *items = count > 0 ? arena_allocate(owner->in->memory, size) : NULL;
    if (count > 0 && items == NULL)
        return fields_no_memory(fault);
    *(struct fields_list *)owner->object = (struct fields_list){.items = items, .count = count};
    if (count > 0 && row->kind >= MESH_FIELD_STRUCT_)
        fields_preset_elements(plan, row, memset(items, 0, row->size), size);
    else if (count > 0)
        memset(items, 0, size);
    return MESH_OK;
}

/* Reads elements that are scalars, or have no plan. */
static int fields_read_elements(const struct fields_step *step, const mesh_field *row, char *first, size_t count,
                                mesh_reader *r, struct fields_input *in, struct fields_fault *fault)
{
    for (size_t i = 0, size = row->size; i < count; i++) {
        if (step != NULL &&
            (i += fields_plan_read_scalars(step->element, row, first + i * size, count - i, r, in)) == count)
            break;
        const int error = fields_read_by(NULL, row, first + i * size, r, in, fault);
        if (error != MESH_OK)
            return fields_fail_at(fault, error, i);
    }
    return MESH_OK;
}

int fields_read_array(const struct fields_step *step, const mesh_field *fields, const mesh_field *row, void *object,
                      mesh_reader *r, struct fields_input *in, struct fields_fault *fault)
{
    const struct fields_owner owner = {fields, object, in};
    const struct fields_plan *plan = step != NULL ? step->nested : NULL;
    const mesh_reader start = *r;
    uint32_t count;
    if (mesh_read_list(r, &count) != MESH_OK)
        return fields_expect(in, fault, "a list", "list", start);
    int error = fields_is_list(row)    ? fields_open_list(&owner, plan, row, count, fault)
                : row->count_size != 0 ? fields_open_counted(&owner, row, count, fault)
                                       : fields_open_fixed(&owner, row, count, start.at, fault);
    if (error != MESH_OK)
        return error;
    char *first = fields_values(row, object, &(uint64_t){0});
    error = plan != NULL ? fields_plan_read_structs(plan, first, row->size, count, r, in, fault)
                         : fields_read_elements(step, row, first, count, r, in, fault);
    if (error != MESH_OK)
        return error;
    return mesh_read_empty(r) == MESH_OK ? MESH_OK : fields_expect(in, fault, "a proper list", "list", start);
}

/* ---- Maps ---- */

/* Reads a map key and returns its row, or NULL if the key is unknown. A MESH_CONVERT row takes precedence, and an old
 * name (MESH_RENAMED) yields its member's row. */
static const mesh_field *fields_read_key(struct fields_map *map, mesh_reader *r)
{
    mesh_bytes name;
    if (!fields_read_name(r, &name)) {
        (void)mesh_read_skip(r); /* if the key is malformed, reading the value fails too */
        return NULL;
    }
    const mesh_field *found = !map->has_conversions && fields_is_named(map->next, name) ? map->next : NULL;
    for (const mesh_field *row = map->fields; row->kind != MESH_FIELD_END_ && map->has_conversions; row++)
        if (row->kind == MESH_FIELD_CONVERT_ && fields_is_named(row, name))
            return row;
    for (const mesh_field *row = map->fields; row->kind != MESH_FIELD_END_ && found == NULL; row++)
        if (fields_is_named(row, name))
            found = row;
    if (found != NULL)
        map->next = found + 1;
    while (found != NULL && found->kind == MESH_FIELD_RENAMED_)
        found--;
    return found;
}

/* Whether to skip the pair at r, because it holds only the member's default, and a later pair has the member's old
 * name. Such a map was saved by a program that renamed the member without MESH_RENAMED: the real value is under the old
 * name. `later` is the number of pairs after this one. */
__attribute__((noinline)) static bool fields_is_superseded(struct fields_map *map, const mesh_field *row, mesh_reader r,
                                                           uint32_t later, struct fields_fault *fault)
{
    const mesh_field alone[] = {*row, {0}};
    mesh_term saved, preset;
    LOCAL_BUF(own);
    if (mesh_read_atom_named(&r, row->name) != MESH_OK || !fields_is_saved(map->in, r.at) ||
        mesh_read_term(&r, &saved) != MESH_OK ||
        fields_write_by(NULL, alone, map->object, (mesh_term){0}, &own, fault) != MESH_OK)
        return false;
    while (later > 0 && fields_read_key(map, &r) != row && mesh_read_skip(&r) == MESH_OK)
        later--;
    r = mesh_reader_of(mesh_buf_term(&own));
    return later > 0 && mesh_read_map(&r, &later) == MESH_OK && mesh_read_skip(&r) == MESH_OK &&
           mesh_read_term(&r, &preset) == MESH_OK && mesh_term_equal(saved, preset);
}

/* Whether a reply's map, whose last key is unknown, is of another type: the struct has members, and no key has named a
 * row. Skipping all its keys would turn a map such as %{"error" => "…"} into a result of defaults. */
static bool fields_is_foreign(const struct fields_map *map)
{
    bool has_members = false;
    for (size_t i = 0; i < sizeof map->seen / sizeof *map->seen; i++)
        if (map->seen[i] != 0)
            return false;
    for (const mesh_field *row = map->fields; row->kind != MESH_FIELD_END_; row++)
        has_members |= fields_is_member(row);
    return has_members;
}

static int fields_skip_value(const struct fields_input *in, mesh_reader *r, struct fields_fault *fault)
{
    return mesh_read_skip(r) == MESH_OK ? MESH_OK : fields_refuse(in, fault, "expected a value, got", *r);
}

/* Refuses the unknown key at `key`, or skips its value at r. `later` is the number of pairs after this one. */
__attribute__((noinline)) static int fields_read_unknown(struct fields_map *map, mesh_reader *key, mesh_reader *r,
                                                         uint32_t later, struct fields_fault *fault)
{
    if (map->rest != NULL) {
        map->needs_second_pass = true;
        if (fields_on_unknown != NULL)
            fields_on_unknown(*key);
    } else if (map->in->source != FIELDS_REPLY) {
        if (mesh_read_atom_named(key, "__struct__") != MESH_OK)
            return fields_refuse_key(map->in, fault, "unknown field", *key);
    } else if (later == 0 && fields_is_foreign(map)) {
        return fields_refuse_key(map->in, fault, "the map has only unknown fields, such as", *key);
    }
    return fields_skip_value(map->in, r, fault);
}

/* Moves r past a pair if its value is nil. In a reply, a nil that a member cannot hold counts as a missing field, since
 * an Elixir struct has nil in each field that is not set. */
__attribute__((noinline, cold)) static bool fields_skip_nil(mesh_reader *pair, mesh_reader *r)
{
    if (mesh_read_skip(pair) != MESH_OK || mesh_read_atom_named(pair, "nil") != MESH_OK)
        return false;
    *r = *pair;
    return true;
}

/* Reads the value of a member. */
static int fields_read_member(const struct fields_map *map, const mesh_field *row, mesh_reader *r,
                              struct fields_fault *fault)
{
    const struct fields_step *step = map->plan != NULL ? map->plan->steps : NULL;
    while (step != NULL && step->row != row)
        step++;
    return fields_is_array(row) ? fields_read_array(step, map->fields, row, map->object, r, map->in, fault)
                                : fields_read_by(step != NULL ? step->nested : NULL, row,
                                                 (char *)map->object + row->offset, r, map->in, fault);
}

static int fields_read_pair(struct fields_map *map, mesh_reader *r, uint32_t later, struct fields_fault *fault)
{
    mesh_reader key = *r;
    const mesh_field *row = fields_read_key(map, r);
    if (row == NULL)
        return fields_read_unknown(map, &key, r, later, fault);
    if (row[1].kind == MESH_FIELD_RENAMED_ && fields_is_superseded(map, row, key, later, fault))
        return mesh_read_skip(r);
    const size_t index = (size_t)(row - map->fields);
    if (fields_has_seen(map, index))
        return fields_fail_in(fault, fields_refuse_key(map->in, fault, "given a second time as", key), row->name);
    fields_note_seen(map, index);
    if (!fields_is_member(row)) {
        map->needs_second_pass |= row->kind == MESH_FIELD_CONVERT_;
        return fields_skip_value(map->in, r, fault);
    }
    const int error = fields_read_member(map, row, r, fault);
    if (error == MESH_OK || (error == MESH_ENOMATCH && map->in->source == FIELDS_REPLY && fields_skip_nil(&key, r)))
        return MESH_OK;
    return fields_fail_in(fault, error, row->name);
}

static int fields_convert(const struct fields_map *map, const mesh_field *row, mesh_reader *r,
                          struct fields_fault *fault)
{
    const mesh_reader start = *r;
    mesh_term value;
    int error = mesh_read_element(r, &value);
    if (error == MESH_OK)
        error = row->convert(map->object, value);
    if (error == MESH_OK)
        return MESH_OK;
    error =
        error == MESH_ENOMEM ? fields_no_memory(fault) : fields_refuse(map->in, fault, "the conversion refused", start);
    return row->name != NULL ? fields_fail_in(fault, error, row->name) : error;
}

/* Returns the member whose saved key is the key that a MESH_CONVERT row reads, or NULL if there is none. */
static const mesh_field *fields_converted_member(const mesh_field *fields, const mesh_field *conversion)
{
    const mesh_field *member = NULL;
    for (const mesh_field *row = fields; row->kind != MESH_FIELD_END_; row++) {
        member = fields_is_member(row) ? row : row->kind == MESH_FIELD_RENAMED_ ? member : NULL;
        if (member != NULL && row[1].kind != MESH_FIELD_RENAMED_ && strcmp(row->name, conversion->name) == 0)
            return member;
    }
    return NULL;
}

/* Whether a MESH_CONVERT would change its own result. `member` has just been converted from the term `saved`; this
 * writes the struct, reads it back and compares that member. If the write fails, it returns false and leaves the error
 * to the real save. If the read fails, it logs a warning and returns false. */
static bool fields_converts_again(const struct fields_map *map, const mesh_field *member, mesh_term saved,
                                  struct fields_fault *fault)
{
    const mesh_field alone[] = {*member, {0}};
    const mesh_arg value = {.as.object = {map->fields, map->object}};
    struct fields_staged staged;
    LOCAL_BUF(once);
    LOCAL_BUF(again);
    if (fields_write_by(NULL, alone, map->object, (mesh_term){0}, &once, fault) != MESH_OK ||
        (once.len > saved.len && memcmp(once.data + once.len - saved.len, saved.data, saved.len) == 0) ||
        fields_write(map->fields, map->object, (mesh_term){0}, &again, fault) != MESH_OK)
        return false;
    mesh_reason why;
    if (fields_explain(fault, fields_stage(&value, mesh_buf_term(&again), FIELDS_WRITTEN, NULL, &staged, fault),
                       &why)) {
        (void)fields_warn(why.text);
        return false;
    }
    mesh_buf_clear(&again);
    const int error = fields_write_by(NULL, alone, staged.copy, (mesh_term){0}, &again, fault);
    fields_settle(&value, &staged, false);
    return error == MESH_OK && !mesh_term_equal(mesh_buf_term(&once), mesh_buf_term(&again));
}

/* Looks for conversions that would change a value again at each load. One is an error for a FIELDS_FINAL state. For
 * other sources it is only a warning, since the module's `restore` callback may still prevent the repeat by raising a
 * version number. The reader is at the map's first key. */
__attribute__((noinline)) static int fields_check_conversions(struct fields_map *map, mesh_reader r, uint32_t pairs,
                                                              struct fields_fault *fault)
{
    for (mesh_term saved; pairs > 0; pairs--) {
        const mesh_field *row = fields_read_key(map, &r);
        if (mesh_read_term(&r, &saved) != MESH_OK || row == NULL || row->kind != MESH_FIELD_CONVERT_)
            continue;
        const mesh_field *member = fields_converted_member(map->fields, row);
        if (member == NULL || !fields_converts_again(map, member, saved, fault))
            continue;
        mesh_reason why;
        const int error = fields_fail(fault, MESH_ENOMATCH, "MESH_CONVERT would convert its own result again");
        (void)fields_explain(fault, fields_fail_in(fault, error, row->name), &why);
        if (map->in->source == FIELDS_FINAL)
            return error;
        (void)fields_warn(why.text);
    }
    return MESH_OK;
}

/* The second pass over a map: runs the conversions, and collects the unknown pairs. The reader is at the first key. */
__attribute__((noinline)) static int fields_read_others(struct fields_map *map, mesh_reader r, uint32_t pairs,
                                                        struct fields_fault *fault)
{
    uint32_t unknown = 0;
    LOCAL_BUF(kept);
    int error = mesh_put_map(&kept, 0); /* the header fits the buffer's inline storage */
    for (uint32_t i = 0; i < pairs && error == MESH_OK; i++) {
        const uint8_t *pair = r.at;
        const mesh_field *row = fields_read_key(map, &r);
        if (row != NULL && row->kind == MESH_FIELD_CONVERT_) {
            error = fields_convert(map, row, &r, fault);
            continue;
        }
        (void)mesh_read_skip(&r); /* cannot fail: the first pass has read this value */
        if (row != NULL || map->rest == NULL)
            continue;
        unknown++;
        if (mesh_buf_append(&kept, pair, (size_t)(r.at - pair)) != MESH_OK)
            error = fields_no_memory(fault);
    }
    store_be32(kept.data + 1, unknown);
    if (error == MESH_OK && map->rest != NULL && unknown > 0)
        error = fields_set_term(map->in, !map->copies_rest, mesh_buf_term(&kept), map->rest, fault);
    return error;
}

/* Reads a struct from a keyword list, which a message may have in place of a map. mesh_match does not accept [] as a
 * struct, because programs rely on patterns to tell different messages apart. */
__attribute__((noinline)) static int fields_read_keywords(const struct fields_map *map, mesh_reader *r,
                                                          struct fields_fault *fault)
{
    mesh_reason why = {""};
    LOCAL_BUF(pairs);
    const bool may_be_keywords = mesh_read_type(r) == MESH_TYPE_EMPTY
                                     ? map->in->source == FIELDS_ARGUMENT || map->in->source == FIELDS_REPLY
                                     : mesh_read_type(r) == MESH_TYPE_LIST && !fields_is_saved(map->in, r->at);
    const char *tag = fields_tag(map->fields);
    map->in->quotes_copies |= fields_host_may_quote(r->at);
    const int error = may_be_keywords ? elixir_values_read_keywords(r, &pairs, &why) : MESH_ENOMATCH;
    if (error == MESH_ENOMEM)
        return fields_no_memory(fault);
    if (error != MESH_OK)
        return why.text[0] != '\0' ? fields_fail(fault, MESH_ENOMATCH, "%s", why.text)
                                   : fields_expect(map->in, fault, "a map", tag != NULL ? tag : "map", *r);
    mesh_reader converted = mesh_reader_of(mesh_buf_term(&pairs));
    return fields_read_table(map->plan, map->fields, map->object, &converted, map->rest, map->in, fault);
}

/* Finds the table's MESH_REST and conversions. Returns the conversion for a term that is no map, or NULL. */
static ON_PATH const mesh_field *fields_open_map(struct fields_map *map)
{
    const mesh_field *whole = NULL;
    if (map->plan != NULL && map->plan->rest == NULL && !map->plan->converts)
        return NULL;
    for (const mesh_field *row = map->fields; row->kind != MESH_FIELD_END_; row++) {
        if (row->kind == MESH_FIELD_REST_) {
            map->rest = (void *)((char *)map->object + row->offset);
            map->copies_rest = row->count_kind == MESH_FIELD_VIEW_;
        } else if (row->kind == MESH_FIELD_CONVERT_ && row->name == NULL) {
            whole = row;
        } else if (row->kind == MESH_FIELD_CONVERT_) {
            map->has_conversions = true;
        }
    }
    return whole;
}

/* Reads the last `left` of a map's pairs. `first` is at its first key. */
static ON_PATH int fields_read_pairs(struct fields_map *map, mesh_reader first, uint32_t pairs, uint32_t left,
                                     mesh_reader *r, struct fields_fault *fault)
{
    int error = MESH_OK;
    while (left > 0 && error == MESH_OK) {
        if (map->plan != NULL)
            error = fields_plan_read_pairs(map, r, &left, fault);
        if (left > 0 && error == MESH_OK)
            error = fields_read_pair(map, r, --left, fault);
    }
    if (error != MESH_OK || !map->needs_second_pass)
        return error;
    error = fields_read_others(map, first, pairs, fault);
    if (error == MESH_OK && map->has_conversions && map->in->source != FIELDS_WRITTEN &&
        fields_is_saved(map->in, first.at))
        error = fields_check_conversions(map, first, pairs, fault);
    return error;
}

OFF_PATH int fields_read_struct(const struct fields_plan *plan, const mesh_field *fields, void *object, mesh_reader *r,
                                mesh_term *rest, struct fields_input *in, struct fields_fault *fault)
{
    struct fields_map map = {.fields = fields, .plan = plan, .object = object, .rest = rest, .in = in, .next = fields};
    uint32_t pairs;
    if (fields_is_bare(fields))
        return fields_read_array(NULL, fields, fields, object, r, in, fault);
    const mesh_field *whole = fields_open_map(&map);
    if (mesh_read_map(r, &pairs) != MESH_OK)
        return whole != NULL ? fields_convert(&map, whole, r, fault) : fields_read_keywords(&map, r, fault);
    return fields_read_pairs(&map, *r, pairs, pairs, r, fault);
}

OFF_PATH int fields_resume_struct(const struct fields_plan *plan, void *object, const uint8_t *header, uint32_t done,
                                  mesh_reader *r, mesh_term *rest, struct fields_input *in, struct fields_fault *fault)
{
    struct fields_map map = {
        .fields = plan->table, .plan = plan, .object = object, .rest = rest, .in = in, .next = plan->table};
    const mesh_reader first = {.at = header + 1 + sizeof(uint32_t), .end = r->end};
    const uint32_t pairs = load_be32(header + 1);
    (void)fields_open_map(&map);
    for (uint32_t i = 0; i < done; i++)
        fields_note_seen(&map, plan->steps[i].index);
    return fields_read_pairs(&map, first, pairs, pairs - done, r, fault);
}

int fields_read_state(const mesh_field *fields, void *object, mesh_term term, bool is_final, mesh_term *rest,
                      struct fields_fault *fault)
{
    const struct fields_plan *plan = fields_plan_of(fields);
    mesh_reader r = mesh_reader_of(term);
    struct fields_input in = {.source = is_final ? FIELDS_FINAL : FIELDS_SAVED};
    if (((plan != NULL ? plan->pointers : fields_pointers(fields)) & FIELDS_COPIED) != 0)
        in.memory = fields_host_memory(NULL);
    return fields_read_table(plan, fields, object, &r, rest, &in, fault);
}
