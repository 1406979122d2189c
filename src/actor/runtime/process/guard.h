/* Guard bytes behind the state of a process, which identify the code that writes beyond its state.
 *
 * Without them an overrun usually faults later, in a neighbour. They exist only on a node with the option guard_states,
 * which checks them around each callback, and in builds with AddressSanitizer, which poisons them. Other nodes pay
 * nothing for each message: the checks are wrappers that replace a module's callbacks when it is registered. The same
 * wrappers look for the hazards that cost time to detect (hazards/hazards.h). */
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

/* Fills the guard of a new actor whose class has one, or of a new separate state. */
void guard_arm(struct actor *a);

/* Replaces the callbacks in ops with ones that check the guard, and call those of the module's `given`. If the guard
 * has changed, they print the module, the id and the offset to standard error, and abort. */
void guard_wrap(mesh_module *ops);

/* Reports, like a changed guard, a write to the library's own data between a state and its guard, and aborts. */
_Noreturn void guard_report_overrun(struct actor *a, size_t offset);

#endif
