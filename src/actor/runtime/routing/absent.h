/* Absent classes, through which a node calls modules and capabilities that only other nodes have.
 *
 * Their names come from callers and may be anything, so no table keeps them. An absent class is a reference-counted
 * object that lives as long as a request or a worker's cache needs it.
 *
 * Absent classes with the same names share only an index, which selects the statistics and the cached routes. Each
 * capability in the cluster gets an index, as does each local module that is called in it. An index is reused once its
 * capability has gone. All other names share CLASS_UNLISTED, whose routes are not cached. */
#ifndef ACTOR_RUNTIME_ROUTING_ABSENT_H
#define ACTOR_RUNTIME_ROUTING_ABSENT_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/actor.h"

struct absent_table;
struct runtime;
struct worker;

struct absent_table *absent_create(void);
/* Frees the table, after the last absent class was released. */
void absent_destroy(struct absent_table *table);

/* The names in a request. module and capability are their local definitions; at least one is NULL. */
struct absent_names {
    const char *module_name, *capability_name;
    const struct module *module;
    struct capability *capability;
};

/* Returns a new absent class with one reference. Thread-safe; the caller must hold no lock. */
struct class *absent_class(struct runtime *rt, const struct absent_names *names);

void absent_count(const struct worker *w, const struct class *class, int change); /* class_count, for an absent class */

/* Takes (1) or drops (-1) a reference to a class, which may be NULL. Does nothing unless the class is absent. w: the
 * running worker, after worker_enter, or NULL. Thread-safe. */
static ON_PATH void class_count(const struct worker *w, const struct class *class, int change)
{
    if (__builtin_expect(class != NULL && class->absent, 0))
        absent_count(w, class, change);
}

static inline void class_hold(const struct class *class)
{
    class_count(NULL, class, 1);
}

static inline void class_release(const struct class *class)
{
    class_count(NULL, class, -1);
}

/* Drops a message's reference to an absent class, if it has one. Unlike message_put, this needs no atomic operation on
 * a worker. */
static ON_PATH void class_release_from(const struct worker *w, struct message *m)
{
    if (__builtin_expect(m->class != NULL && m->class->absent, 0)) {
        absent_count(w, m->class, -1);
        m->class = NULL;
    }
}

/* Gives w, the worker that caches an absent class, a stock of 2^62 references. class_count on w then uses the stock,
 * and needs no atomic operation. That worker calls this again with w NULL to drop the stock. class may be NULL. */
void class_set_keeper(const struct class *class, const struct worker *w);

/* Calls visit for each absent class index that matches a capability and a module (NULL: any), and returns their number.
 * Holds a lock meanwhile, so that no statistics move between indexes. */
uint32_t absent_each_index(struct runtime *rt, const char *capability, const struct module *module,
                           void (*visit)(struct runtime *rt, void *context, uint32_t index), void *context);

enum { ABSENT_ERRORS_MAX = 256 }; /* the most (capability, module) pairs whose errors are counted separately */

/* Counts an error under the names of an absent class, since several modules may share its index. Returns false, without
 * counting, if no node has these names or the table is full. Thread-safe; takes a leaf lock. */
bool absent_count_error(struct runtime *rt, const struct class *class, int error);

/* Calls visit with the error counts of each capability and module, under a leaf lock. The names live as long as rt. */
void absent_each_errors(struct runtime *rt,
                        void (*visit)(void *context, const char *capability, const char *module,
                                      const uint64_t *errors),
                        void *context);

#endif
