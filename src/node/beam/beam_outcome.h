/* Decoder for the result of a request to a shard's owner process on an Elixir Mesh node. erpc calls the owner from a
 * temporary process, whose exit reason carries the result:
 *
 *      {Ref, return, {ok, Pid, Reply}}      the reply, and the actor that sent it
 *      {Ref, return, ok}                    a cast was forwarded
 *      {Ref, return, {error, Reason}}       the actor did not start
 *      {Ref, exit, {R, {'Elixir.GenServer', call, [{via, ...} | _]}}}
 *                                           the owner exited with R or, if R has this form too, the actor did
 *      {Ref, error, Reason, Stack}          ActorOwner itself failed, for instance on a node without Mesh
 *      anything else                        the erpc process was killed */
#ifndef NODE_BEAM_BEAM_OUTCOME_H
#define NODE_BEAM_BEAM_OUTCOME_H

#include <mesh/call.h>

struct beam_outcome {
    int error;
    bool retry;      /* the failed request was certainly not handled, and is safe to retry */
    mesh_term value; /* the reply or the error reason; may be empty */
    mesh_term pid;   /* the actor that replied; empty if unknown */
};

/* Decodes the validated reason of a DOWN. The terms in *o point into `down` or into `space`, an empty buffer, so both
 * must outlive *o. Pure. */
void beam_outcome_read(mesh_term down, struct beam_outcome *o, mesh_buf *space);

#endif
