/* Fuzz target for the arguments of the remote admin functions. Any term must parse as a valid form or be rejected. */
#include "fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "node/admin/arguments.h"
#include "node/storage/find_query.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static void check_name(const struct name_argument *name)
{
    size_t len = strnlen(name->text, sizeof name->text);
    must(len > 0 && len < sizeof name->text);
}

static void check_view(mesh_term args, const void *data, size_t len)
{
    const uint8_t *at = data;
    must(len > 0 && at >= args.data && len <= args.len && at <= args.data + (args.len - len));
}

static void check_request(mesh_term args, bool timed)
{
    struct request_arguments r;
    if (!arguments_request(args, timed, &r))
        return;
    check_name(&r.capability);
    check_name(&r.module);
    must(r.id.len <= MESH_ID_MAX);
    check_view(args, r.id.data, r.id.len);
    check_view(args, r.payload.data, r.payload.len);
    check_view(args, r.init_arg.data, r.init_arg.len);
    must(mesh_term_check(r.payload.data, r.payload.len, NULL, NULL) == MESH_OK);
    must(mesh_term_check(r.init_arg.data, r.init_arg.len, NULL, NULL) == MESH_OK);
    must(timed ? r.timeout_ms >= 1 && r.timeout_ms <= ARGUMENTS_TIMEOUT_MAX_MS : r.timeout_ms == 0);
}

static void check_child(mesh_term args)
{
    struct child_arguments c;
    if (!arguments_child(args, &c))
        return;
    check_name(&c.module);
    must(c.global.len == 0 || c.name.text[0] == '\0');
    must(strnlen(c.name.text, sizeof c.name.text) < sizeof c.name.text);
    check_view(args, c.init_arg.data, c.init_arg.len);
    if (c.global.len > 0)
        check_view(args, c.global.data, c.global.len);
}

static void check_query(mesh_term args)
{
    static struct find_query q;
    mesh_term term;
    if (mesh_match(args, "[~t]", &term) != MESH_OK || find_query_read(term, &q) != MESH_OK)
        return;
    must(q.capability[0] != '\0' && q.module[0] != '\0' && q.tag[0] != '\0');
    for (int c = 0; c < FIND_CONDITIONS; c++)
        must(q.conditions[c].len <= STORE_TABLE_KEY_MAX);
    must(q.after_value.len <= STORE_TABLE_KEY_MAX && q.after_id_len <= MESH_ID_MAX);
    must(q.limit >= 1 && q.limit <= MESH_FIND_LIMIT_MAX && q.timeout_ms >= 1);
}

static void check_table(mesh_term args)
{
    struct table_argument t;
    if (!arguments_table(args, &t))
        return;
    check_name(&t.table);
    must(t.limit >= 1 && t.limit <= ARGUMENTS_ROWS_MAX);
    if (t.from.len > 0)
        check_view(args, t.from.data, t.from.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_term args = {.data = data, .len = size};
    struct name_argument name, node;
    struct process_argument process;
    struct path_argument path;
    uint32_t timeout_ms;
    if (mesh_term_check(data, size, NULL, NULL) != MESH_OK)
        return 0;
    check_request(args, true);
    check_request(args, false);
    check_child(args);
    check_query(args);
    check_table(args);
    if (arguments_name(args, &name))
        check_name(&name);
    if (arguments_name_node(args, &name, &node)) {
        check_name(&name);
        check_name(&node);
    }
    if (arguments_process(args, &process)) {
        check_name(&process.capability);
        check_name(&process.module);
        must(process.id.len >= 1 && process.id.len <= MESH_ID_MAX);
    }
    if (arguments_path(args, &path))
        must(path.text[0] == '/' && strlen(path.text) < sizeof path.text);
    if (arguments_timeout(args, &timeout_ms, &(bool){false}))
        must(timeout_ms >= 1 && timeout_ms <= ARGUMENTS_TIMEOUT_MAX_MS);
    return 0;
}
