/* Routing of messages to a process by the number of its pid (runtime_number), and inspection of processes. */
#ifndef ACTOR_RUNTIME_ROUTING_ROUTE_PID_H
#define ACTOR_RUNTIME_ROUTING_ROUTE_PID_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct class;
struct message;
struct runtime;
struct worker;

/* Pushes a message. Fails with MESH_ENOPROCESS or, unless m is a signal, MESH_EBUSY. w: the running worker or NULL. */
int route_to_pid(struct runtime *rt, struct worker *w, uint64_t number, struct message *m);

/* Like route_to_pid, for the info of a fired timer, whose receiver is m->pid. No limit refuses it. */
int route_timer(struct runtime *rt, struct worker *w, struct message *m);

/* Clears ACTOR_ENDING, so that the process may make calls again. Call it on its coroutine, after it has dequeued,
 * unlinked or trapped the exit signal. Does nothing if it is ending or overdue, or another such signal is queued. */
void route_end_interruption(struct runtime *rt, struct actor *a);

/* Whether the process is alive. This turns false before any monitor or link is notified of the end. Thread-safe. */
bool route_is_alive(struct runtime *rt, uint64_t number);

/* Marks a process as overdue (overdue.c), but does not interrupt its wait. Returns false if it is already marked or is
 * not running, or if this node holds its shard. Thread-safe. */
bool route_mark_overdue(struct runtime *rt, uint64_t number);

enum process_activity {
    ACTIVITY_IDLE,
    ACTIVITY_RUNNING,   /* a handler is running or scheduled */
    ACTIVITY_SUSPENDED, /* a handler is waiting, for example for the reply to a call */
};

struct process_info {
    const struct class *class;
    uint32_t messages; /* the number of messages in the mailbox */
    uint32_t taken;    /* counts the messages that have left the mailbox, and may wrap */
    uint32_t waiting;  /* a copy of actor->waiting; on the worker that it names, valid until another handler runs */
    uint16_t id_len;
    enum process_activity activity;
    uint32_t last_use; /* when the process last handled a message, in ticks of 2^TICK_SHIFT ns */
    bool has_deferred; /* the process owes deferred replies */
};

/* Describes a process, and copies its id_len bytes to id unless that is NULL. False: it has ended. Thread-safe. */
bool route_inspect(struct runtime *rt, uint64_t number, struct process_info *info, char *id);

#endif
