/* The atom nil as a constant term: the placeholder for an absent payload, reason or call. */
#ifndef TERM_NIL_H
#define TERM_NIL_H

#include <stdint.h>

#include <mesh/term.h>

static inline mesh_term term_nil(void)
{
    static const uint8_t nil[] = {119, 3, 'n', 'i', 'l'};
    return (mesh_term){.data = nil, .len = sizeof nil, .owner = MESH_TERM_SOUND};
}

#endif
