/* Parsers for the argument lists of remotely callable functions. */
#include "node/admin/arguments.h"

#include <string.h>

#include "base/term/text/name.h"
#include "base/util/bytes.h"

/* Reads a binary or an atom's name. */
static bool arguments_read_text(mesh_term term, mesh_bytes *out)
{
    return mesh_match(term, "~b", out) == MESH_OK || mesh_match(term, "~a", out) == MESH_OK;
}

static bool arguments_copy_name(mesh_bytes text, struct name_argument *name)
{
    if (text.len == 0 || text.len >= sizeof name->text || memchr(text.data, '\0', text.len) != NULL)
        return false;
    bytes_to_text(name->text, text);
    return true;
}

bool arguments_read_name(mesh_term term, struct name_argument *name)
{
    mesh_bytes text;
    return arguments_read_text(term, &text) && arguments_copy_name(text, name);
}

bool arguments_name(mesh_term args, struct name_argument *name)
{
    mesh_term first;
    return mesh_match(args, "[~t]", &first) == MESH_OK && arguments_read_name(first, name);
}

bool arguments_name_node(mesh_term args, struct name_argument *name, struct name_argument *node)
{
    mesh_term first, second;
    return mesh_match(args, "[~t, ~t]", &first, &second) == MESH_OK && arguments_read_name(first, name) &&
           arguments_read_name(second, node);
}

static bool arguments_is_id(mesh_bytes id)
{
    return id.len > 0 && id.len <= MESH_ID_MAX;
}

static bool arguments_read_process(mesh_term capability, mesh_term module, mesh_term id,
                                   struct process_argument *process)
{
    return arguments_read_name(capability, &process->capability) && arguments_read_name(module, &process->module) &&
           arguments_read_text(id, &process->id) && arguments_is_id(process->id);
}

bool arguments_process(mesh_term args, struct process_argument *process)
{
    mesh_term capability, module, id;
    return mesh_match(args, "[~t, ~t, ~t]", &capability, &module, &id) == MESH_OK &&
           arguments_read_process(capability, module, id, process);
}

bool arguments_ids(mesh_term args, struct ids_argument *out)
{
    mesh_term capability, after, module;
    *out = (struct ids_argument){.module = {""}};
    if (mesh_match(args, "[~t, ~b, ~t]", &capability, &out->prefix, &after) != MESH_OK ||
        !arguments_read_name(capability, &out->capability) || out->prefix.len > MESH_ID_MAX)
        return false;
    return mesh_match(after, "nil") == MESH_OK ||
           (mesh_match(after, "{~t, ~b}", &module, &out->id) == MESH_OK && arguments_read_name(module, &out->module) &&
            arguments_is_id(out->id));
}

bool arguments_table(mesh_term args, struct table_argument *out)
{
    mesh_term capability, module, id, table, from;
    out->from = (mesh_bytes){NULL, 0};
    return mesh_match(args, "[~t, ~t, ~t, ~t, ~o, ~u, ~t]", &capability, &module, &id, &table, &out->reverse,
                      &out->limit, &from) == MESH_OK &&
           arguments_read_process(capability, module, id, &out->process) && arguments_read_name(table, &out->table) &&
           out->limit > 0 && out->limit <= ARGUMENTS_ROWS_MAX &&
           (mesh_match(from, "nil") == MESH_OK || mesh_match(from, "~b", &out->from) == MESH_OK);
}

bool arguments_path(mesh_term args, struct path_argument *path)
{
    mesh_bytes text;
    if (mesh_match(args, "[~b]", &text) != MESH_OK || text.len == 0 || text.len >= sizeof path->text ||
        *(const char *)text.data != '/' || memchr(text.data, '\0', text.len) != NULL)
        return false;
    bytes_to_text(path->text, text);
    return true;
}

bool arguments_is_timeout(uint32_t ms)
{
    return ms > 0 && ms <= ARGUMENTS_TIMEOUT_MAX_MS;
}

bool arguments_process_timeout(mesh_term args, struct process_argument *process, uint32_t *timeout_ms)
{
    mesh_term capability, module, id;
    return mesh_match(args, "[~t, ~t, ~t, ~u]", &capability, &module, &id, timeout_ms) == MESH_OK &&
           arguments_is_timeout(*timeout_ms) && arguments_read_process(capability, module, id, process);
}

bool arguments_edit(mesh_term args, struct process_argument *process, mesh_term *edit, bool *here, uint32_t *timeout_ms)
{
    mesh_term capability, module, id;
    return mesh_match(args, "[~t, ~t, ~t, ~t, ~o, ~u]", &capability, &module, &id, edit, here, timeout_ms) == MESH_OK &&
           arguments_is_timeout(*timeout_ms) && arguments_read_process(capability, module, id, process);
}

bool arguments_timeout(mesh_term args, uint32_t *timeout_ms, bool *forced)
{
    *forced = mesh_match(args, "[~u, :force]", timeout_ms) == MESH_OK;
    return (*forced || mesh_match(args, "[~u]", timeout_ms) == MESH_OK) && arguments_is_timeout(*timeout_ms);
}

bool arguments_request(mesh_term args, bool timed, struct request_arguments *out)
{
    struct request_arguments r = {.timeout_ms = 0};
    mesh_term capability, module, id;
    int rc = timed ? mesh_match(args, "[~t, ~t, ~t, ~t, ~t, ~u]", &capability, &module, &id, &r.payload, &r.init_arg,
                                &r.timeout_ms)
                   : mesh_match(args, "[~t, ~t, ~t, ~t, ~t]", &capability, &module, &id, &r.payload, &r.init_arg);
    const bool keyed = rc != MESH_OK && timed;
    if (keyed)
        rc = mesh_match(args, "[~t, ~t, ~t, ~t, ~t, ~u, ~b]", &capability, &module, &id, &r.payload, &r.init_arg,
                        &r.timeout_ms, &r.key);
    if (rc != MESH_OK || (timed && !arguments_is_timeout(r.timeout_ms)) ||
        (keyed && (r.key.len == 0 || r.key.len > MESH_KEY_MAX)) || !arguments_read_name(capability, &r.capability) ||
        !arguments_read_name(module, &r.module) || !arguments_read_text(id, &r.id) || !arguments_is_id(r.id))
        return false;
    *out = r;
    return true;
}

/* ---- Mesh 0.1.4 ---- */

bool arguments_owner(mesh_term args, struct owner_arguments *out)
{
    mesh_reader r = mesh_reader_of(args);
    mesh_bytes module, capability;
    uint32_t count;
    out->init_arg = (mesh_term){NULL, 0, NULL};
    if (mesh_read_list(&r, &count) != MESH_OK || (count != 4 && count != 5) ||
        mesh_read_binary(&r, &out->id) != MESH_OK || mesh_read_term(&r, &out->payload) != MESH_OK ||
        mesh_read_atom(&r, &module) != MESH_OK || mesh_read_atom(&r, &capability) != MESH_OK ||
        (count == 5 && mesh_read_term(&r, &out->init_arg) != MESH_OK) || mesh_read_empty(&r) != MESH_OK)
        return false;
    return arguments_is_id(out->id) && arguments_copy_name(name_without_elixir(module), &out->module) &&
           arguments_copy_name(capability, &out->capability);
}

/* ---- remote supervisors ---- */

static bool arguments_read_options(mesh_term options, struct child_arguments *out)
{
    mesh_term name;
    mesh_bytes atom;
    if (mesh_match(options, "[]") == MESH_OK)
        return true;
    if (mesh_match(options, "[{:name, ~t}]", &name) != MESH_OK)
        return false;
    if (mesh_match(name, "{:global, ~t}", &out->global) == MESH_OK)
        return true;
    return (mesh_match(name, "~a", &atom) == MESH_OK || mesh_match(name, "{:local, ~a}", &atom) == MESH_OK) &&
           arguments_copy_name(atom, &out->name);
}

bool arguments_child(mesh_term args, struct child_arguments *out)
{
    mesh_term module, options;
    mesh_bytes text;
    *out = (struct child_arguments){.name = {""}};
    if (mesh_match(args, "{~p, [~t, ~t]}", &out->parent, &module, &out->init_arg) != MESH_OK &&
        (mesh_match(args, "{~p, [~t, ~t, ~t]}", &out->parent, &module, &out->init_arg, &options) != MESH_OK ||
         !arguments_read_options(options, out)))
        return false;
    return arguments_read_text(module, &text) && arguments_copy_name(name_without_elixir(text), &out->module);
}
