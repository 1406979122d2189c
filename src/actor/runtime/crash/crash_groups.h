/* The crashes of a node's processes, counted by module and reason, for operators. Thread-safe.
 *
 * Reasons often contain an id or a number, so they are compared by their pattern: the printed reason with those parts
 * replaced. A module has at most CRASH_GROUPS_PER_MODULE patterns, and one more group for all its other reasons, so it
 * cannot displace the groups of other modules. A full table forgets the group that has been quiet for longest. */
#ifndef ACTOR_RUNTIME_CRASH_CRASH_GROUPS_H
#define ACTOR_RUNTIME_CRASH_CRASH_GROUPS_H

#include <stdint.h>

#include <mesh/bytes.h>

struct class;
struct crash_groups;

enum { CRASH_GROUPS_MAX = 128, CRASH_GROUPS_PER_MODULE = 16, CRASH_REASON_SIZE = 256 };

#define CRASH_GROUP_QUIET_NS UINT64_C(600000000000) /* after this long without a crash, a pattern may be replaced */

struct crash_group {
    uint64_t crashes;
    char pattern[CRASH_REASON_SIZE]; /* "" in the group for a module's remaining reasons */

    /* The fields below describe the group's latest crash. */
    const struct class *class;
    uint64_t last_ns;
    mesh_bytes id;
    char reason[CRASH_REASON_SIZE];
};

struct crash_groups *crash_groups_create(void);
void crash_groups_destroy(struct crash_groups *groups);

/* Counts a crash. The node must have the class's module and capability. reason is a printed term of 1 to
 * CRASH_REASON_SIZE - 1 bytes. If memory is exhausted, only the log and the counters have the crash. */
void crash_groups_note(struct crash_groups *groups, const struct class *class, mesh_bytes id, const char *reason,
                       uint64_t now_ns);

/* Calls visit for each group, in no order, under a leaf lock. */
void crash_groups_each(struct crash_groups *groups, void (*visit)(void *context, const struct crash_group *group),
                       void *context);

/* Writes the pattern of a printed reason, in which "*" replaces the parts that vary: words with a digit, the process's
 * id, and nested strings without a space. Consecutive parts become one "*". An atom such as :utf8 is kept. */
void crash_pattern_of(const char *reason, mesh_bytes id, char pattern[CRASH_REASON_SIZE]);

#endif
