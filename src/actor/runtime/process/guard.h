/* Guard bytes after the state of a process, which identify the code that writes beyond its state.
 *
 * Without them an overrun usually faults later, in a neighbour. The bytes exist only on a node with the option
 * guard_states, which checks them around each callback, and in builds with AddressSanitizer, which poisons them. Other
 * nodes pay nothing for each message: the checks are wrappers that replace a module's callbacks when it is registered.
 * The same wrappers detect the programming mistakes that are costly to check for (hazards/hazards.h). */
#ifndef ACTOR_RUNTIME_PROCESS_GUARD_H
#define ACTOR_RUNTIME_PROCESS_GUARD_H

#include <stdint.h>

#include <mesh/module.h>

struct actor;
struct runtime;

/* Returns the number of guard bytes that follow a state which ends at this offset in its actor; 0 for none. */
uint32_t guard_bytes_after(const struct runtime *rt, uint32_t state_end);

/* Returns the number of guard bytes behind a separately allocated state (instance.h). AddressSanitizer needs none. */
uint32_t guard_bytes_of_instance(const struct runtime *rt);

/* Writes the pattern into the guard bytes of a new actor (which must have some) or of a separately allocated state. */
void guard_arm(struct actor *a);

/* Replaces the callbacks in ops with wrappers that check the guard bytes around the originals in module->given. If the
 * bytes have changed, a wrapper prints the module, the id and the offset to standard error, and aborts. */
void guard_wrap(mesh_module *ops);

/* Reports that user code has overwritten the library's data between a state and its guard bytes, and aborts. */
_Noreturn void guard_report_overrun(struct actor *a, size_t offset);

#endif
