/* Decoders for the arguments and results of Elixir Mesh's rpcs. See read.h. */
#include "cluster/elixir/read.h"

#include <stdlib.h>
#include <string.h>

#include "base/term/items.h"
#include "base/util/array.h"
#include "base/util/bytes.h"

static bool elixir_read_is_name(mesh_bytes name)
{
    return name.len > 0 && name.len <= ELIXIR_NAME_MAX_BYTES && memchr(name.data, '\0', name.len) == NULL;
}

bool elixir_read_names(mesh_term list, struct elixir_names *names)
{
    struct item_cursor at = items_of(list);
    struct elixir_names found = {.count = 0};
    for (mesh_bytes name; elixir_read_next(&at, &name);)
        if (found.count < ELIXIR_CAPABILITIES_MAX)
            found.at[found.count++] = name;
    if (!items_ended(at))
        return false;
    *names = found;
    return true;
}

bool elixir_read_listed(mesh_term list, const char *name, bool *listed)
{
    struct item_cursor at = items_of(list);
    bool any = false;
    for (mesh_bytes each; elixir_read_next(&at, &each);)
        any |= bytes_equal_text(each, name);
    if (!items_ended(at))
        return false;
    *listed = any;
    return true;
}

bool elixir_read_next(struct item_cursor *at, mesh_bytes *name)
{
    mesh_term item;
    if (!items_next(at, &item))
        return false;
    if (mesh_match(item, "~a", name) != MESH_OK || !elixir_read_is_name(*name))
        at->rc = MESH_ENOMATCH;
    return at->rc == MESH_OK;
}

bool elixir_read_update(mesh_term args, mesh_bytes *origin, struct elixir_names *names)
{
    mesh_bytes node;
    mesh_term list;
    if (mesh_match(args, "[~a, ~t]", &node, &list) != MESH_OK || !elixir_read_is_name(node) ||
        !elixir_read_names(list, names))
        return false;
    *origin = node;
    return true;
}

bool elixir_read_mode(mesh_term args, struct elixir_names *names)
{
    mesh_term list;
    return mesh_match(args, "[~t]", &list) == MESH_OK && elixir_read_names(list, names);
}

bool elixir_read_name(mesh_term args, mesh_bytes *name)
{
    mesh_bytes found;
    if (mesh_match(args, "[~a]", &found) != MESH_OK || !elixir_read_is_name(found))
        return false;
    *name = found;
    return true;
}

uint32_t elixir_read_settings(mesh_term list)
{
    struct item_cursor at = items_of(list);
    uint32_t shards = ELIXIR_SHARDS;
    for (mesh_term entry, value; items_next(&at, &entry);) {
        if (mesh_match(entry, "{:hash_strategy, ~t}", &value) == MESH_OK &&
            mesh_match(value, "Mesh.Shards.HashStrategy.EventualConsistency") != MESH_OK)
            return 0;
        if (mesh_match(entry, "{:shards, ~t}", &value) == MESH_OK &&
            (mesh_match(value, "~u", &shards) != MESH_OK || shards > ELIXIR_SHARDS_MAX))
            return 0;
    }
    return shards;
}

struct elixir_stopping {
    struct elixir_shards *sets;
    size_t count, capacity;
    size_t last; /* the index of the previous entry's set, which usually matches the next entry too */
};

/* Finds or adds the set of a capability's shards. Returns NULL if there are too many capabilities. */
static struct elixir_shards *elixir_read_set_of(struct elixir_stopping *s, mesh_bytes name)
{
    if (s->count > 0 && bytes_equal(s->sets[s->last].capability, name))
        return &s->sets[s->last];
    for (s->last = 0; s->last < s->count; s->last++)
        if (bytes_equal(s->sets[s->last].capability, name))
            return &s->sets[s->last];
    if (s->count == ELIXIR_CAPABILITIES_MAX)
        return NULL;
    if (s->count == s->capacity)
        ARRAY_MUST_GROW(s->sets, s->capacity, 4);
    s->sets[s->count].capability = name;
    return &s->sets[s->count++];
}

static bool elixir_read_entry(mesh_term entry, struct elixir_stopping *s)
{
    uint64_t shard;
    mesh_bytes name;
    if (mesh_match(entry, "{~u, ~a}", &shard, &name) != MESH_OK || shard >= ELIXIR_SHARDS_MAX ||
        !elixir_read_is_name(name))
        return false;
    struct elixir_shards *set = elixir_read_set_of(s, name);
    if (set != NULL)
        set->bits[shard / 64] |= UINT64_C(1) << shard % 64;
    return set != NULL;
}

static bool elixir_read_list(mesh_term list, struct elixir_stopping *s)
{
    struct item_cursor at = items_of(list);
    for (mesh_term entry; items_next(&at, &entry);)
        if (!elixir_read_entry(entry, s))
            return false;
    return items_ended(at);
}

bool elixir_read_stop(mesh_term args, struct elixir_shards **sets, size_t *count)
{
    struct elixir_stopping s = {.count = 0};
    mesh_term list;
    if (mesh_match(args, "[~t]", &list) != MESH_OK && mesh_match(args, "[~t, _]", &list) != MESH_OK)
        return false;
    if (!elixir_read_list(list, &s)) {
        free(s.sets);
        return false;
    }
    *sets = s.sets;
    *count = s.count;
    return true;
}
