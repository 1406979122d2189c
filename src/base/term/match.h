/* State of one mesh_match call, shared by the linear matcher (match.c) and the structural one (structure.c). */
#ifndef BASE_TERM_MATCH_H
#define BASE_TERM_MATCH_H

#include "base/term/pattern.h"

/* The value that a placeholder such as ~i has matched. It is written to the argument once the whole pattern matches. */
struct capture {
    union {
        int64_t i; /* a bool or an integer; an unsigned one is cast to int64_t */
        double f;
        mesh_bytes bytes;  /* a binary, an atom's name or a term */
        const uint8_t *at; /* the start of a pid, of a reference, or of the rest of a list */
    } as;
    const uint8_t *end; /* the end of the term at as.at */
    bool rest;          /* if true, the value is a list's last `left` elements, at as.at (bare bytes if `string`) */
    bool string;
    uint32_t left;
};

struct match {
    const struct mesh_pattern *pattern;
    const uint8_t *code_end;
    const mesh_arg *args;
    uint32_t next; /* index of the next placeholder */
    int error;     /* MESH_OK or MESH_ENOMEM */
    struct capture capture[MESH_PATTERN_MAX_HOLES];
};

/* Captures the term at t for a placeholder whose argument has this type. Returns the term's end, or NULL if the term
 * has the wrong type or is out of range. */
const uint8_t *match_capture(struct capture *f, uint8_t hole, enum mesh_arg_type type, const uint8_t *t,
                             const uint8_t *end);

/* Matches the term at *t against the pattern at *code by structure, and advances both. Recurses over the pattern. */
bool match_structure(struct match *m, const uint8_t **code, const uint8_t **t, const uint8_t *end);

#endif
