/* Two modules that pass a message on in any way there is, for tests of traces: Courier, and Keeper, which is durable.
 *
 * [How, Capability, Module, Id, Rest] has Rest sent to that process. How is :call, :cast or :post; :task or
 * :blocking for a cast from there; :untraced for one outside of the trace; :gen_call or :gen_cast for Id as a
 * name that is registered on the node Capability. :register makes the id such a name, :log writes to the log, :crash
 * crashes, and all else does nothing. A call is answered with the handler's traceparent, or "". A process with the id
 * "unwilling" does not start. */
#ifndef TESTS_UNIT_TRACE_COURIER_H
#define TESTS_UNIT_TRACE_COURIER_H

#include <mesh.h>

extern const mesh_module courier_module, keeper_module;

#endif
