/* The atom nil as a constant term: the placeholder for an absent payload, reason or call. */
#ifndef BASE_TERM_NIL_H
#define BASE_TERM_NIL_H

#include <stdint.h>

#include <mesh/term.h>

static inline mesh_term term_nil(void)
{
    static const uint8_t nil[] = {119, 3, 'n', 'i', 'l'};
    return (mesh_term){.data = nil, .len = sizeof nil, .owner = MESH_TERM_SOUND};
}

/* Returns nil if the term is absent. Otherwise returns the term, which must be valid, flagged to skip validation. */
static inline mesh_term term_or_nil(mesh_term term)
{
    return term.data != NULL ? (mesh_term){.data = term.data, .len = term.len, .owner = MESH_TERM_SOUND} : term_nil();
}

#endif
