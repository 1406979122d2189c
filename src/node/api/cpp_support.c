/* The functions of mesh/cpp_support.h. Only mesh.hpp calls them, so they do not check their arguments.
 * Those that typed C actors share are in actor/runtime/typed/refusals.c and actor/live/clients_typed.c. */
#include <mesh/cpp_support.h>

#include <stdio.h>
#include <string.h>

#include <mesh/pattern.h>
#include <mesh/process.h>

#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/process/process_activation.h"
#include "actor/runtime/runtime.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/typed_state.h"
#include "base/containers/stack.h"
#include "base/term/elixir_values.h"
#include "base/term/fields/fields.h"
#include "base/term/items.h"
#include "base/term/local_buf.h"
#include "base/term/text/outline.h"
#include "base/util/bytes.h"
#include "base/util/clock.h"
#include "base/util/literals.h"
#include "base/util/load.h"
#include "base/util/log/limits.h"
#include "base/util/reason.h"
#include "node/api/check.h"
#include "node/core/node.h"

enum { CPP_EXCERPT_BYTES = 64 };

/* ---- Descriptions of mismatches ---- */

int mesh_cpp_describe(mesh_reason *why, int error, const char *format, ...)
{
    if (why == NULL)
        return error;
    char part[sizeof why->text / 2];
    REASON_FORMAT(part, format);
    const size_t more = strlen(part), len = strlen(why->text);
    if (len + more < sizeof why->text) {
        memmove(why->text + more, why->text, len + 1);
        memcpy(why->text, part, more);
    }
    return error;
}

int mesh_cpp_describe_term(mesh_reason *why, int error, const char *before, const mesh_reader *at, const char *after)
{
    if (why == NULL)
        return error;
    char text[CPP_EXCERPT_BYTES] = "nothing";
    mesh_reader r = *at;
    mesh_term found;
    if (!diagnosis_may_quote(at->at))
        return mesh_cpp_describe(why, error, "%s%s%s", before, outline_type(r), after);
    if (mesh_read_element(&r, &found) == MESH_OK)
        mesh_inspect_text(found, text, sizeof text);
    return mesh_cpp_describe(why, error, "%s%s%s", before, text, after);
}

int mesh_cpp_mismatch(mesh_reason *why, int error, const mesh_reader *at, const char *kind)
{
    if (why == NULL || why->text[0] != '\0')
        return error;
    const enum mesh_type type = mesh_read_type(at);
    if (strcmp(kind, "float") == 0 && (type == MESH_TYPE_INT || type == MESH_TYPE_FLOAT))
        return mesh_cpp_describe_term(why, error, ": ", at, " is out of range or would be rounded");
    if (strcmp(kind, "integer") == 0 && type == MESH_TYPE_INT)
        return mesh_cpp_describe_term(why, error, ": ", at, " is out of range");
    if (kind[0] == '\0')
        return mesh_cpp_describe_term(why, error, ": unexpected value ", at, "");
    (void)mesh_cpp_describe_term(why, error, ", got ", at, "");
    return mesh_cpp_describe(why, error, ": expected %s", kind);
}

/* ---- Recursion ---- */

/* The stack that must stay free for the frames up to the next check, and for what the last level calls: constructors,
 * the term printer, the unwinder and signal handlers. A small thread keeps a quarter of its stack. */
enum { CPP_STACK_MARGIN_BYTES = 64 * 1024 };

int mesh_cpp_check_stack(size_t extra_bytes, mesh_reason *why)
{
    const struct coroutine *c = coroutine_here();
    const struct stack *stack = c != NULL ? c->stack : stack_of_thread();
    const size_t left = (uintptr_t)__builtin_frame_address(0) - (uintptr_t)stack->low;
    if (left >= extra_bytes + CPP_STACK_MARGIN_BYTES)
        return MESH_OK;
    const size_t size = (uintptr_t)stack->top - (uintptr_t)stack->low;
    if (left > size || left >= extra_bytes + size / 4)
        return MESH_OK;
    if (c != NULL)
        limit_reached(c->self.runtime->limits, LIMIT_STACK);
    return mesh_cpp_describe(why, MESH_ETOOBIG, ": nested too deeply for the stack");
}

/* ---- Structs ---- */

struct cpp_pair {
    mesh_bytes name; /* empty if the key is neither an atom nor a binary */
    mesh_term key, value;
};

static int cpp_read_pair(mesh_reader *r, struct cpp_pair *pair)
{
    mesh_reader key = *r;
    if (mesh_read_term(r, &pair->key) != MESH_OK || mesh_read_term(r, &pair->value) != MESH_OK)
        return MESH_EBADTERM;
    if (mesh_read_atom(&key, &pair->name) != MESH_OK && mesh_read_binary(&key, &pair->name) != MESH_OK)
        pair->name = mesh_str("");
    return MESH_OK;
}

static bool cpp_is_discarded(const struct cpp_pair *pair, const mesh_cpp_layout *of, bool saved)
{
    for (const char *const *dropped = of->dropped; *dropped != NULL; dropped++)
        if (bytes_equal_text(pair->name, *dropped))
            return true;
    return !saved && bytes_equal_text(pair->name, "__struct__");
}

int mesh_cpp_skip_field(mesh_reader *r, const mesh_cpp_layout *of, bool saved, bool refuse, mesh_reason *why)
{
    const mesh_reader key = *r;
    struct cpp_pair pair;
    const int rc = cpp_read_pair(r, &pair);
    if (fields_on_unknown != NULL && rc == MESH_OK && !refuse && !cpp_is_discarded(&pair, of, saved))
        fields_on_unknown(key);
    if (rc != MESH_OK || !refuse || cpp_is_discarded(&pair, of, saved))
        return rc;
    char name[CPP_EXCERPT_BYTES];
    if (mesh_read_type(&key) == MESH_TYPE_ATOM) /* an atom is a name and not data, so it may be shown */
        return mesh_cpp_describe(why, MESH_ENOMATCH, ": unknown field %s",
                                 mesh_inspect_text(pair.key, name, sizeof name));
    return mesh_cpp_describe_term(why, MESH_ENOMATCH, ": unknown field ", &key, "");
}

/* A map at the end of a buffer, whose size is not known in advance. */
struct cpp_map {
    mesh_buf *buf;
    size_t header_at;
    uint32_t pairs;
    int rc; /* the first error */
};

static struct cpp_map cpp_map_begin(mesh_buf *buf)
{
    const size_t header_at = buf->len;
    return (struct cpp_map){buf, header_at, 0, mesh_put_map(buf, 0)};
}

static void cpp_map_copy(struct cpp_map *map, const struct cpp_pair *pair)
{
    map->pairs++;
    if (map->rc == MESH_OK)
        map->rc = mesh_buf_append(map->buf, pair->key.data, pair->key.len + pair->value.len);
}

/* Appends a field, unless its value has the encoding `omitted`. After an error the map is unchanged. */
static int cpp_map_put(struct cpp_map *map, const mesh_cpp_field *field, const void *object, mesh_term omitted)
{
    mesh_buf *buf = map->buf;
    const size_t before = buf->len;
    int rc = mesh_put_atom(buf, (mesh_bytes){field->name, field->name_len});
    const size_t value_at = buf->len;
    if (rc == MESH_OK)
        rc = field->put(buf, object);
    if (rc != MESH_OK || (omitted.len > 0 && omitted.len == buf->len - value_at &&
                          memcmp(omitted.data, buf->data + value_at, omitted.len) == 0))
        buf->len = before;
    else
        map->pairs++;
    return rc;
}

/* Writes the number of pairs into the header (MAP_EXT). */
static int cpp_map_end(const struct cpp_map *map)
{
    if (map->rc == MESH_OK)
        store_be32(map->buf->data + map->header_at + 1, map->pairs);
    return map->rc;
}

/* Ends a map that is alone in its buffer, copies it to *out unless it is empty, and clears the buffer. */
static int cpp_map_keep(const struct cpp_map *map, mesh_term *out)
{
    int rc = cpp_map_end(map);
    if (rc == MESH_OK && map->pairs > 0)
        rc = mesh_term_keep(mesh_buf_term(map->buf), out);
    mesh_buf_clear(map->buf);
    return rc;
}

/* Copies the unknown pairs of the map at r, and returns a bit for each field that it has. */
static uint64_t cpp_collect_unknown(mesh_reader r, const mesh_cpp_layout *of, bool saved, struct cpp_map *unknown)
{
    uint64_t seen = 0;
    uint32_t pairs = 0;
    struct cpp_pair pair;
    for ((void)mesh_read_map(&r, &pairs); pairs > 0 && cpp_read_pair(&r, &pair) == MESH_OK; pairs--) {
        size_t at = 0;
        while (at < of->count && !bytes_equal_text(pair.name, of->fields[at].name))
            at++;
        if (at < of->count)
            seen |= UINT64_C(1) << at;
        else if (!cpp_is_discarded(&pair, of, saved))
            cpp_map_copy(unknown, &pair);
    }
    return seen;
}

int mesh_cpp_keep_fields(const mesh_reader *at, const mesh_cpp_layout *of, bool saved, const void *object,
                         mesh_cpp_rest *out)
{
    LOCAL_BUF(buf);
    *out = (mesh_cpp_rest){{0}, {0}};
    struct cpp_map map = cpp_map_begin(&buf);
    const uint64_t seen = cpp_collect_unknown(*at, of, saved, &map);
    int rc = cpp_map_keep(&map, &out->unknown);
    if (rc == MESH_OK && map.pairs > 0) {
        map = cpp_map_begin(&buf);
        for (size_t i = 0; i < of->count; i++)
            if ((seen >> i & 1) == 0)
                (void)cpp_map_put(&map, &of->fields[i], object, (mesh_term){0}); /* a default value may have no term */
        rc = cpp_map_keep(&map, &out->absent);
    }
    return rc;
}

int mesh_cpp_put_fields(mesh_buf *buf, const mesh_cpp_layout *of, const void *object, const mesh_cpp_rest *rest)
{
    struct cpp_map map = cpp_map_begin(buf);
    for (size_t i = 0; map.rc == MESH_OK && i < of->count; i++) {
        mesh_term default_value;
        const bool was_absent = items_find(rest->absent, of->fields[i].name, &default_value);
        map.rc = cpp_map_put(&map, &of->fields[i], object, was_absent ? default_value : (mesh_term){0});
        if (map.rc != MESH_OK)
            map.rc = fields_omit(buf, map.header_at, map.pairs, map.rc);
    }
    mesh_reader r = mesh_reader_of(rest->unknown);
    uint32_t pairs = 0;
    struct cpp_pair pair;
    for ((void)mesh_read_map(&r, &pairs); pairs > 0; pairs--) {
        if (cpp_read_pair(&r, &pair) != MESH_OK)
            return MESH_EBADTERM;
        cpp_map_copy(&map, &pair);
    }
    return cpp_map_end(&map);
}

int mesh_cpp_omit_field(mesh_buf *buf, size_t header, const mesh_cpp_field *field, const mesh_cpp_field *end, int error)
{
    const uint32_t pairs = load_be32(buf->data + header + 1);
    const int rc = fields_omit(buf, header, pairs - (uint32_t)(end - field), error);
    if (rc == MESH_OK)
        store_be32(buf->data + header + 1, pairs - 1);
    return rc;
}

/* ---- Values of Elixir ---- */

static int cpp_describe_problem(mesh_reason *why, int error, const mesh_reason *problem)
{
    return problem->text[0] != '\0' ? mesh_cpp_describe(why, error, ": %s", problem->text) : error;
}

int mesh_cpp_enter_keyword(mesh_reader *r, mesh_reason *why)
{
    mesh_reason problem;
    const int rc = elixir_values_enter_keyword(r, &problem);
    return rc ? cpp_describe_problem(why, rc, &problem) : rc;
}

int mesh_cpp_read_keywords(mesh_reader *r, mesh_buf *out, mesh_reason *why)
{
    mesh_reason problem = {""};
    return cpp_describe_problem(why, elixir_values_read_keywords(r, out, &problem), &problem);
}

int mesh_cpp_read_set(mesh_reader *r, bool takes_bare, mesh_reader *members, uint32_t *count)
{
    return elixir_values_read_set(r, takes_bare, members, count);
}

int mesh_cpp_read_time(mesh_reader *r, bool is_point, mesh_buf *out, mesh_reason *why)
{
    const int64_t second_us = 1000000;
    mesh_reason problem = {""};
    int64_t time_us;
    const int rc = elixir_values_read_time(r, is_point, &time_us, &problem);
    if (rc != MESH_OK)
        return cpp_describe_problem(why, rc, &problem);
    /* A double holds the seconds of any date exactly, but not its microseconds. */
    return time_us % second_us == 0 ? mesh_build(out, "{~i, :second}", time_us / second_us)
                                    : mesh_build(out, "{~i, :microsecond}", time_us);
}

/* ---- Callers ---- */

/* The name may be copied, since the constants of a module file do not count as permanent while its constructors run. */
const char *mesh_cpp_keep_name(const char *name)
{
    return literals_keep(name);
}

/* ---- Handlers ---- */

int mesh_cpp_explain(mesh_process *self, int error, const char *text)
{
    if (self == NULL || self->reason.data != NULL)
        return error;
    const struct diagnosis *known = &self->coroutine->diagnosis;
    if ((self->requests.notes & NOTED_CAUSE) == 0 || known->error != error)
        return diagnosis_explain("", error, "%s", text);
    return known->why[0] == '\0' ? diagnosis_explain(known->function, error, "%s", text) : error;
}

int mesh_cpp_snapshot_failed(mesh_process *self, int error, const mesh_cpp_layout *of, const void *object)
{
    mesh_reason why = {"no term can represent the state"};
    LOCAL_BUF(buf);
    for (size_t i = 0; i < of->count; i++) {
        mesh_buf_clear(&buf);
        if (of->fields[i].put(&buf, object) != MESH_OK) {
            reason_fail(&why, "field %s: no term can represent it", of->fields[i].name);
            break;
        }
    }
    typed_state_report_text(self, error, why.text);
    return error;
}

bool mesh_cpp_warn(const char *problem)
{
    return fields_warn(problem);
}

void mesh_cpp_task_failed(mesh_node *node, const char *reason)
{
    if (is_stopped(node))
        fprintf(stderr, "mesh: task failed with an exception: %s\n", reason);
    else
        log_limited(&node->runtime.log, &node->runtime.log_tasks, clock_now_ns(), MESH_LOG_ERROR,
                    "task failed with an exception", log_bytes("reason", mesh_str(reason)));
}

int mesh_cpp_restore_failed(mesh_process *self, int error, const mesh_reason *why)
{
    mesh_reason told = *why;
    if (told.text[0] == '.') {
        told.text[0] = ' ';
        (void)mesh_cpp_describe(&told, error, "field");
    }
    process_blame(self, "restore", error, told.text + (told.text[0] == ':' ? 2 : 0));
    return error;
}
