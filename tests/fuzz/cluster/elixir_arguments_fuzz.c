/* Fuzz target for the arguments that Elixir Mesh 0.1.4 sends. Any term must parse as a valid form or be rejected. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "base/term/items.h"
#include "cluster/elixir/read.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static void check_name(mesh_term args, mesh_bytes name)
{
    const uint8_t *at = name.data;
    must(name.len > 0 && name.len <= ELIXIR_NAME_MAX_BYTES && memchr(name.data, '\0', name.len) == NULL);
    must(at >= args.data && name.len <= args.len && at <= args.data + (args.len - name.len));
}

static void check_names(mesh_term args, const struct elixir_names *names)
{
    must(names->count <= ELIXIR_CAPABILITIES_MAX);
    for (size_t i = 0; i < names->count; i++)
        check_name(args, names->at[i]);
}

static bool same(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && memcmp(a.data, b.data, a.len) == 0;
}

static void check_stop(mesh_term args)
{
    struct elixir_shards *sets;
    size_t count;
    if (!elixir_read_stop(args, &sets, &count))
        return;
    must(count <= ELIXIR_CAPABILITIES_MAX);
    for (size_t i = 0; i < count; i++) {
        bool any = false;
        check_name(args, sets[i].capability);
        for (size_t w = 0; w < ELIXIR_WORDS && !any; w++)
            any = sets[i].bits[w] != 0;
        must(any);
        for (size_t k = 0; k < i; k++)
            must(!same(sets[i].capability, sets[k].capability));
    }
    free(sets);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const mesh_term args = {.data = data, .len = size};
    struct elixir_names names;
    mesh_bytes name;
    bool listed;
    if (mesh_term_check(data, size, NULL, NULL) != MESH_OK)
        return 0;
    if (elixir_read_update(args, &name, &names)) {
        check_name(args, name);
        check_names(args, &names);
    }
    if (elixir_read_mode(args, &names))
        check_names(args, &names);
    if (elixir_read_name(args, &name))
        check_name(args, name);
    if (elixir_read_names(args, &names) && names.count < ELIXIR_CAPABILITIES_MAX)
        must(elixir_read_listed(args, "a@h", &listed));
    for (struct item_cursor at = items_of(args); elixir_read_next(&at, &name);)
        check_name(args, name);
    must(elixir_read_settings(args) <= ELIXIR_SHARDS_MAX);
    check_stop(args);
    return 0;
}
