/* The functions of mesh/json.h, which run on any thread. A document passes through a term: the mapping of typed routes
 * converts between JSON and that term, and a field table or a codec does the rest. Only a usual C struct is written
 * directly.
 *
 * The types of a C++ shape are cached in its plugin's own memory, so no reload can leave a stale entry. Those of a
 * constant field table are cached with its plan, and those of any other table are derived for each call. */
#include <assert.h>
#include <stdatomic.h>
#include <string.h>

#include <mesh/json.h>

#include "actor/runtime/hazards/diagnosis.h"
#include "base/json/convert.h"
#include "base/json/convert_quick.h"
#include "base/json/convert_struct.h"
#include "base/json/convert_typed_read.h"
#include "base/schema/type_graph.h"
#include "base/term/fields/plan.h"
#include "base/term/local_buf.h"
#include "base/term/nil.h"
#include "base/util/reason.h"

/* ---- The types of a shape ---- */

enum { API_JSON_EMPTY, API_JSON_CLAIMED, API_JSON_READY };

/* The content of a mesh_json_site: a cache of types. A site that is too small for them stays empty. */
struct api_json_site {
    _Atomic uint64_t state;      /* the release of READY pairs with the acquire in api_json_type_of */
    struct catalog_type types[]; /* the types, in the graph's order; their parts follow them */
};

/* Returns the size of a site for the graph, and sets *types to their number. */
static size_t api_json_measure(const struct type_graph *graph, size_t *types)
{
    size_t parts = 0;
    *types = 0;
    for (const struct type_graph_node *n = &graph->root; n != NULL; n = n->next, ++*types)
        parts += n->type.count;
    return sizeof(struct api_json_site) + *types * sizeof(struct catalog_type) + parts * sizeof(struct catalog_part);
}

static void api_json_cache(struct api_json_site *site, const struct type_graph *graph, size_t types)
{
    struct catalog_part *part = (struct catalog_part *)(site->types + types);
    for (const struct type_graph_node *n = &graph->root; n != NULL; n = n->next) {
        assert(n->index < types);
        site->types[n->index] = n->type;
        site->types[n->index].parts = part;
        for (uint32_t i = 0; i < n->type.count; i++, part++) {
            *part = n->type.parts[i];
            part->type = &site->types[((const struct type_graph_node *)part->type)->index];
        }
    }
    atomic_store_explicit(&site->state, API_JSON_READY, memory_order_release);
}

/* Sets *type to the type of `source`, which is a shape, or a field table if `memory` is NULL. A type that is not cached
 * is built in the zeroed `graph`. The caller must always call type_graph_fini. Errors: MESH_EINVAL. */
static int api_json_type_of(mesh_json_site *memory, const void *source, struct type_graph *graph,
                            const struct catalog_type **type, mesh_reason *why)
{
    struct fields_plan *plan = memory == NULL ? (struct fields_plan *)fields_plan_of(source) : NULL;
    struct api_json_site *site =
        plan != NULL ? (void *)atomic_load_explicit(&plan->json_types, memory_order_acquire) : memory;
    if (site != NULL && atomic_load_explicit(&site->state, memory_order_acquire) == API_JSON_READY) {
        *type = site->types;
        return MESH_OK;
    }
    type_graph_init_schema(graph, memory != NULL ? TYPE_GRAPH_SHAPE : TYPE_GRAPH_TABLE, source);
    if (graph->problem != NULL)
        return reason_set(why, MESH_EINVAL, "the type cannot be described: %s", graph->problem);
    for (struct type_graph_node *n = &graph->root; n != NULL; n = n->next)
        catalog_find_keys(&n->type);
    size_t types;
    const size_t size = api_json_measure(graph, &types);
    if (site == NULL && plan != NULL && plan->is_constant) {
        site = fields_plan_allocate(size);
        atomic_store_explicit(&plan->json_types, site, memory_order_release); /* pairs with the load above */
    }
    if (site != NULL && (plan != NULL || size <= sizeof *memory) &&
        atomic_compare_exchange_strong(&site->state, &(uint64_t){API_JSON_EMPTY}, API_JSON_CLAIMED))
        api_json_cache(site, graph, types);
    *type = &graph->root.type;
    return MESH_OK;
}

/* ---- Reading ---- */

/* Maps the error of a conversion to that of the public functions. */
static int api_json_error(int error)
{
    return error == MESH_EBADTERM || error == MESH_ETOOBIG || error == MESH_ENOMATCH ? MESH_EBADJSON : error;
}

/* Parses a document. The text of a syntax error ends with the unexpected token, which is cut off if the text may reach
 * the log. */
static int api_json_parse(mesh_bytes json, mesh_buf *buf, mesh_reason *why)
{
    const int rc = convert_read_document(json, buf, why);
    char *token = rc == MESH_EBADTERM && !diagnosis_may_quote(NULL) ? strstr(why->text, ", got ") : NULL;
    if (token != NULL)
        *token = '\0';
    return rc;
}

/* Like mesh_cpp_from_json, with the site and source of api_json_type_of. */
static int api_json_read(mesh_json_site *site, const void *source, mesh_bytes json, mesh_buf *buf, mesh_reason *why)
{
    struct type_graph graph = {0};
    const struct catalog_type *type = NULL;
    LOCAL_BUF(document);
    mesh_reason problem;
    const int type_error = api_json_type_of(site, source, &graph, &type, &problem);
    int rc = MESH_OK;
    if (type_error != MESH_OK || !convert_quick_document(type, json, buf)) {
        mesh_buf_clear(buf);
        rc = api_json_parse(json, &document, why);
        if (rc == MESH_OK && type_error != MESH_OK)
            rc = reason_set(why, type_error, "%s", problem.text);
        rc = rc ? rc : convert_typed_document(type, mesh_buf_term(&document), !diagnosis_may_quote(NULL), buf, why);
    }
    type_graph_fini(&graph);
    if (rc == MESH_ENOMEM)
        return reason_set(why, rc, "%s", mesh_strerror(rc));
    return rc == MESH_EBADTERM ? MESH_EBADJSON : rc == MESH_ETOOBIG ? MESH_ENOMATCH : rc;
}

int mesh_cpp_from_json(mesh_json_site *site, const mesh_shape *shape, mesh_bytes json, mesh_buf *buf, mesh_reason *why)
{
    return api_json_read(site, shape, json, buf, why);
}

int mesh_from_json(mesh_bytes json, mesh_arg value, mesh_reason *why)
{
    struct fields_fault fault;
    mesh_reason ignored;
    LOCAL_BUF(map);
    if (json.data == NULL && json.len > 0)
        return reason_set(why, MESH_EINVAL, "the text is NULL");
    int rc = fields_explain(&fault, fields_check_argument(&value, true, &fault), why);
    rc = rc ? rc : api_json_read(NULL, value.as.object.fields, json, &map, why != NULL ? why : &ignored);
    return api_json_error(rc ? rc : mesh_struct_read(mesh_buf_term(&map), value, why));
}

int mesh_term_from_json(mesh_bytes json, mesh_buf *buf, mesh_reason *why)
{
    mesh_reason ignored;
    if (buf == NULL || (json.data == NULL && json.len > 0))
        return reason_set(why, MESH_EINVAL, "the buffer or the text is NULL");
    return api_json_error(api_json_parse(json, buf, why != NULL ? why : &ignored));
}

/* ---- Writing ---- */

/* Writes a term whose type has this site and source, or no type if the source is NULL. `error` is the result of making
 * the term, and is returned if it is not MESH_OK. The check of the term bounds the recursion of the encoder, unless the
 * term is known to be valid and shallow. */
static int api_json_write(int error, mesh_json_site *site, const void *source, mesh_term term, bool is_shallow,
                          unsigned flags, mesh_buf *buf, mesh_reason *why)
{
    static const mesh_limits limits = {MESH_BUF_MAX_BYTES, MESH_JSON_MAX_DEPTH, UINT32_MAX};
    struct type_graph graph = {0};
    const struct catalog_type *type = NULL;
    if (buf != NULL)
        mesh_buf_clear(buf);
    if (buf == NULL || (flags & ~MESH_JSON_OMIT_NULL) != 0)
        return reason_set(why, MESH_EINVAL, "the buffer is NULL, or a flag is unknown");
    if (error != MESH_OK)
        return error;
    term = term.len > 0 ? term : term_nil();
    int rc = is_shallow ? MESH_OK : mesh_term_check(term.data, term.len, &limits, NULL);
    if (rc == MESH_ETOOBIG)
        return reason_set(why, rc, "the value is nested more than %d levels deep", MESH_JSON_MAX_DEPTH);
    rc = rc != MESH_OK || source == NULL ? rc : api_json_type_of(site, source, &graph, &type, why);
    rc = rc ? rc : flags != 0 ? convert_write_without_nulls(type, term, buf) : convert_write_typed(type, term, buf);
    rc = rc ? rc : mesh_buf_append(buf, "", 1);
    buf->len = rc == MESH_OK ? buf->len - 1 : 0;
    type_graph_fini(&graph);
    return rc == MESH_OK || graph.problem != NULL ? rc : reason_set(why, rc, "%s", mesh_strerror(rc));
}

int mesh_cpp_to_json(mesh_json_site *site, const mesh_shape *shape, mesh_term term, unsigned flags, mesh_buf *buf,
                     mesh_reason *why)
{
    return api_json_write(MESH_OK, site, shape, term, false, flags, buf, why);
}

int mesh_to_json(mesh_buf *buf, mesh_arg value, unsigned flags, mesh_reason *why)
{
    struct fields_fault fault;
    const bool is_usual = buf != NULL && flags == 0 && fields_check_argument(&value, false, &fault) == MESH_OK;
    const struct fields_plan *plan = is_usual ? fields_plan_of(value.as.object.fields) : NULL;
    if (plan != NULL && convert_struct_write(plan, value.as.object.data, buf))
        return MESH_OK;
    LOCAL_BUF(map);
    const int rc = mesh_struct_build(&map, value, why);
    /* The types are needed only if a flag is set. */
    const mesh_field *fields = flags != 0 ? value.as.object.fields : NULL;
    return api_json_write(rc, NULL, fields, mesh_buf_term(&map), map.sound == map.len, flags, buf, why);
}

int mesh_term_to_json(mesh_buf *buf, mesh_term term, mesh_reason *why)
{
    return api_json_write(MESH_OK, NULL, NULL, term, false, 0, buf, why);
}

int mesh_jsonf_args(struct mesh_pattern *site, mesh_buf *buf, const char *pattern, const mesh_arg *args, size_t count)
{
    LOCAL_BUF(term);
    const int rc = mesh_build_compiled(site, NULL, &term, pattern, args, count);
    return api_json_write(rc, NULL, NULL, mesh_buf_term(&term), false, 0, buf, NULL);
}
