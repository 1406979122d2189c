/* The system messages of OTP's sys module, which a process answers in mailbox order, on its coroutine. */
#ifndef ACTOR_RUNTIME_PROCESS_SYS_H
#define ACTOR_RUNTIME_PROCESS_SYS_H

#include <mesh/module.h>
#include <mesh/term.h>

struct mesh_process;

/* Answers a system message of OTP's sys module, such as get_state. */
void sys_handle(struct mesh_process *self, mesh_from from, mesh_term request);

#endif
