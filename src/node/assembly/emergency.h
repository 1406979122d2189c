/* The steps of the emergency drain, by which a node ends after a fatal signal in user code
 * (actor/runtime/crash/crash_drain.h). */
#ifndef NODE_ASSEMBLY_EMERGENCY_H
#define NODE_ASSEMBLY_EMERGENCY_H

struct runtime;

/* Hands the node's processes to its peers, saves those that are left, and sends the last replies. It frees nothing,
 * and returns by the drain's last deadline. For crash_state.drain. */
void emergency_drain(struct runtime *rt);

#endif
