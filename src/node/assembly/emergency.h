/* The emergency drain after a fatal signal (actor/runtime/crash/crash_drain.h). */
#ifndef NODE_ASSEMBLY_EMERGENCY_H
#define NODE_ASSEMBLY_EMERGENCY_H

struct runtime;

/* Drains a node after a fatal signal: hands the processes to peers, saves the remaining ones, and sends the last
 * replies. Frees nothing, and returns by the drain's last deadline. Installed as crash_state.drain. */
void emergency_drain(struct runtime *rt);

#endif
