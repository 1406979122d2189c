/* How a request to the owner of a shard on a BEAM node has ended. erpc has called the owner in a process of its own,
 * and the reason with which that process has ended tells the outcome:
 *
 *     {Ref, return, {ok, Pid, Reply}}      the reply, and the process that gave it
 *     {Ref, return, ok}                    a cast was handed on
 *     {Ref, return, {error, Reason}}       the process did not start
 *     {Ref, exit, {R, {'Elixir.GenServer', call, [{via, ...} | _]}}}
 *                                          the owner ended with R; or, if R has this form itself, the owner called the
 *                                          process, and that ended
 *     {Ref, error, Reason, Stack}          ActorOwner itself failed: for instance, the node has no Mesh
 *     anything else                        the process of erpc was ended from outside
 *
 * A pure function. */
#ifndef NODE_WIRE_BEAM_OUTCOME_H
#define NODE_WIRE_BEAM_OUTCOME_H

#include <mesh/call.h>

struct beam_outcome {
    int error;
    bool again;      /* after an error: the request was certainly not handled, and may be tried again */
    mesh_term value; /* the reply, or the reason; empty: there is none */
    mesh_term pid;   /* the process that answered; empty: none, or it is not known */
};

/* Reads the reason of a DOWN, a checked term. The terms of *o are views of it, or of what is put into space, an empty
 * buffer: both have to stay as long as *o is used. */
void beam_outcome_read(mesh_term down, struct beam_outcome *o, mesh_buf *space);

#endif
