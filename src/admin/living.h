/* A look at a process that lives on this node, for people: it is not started, and does not notice. */
#ifndef ADMIN_LIVING_H
#define ADMIN_LIVING_H

#include <mesh/module.h>
#include <mesh/term.h>

#include "admin/arguments.h"

struct runtime;

struct living {
    bool alive;
    bool busy;         /* it has not answered: a handler runs, or waits for something */
    uint64_t since_ms; /* when this life began, since 1970; 0: not known */
    mesh_buf state;    /* that of now; empty: not known. The caller's to end, in any case */
};

/* Asks the process of a number as OTP's sys does (runtime/sys.h), and waits for the answer, which replaces the content
 * of the buffer. Blocks. MESH_ENOPROCESS; MESH_ETIMEOUT: it is busy; MESH_ENOMEM. */
int living_ask_number(struct runtime *rt, uint64_t number, mesh_term request, uint32_t timeout_ms, mesh_buf *answer);

/* Asks a process, and waits for a moment. Blocks: for threads that may. */
void living_look(struct runtime *rt, const struct process_argument *process, struct living *living);

/* The number of a process, if it lives here; else 0. */
uint64_t living_number(struct runtime *rt, const mesh_store_key *key);

enum { LIVING_WEIGHED_MAX = 128 };

/* Asks at most so many processes at once for their snapshots, and gives the size of each; 0 for those that do not
 * answer within a moment. Blocks. */
void living_weigh(struct runtime *rt, const uint64_t *numbers, size_t count, uint64_t *bytes);

/* Logs that a process was ended from outside, and how. */
void living_log_end(struct runtime *rt, const struct process_argument *process, const char *how);

#endif
