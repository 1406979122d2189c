/* The compiled form of a signature (frame.h): a list of steps, which values.c follows through a frame. Immutable. */
#ifndef BASE_TERM_FRAME_SIGNATURE_H
#define BASE_TERM_FRAME_SIGNATURE_H

#include <stdint.h>

#include <mesh/bytes.h>

enum frame_step_kind {
    FRAME_STEP_END, /* ends a sequence of steps */
    FRAME_STEP_INT,
    FRAME_STEP_UINT,
    FRAME_STEP_FLOAT,
    FRAME_STEP_BOOL,
    FRAME_STEP_BINARY,
    FRAME_STEP_TERM,
    FRAME_STEP_ENUM, /* followed by one FRAME_STEP_END for each value, whose text is its atom, or empty for a gap */
    FRAME_STEP_LIST, /* this kind and the next two are followed by the steps of one element */
    FRAME_STEP_ARRAY,
    FRAME_STEP_OPTIONAL,
};

/* A step stands for constant bytes of the term, such as headers and keys, and then one value. */
struct frame_step {
    uint8_t kind;
    uint8_t size;     /* the fewest bytes that the value takes in a frame; 0 for an array */
    uint16_t span;    /* the distance to the next step of this sequence */
    uint16_t text_at; /* the offset of the constant bytes in the type's `texts` */
    uint16_t text_len;
    uint32_t count; /* the number of an array's elements, or of an enum's values */
};

/* The arguments or the result of a type. The term of a frame with n bytes takes at most base + ratio * n bytes. */
struct frame_part {
    const struct frame_step *steps; /* NULL for the result of a type that has none */
    uint32_t base, ratio;
    /* If all values are numbers, so that any bytes are valid, this is their total size. Otherwise it is UINT32_MAX. */
    uint32_t numbers_len;
};

struct frame_type {
    struct frame_part arguments, result;
    const uint8_t *texts;
    mesh_bytes signature, name;
};

/* Returns the type of a number that frame_intern has returned. */
const struct frame_type *frame_type_at(uint32_t number);

#endif
