/* What durable processes have to do at a time, also while they sleep: their reminders, and posts that are still to be
 * sent. Each gets a MESSAGE_DUE when its time has come, which starts it if it does not run.
 *
 * The store has the times. The agenda has those of the next minute: it asks when shards have come to this node, when a
 * time in the store comes near, and every AGENDA_EVERY_MS if other nodes write to the store, too. It always asks from
 * the beginning, since what is saved later may be due sooner. What a process of this node plans it adds itself. A
 * message too many does no harm: the process looks what is due. A look that fails is repeated until the store answers.
 *
 * Times in the store are of the wall clock, and the agenda's timers are monotonic. It compares the two clocks every
 * second while anything is scheduled, and asks the store again when the wall clock has stepped.
 *
 * Many processes are woken as shards are moved: a few at a time (sweep.h), so that calls are served meanwhile. So long
 * the store is not asked, since it would name them again; but no longer than for seconds. */
#ifndef DURABLE_AGENDA_H
#define DURABLE_AGENDA_H

#include <stdint.h>

#include <mesh/bytes.h>

struct agenda;
struct class;
struct runtime;

enum { AGENDA_EVERY_MS = 30000, AGENDA_AHEAD_MS = 60000 };

/* Any thread, like the next; takes a lock of its own. at_ms: since 1970; 0: now. */
void agenda_add(struct runtime *rt, struct class *class, mesh_bytes id, uint64_t at_ms);

/* Shards or modules have come: asks the store soon. Without a store nothing happens. */
void agenda_look(struct runtime *rt);

/* Compares the clocks now. For the test kit, where an agenda does not poll: tests let months pass. */
void agenda_check_clock(struct runtime *rt);

/* When no thread uses it any more. NULL is allowed. */
void agenda_free(struct agenda *agenda);

#endif
