/* What OTP's sys asks of processes. */
#ifndef RUNTIME_SYS_H
#define RUNTIME_SYS_H

#include <mesh/module.h>

/* Answers a request in place of one of the process's handlers: it runs as they do, but may not suspend. */
void sys_handle(struct mesh_process *self, const void *state, mesh_from from, mesh_term request);

#endif
