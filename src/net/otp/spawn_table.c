/* Hash table of remotely callable functions. Only local code adds keys, so the hash needs no secret. */
#include "net/otp/spawn.h"

#include <stdlib.h>

#include <mesh/error.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "base/util/siphash.h"

struct spawn_entry {
    struct hash_node hashed;
    mesh_bytes module, name; /* views of the strings in function */
    struct spawn_function function;
};

static uint64_t spawn_table_hash_of(mesh_bytes module, mesh_bytes name, uint32_t arity)
{
    const uint64_t of_module = siphash13((struct siphash_key){0, 0}, module.data, module.len);
    return siphash13((struct siphash_key){of_module, arity}, name.data, name.len);
}

static struct spawn_entry *spawn_table_look_up(const struct spawn_table *t, uint64_t hash, mesh_bytes module,
                                               mesh_bytes name, uint32_t arity)
{
    for (struct hash_node *n = hash_table_find(&t->entries, hash); n != NULL; n = hash_table_find_next(n)) {
        struct spawn_entry *e = container_of(n, struct spawn_entry, hashed);
        if (e->function.arity == arity && bytes_equal(e->name, name) && bytes_equal(e->module, module))
            return e;
    }
    return NULL;
}

static struct spawn_entry *spawn_table_entry_of(const struct spawn_function *f)
{
    struct spawn_entry *e = must_calloc(1, sizeof *e);
    e->module = mesh_str(f->module);
    e->name = mesh_str(f->function);
    e->hashed.hash = spawn_table_hash_of(e->module, e->name, f->arity);
    e->function = *f;
    return e;
}

int spawn_table_add(struct spawn_table *t, const struct spawn_function *functions, size_t count)
{
    struct spawn_entry **added = must_calloc(count + 1, sizeof *added);
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        added[i] = spawn_table_entry_of(&functions[i]);
    spin_lock(&t->lock);
    for (; n < count; n++) {
        const struct spawn_entry *e = added[n];
        if (spawn_table_look_up(t, e->hashed.hash, e->module, e->name, e->function.arity) != NULL)
            break;
        hash_table_must_add(&t->entries, &added[n]->hashed);
    }
    const int rc = n == count ? MESH_OK : MESH_EEXISTS;
    while (rc != MESH_OK && n > 0)
        hash_table_remove(&t->entries, &added[--n]->hashed);
    spin_unlock(&t->lock);
    for (size_t i = 0; rc != MESH_OK && i < count; i++)
        free(added[i]);
    free(added);
    return rc;
}

void spawn_table_remove(struct spawn_table *t, mesh_bytes module, mesh_bytes function, uint32_t arity)
{
    const uint64_t hash = spawn_table_hash_of(module, function, arity);
    spin_lock(&t->lock);
    struct spawn_entry *e = spawn_table_look_up(t, hash, module, function, arity);
    hash_table_remove(&t->entries, &e->hashed);
    spin_unlock(&t->lock);
    free(e);
}

bool spawn_table_find(struct spawn_table *t, mesh_bytes module, mesh_bytes function, uint32_t arity,
                      struct spawn_function *out)
{
    const uint64_t hash = spawn_table_hash_of(module, function, arity);
    spin_lock(&t->lock);
    const struct spawn_entry *e = spawn_table_look_up(t, hash, module, function, arity);
    if (e != NULL)
        *out = e->function;
    spin_unlock(&t->lock);
    return e != NULL;
}

static void spawn_table_free_entry(struct hash_node *node)
{
    free(container_of(node, struct spawn_entry, hashed));
}

void spawn_table_fini(struct spawn_table *t)
{
    hash_table_fini(&t->entries, spawn_table_free_entry);
}
