/* The meaning of a call's error, as mesh/call.h promises it. */
#ifndef TESTS_PROPERTY_FATE_H
#define TESTS_PROPERTY_FATE_H

#include <mesh/error.h>

/* The fate of a call, in this order: it has no outcome yet, was handled, has had no effect, or may have been
 * handled. */
enum call_fate { FATE_OPEN, FATE_DONE, FATE_REFUSED, FATE_UNKNOWN, FATES };

static inline enum call_fate fate_of(int error)
{
    switch (error) {
    case MESH_OK:
        return FATE_DONE;
    case MESH_ETIMEOUT:
    case MESH_ELOST:
    case MESH_ECRASHED:
    case MESH_ENOREPLY:
    case MESH_ESTOPPING:
        return FATE_UNKNOWN;
    default:
        return FATE_REFUSED;
    }
}

#endif
