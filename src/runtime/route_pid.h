/* From a pid to its process, by its number (runtime_number): messages, and looks at processes. */
#ifndef RUNTIME_ROUTE_PID_H
#define RUNTIME_ROUTE_PID_H

#include <stdbool.h>
#include <stdint.h>

struct class;
struct message;
struct runtime;
struct worker;

/* Pushes a message to a process by number. MESH_ENOPROCESS, MESH_EBUSY. Signals are never refused as busy. w: the
 * running worker or NULL. */
int route_to_pid(struct runtime *rt, struct worker *w, uint64_t number, struct message *m);

/* Whether a process has that number and lives; whoever has been told of its end finds it dead. Any thread. */
bool route_is_alive(struct runtime *rt, uint64_t number);

/* What a process does. */
enum process_activity {
    ACTIVITY_IDLE,
    ACTIVITY_RUNNING,   /* a handler runs, or is about to */
    ACTIVITY_SUSPENDED, /* a handler is suspended: in a call, for example */
};

/* What can be seen of a process. */
struct process_info {
    const struct class *class;
    uint32_t messages; /* that wait for it */
    uint16_t id_len;
    enum process_activity activity;
    uint32_t last_use; /* in ticks, as a MESSAGE_PASSIVATE names it */
};

/* Looks at the process of a number. id: gets its id, of id_len bytes, or NULL. False: it has ended. Any thread. */
bool route_inspect(struct runtime *rt, uint64_t number, struct process_info *info, char *id);

/* Where the handler of the process of a number is suspended, as actor->waiting has it; 0: nowhere, or the process has
 * ended. Any thread; on the worker that it names, between two handlers, it holds until the next. */
uint32_t route_waiting(struct runtime *rt, uint64_t number);

#endif
