/* The methods of a typed C module, prepared for dispatch, and indexed by the types of their frames. Immutable. */
#ifndef ACTOR_RUNTIME_TYPED_METHOD_TABLE_H
#define ACTOR_RUNTIME_TYPED_METHOD_TABLE_H

#include <mesh/describe.h>
#include <mesh/module.h>

#include "base/term/frame/native.h"

struct module;

enum {
    METHOD_TABLE_BUCKETS = 64,
    METHOD_TABLE_ARGUMENT_BYTES = 192, /* larger arguments that are not flat are read into the scratch */
};

struct method_entry {
    struct native_plan plan; /* a copy of the method's plan, with `older` set to NULL */
    mesh_serve_fn_ serve;
    const mesh_typed_method_ *type;
    const mesh_method *method;
    const struct module *module;
    const struct method_entry *next; /* the next entry in the same bucket */
    void *defaults;                  /* the result before the method runs; NULL if that is all zero */
    bool result_has_pointers;
    bool is_const;
    bool is_plain; /* a copy of the module's is_plain */

    /* A *short* reply is :ok, or the frame of a short result (native.h) that fits the node's max_message. */
    uint8_t reply_bytes; /* the length of the short reply; 0 if the method has none */
    uint32_t reply_head; /* the first four bytes of the short reply */

    /* The method is *direct*: its pointers are not watched, it needs no scratch, and it has a short reply, whose result
     * is initially zero. */
    bool is_direct;
    bool needs_no_memory; /* the method is direct and plain, its arguments are flat, and it has no result */
};

struct method_table {
    const struct method_entry *buckets[METHOD_TABLE_BUCKETS];
    size_t count;
    bool has_later;                /* some method of the module replies later */
    struct method_entry entries[]; /* in the order of the module's methods */
};

/* Returns the table of a checked module, or NULL unless that is a typed C actor. It reads the module's `declared`,
 * is_plain and watches_pointers, and keeps its address. Aborts without memory. */
struct method_table *method_table_create(const struct module *module, size_t max_message);

/* Frees a table. NULL is ignored. */
void method_table_destroy(struct method_table *table);

/* Returns the method of a frame of one of the table's types, and NULL for any other non-empty message. */
static ON_PATH const struct method_entry *method_table_find(const struct method_table *table, const uint8_t *message)
{
    if (__builtin_expect(message[0] > FRAME_TAG_CALL, 0))
        return NULL;
    const uint32_t number = load_le32(message) >> 8;
    const struct method_entry *entry = table->buckets[number % METHOD_TABLE_BUCKETS];
    while (entry != NULL && __builtin_expect(entry->plan.number != number, 0))
        entry = entry->next;
    return entry;
}

#endif
