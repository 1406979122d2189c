/* Measures and checks the values of a frame, and writes their term, by the steps of its type (signature.h).
 *
 * The functions recurse over the type, at most FRAME_TYPE_DEPTH deep, and never over the bytes. */
#include <assert.h>
#include <math.h>
#include <string.h>

#include "base/term/block.h"
#include "base/term/frame/frame.h"
#include "base/term/frame/signature.h"
#include "base/term/nonfinite.h"
#include "base/term/quick.h"
#include "base/term/wire.h"
#include "base/util/bytes.h"
#include "base/util/minmax.h"

/* If the type's ratio would reserve more than this for a term, the frame is scanned for a closer bound. */
enum { FRAME_LOOSE_ROOM_BYTES = 16384 };

static ON_PATH const struct frame_part *frame_part_for(uint32_t head)
{
    const struct frame_type *type = frame_type_at(head >> 8);
    return (uint8_t)head == FRAME_TAG_RESULT ? &type->result : &type->arguments;
}

static mesh_bytes frame_values_of(mesh_term frame)
{
    return (mesh_bytes){frame.data + FRAME_HEAD_BYTES, frame.len - FRAME_HEAD_BYTES};
}

/* ---- Measuring and checking ---- */

struct frame_scan {
    mesh_bytes rest;
    bool is_trusted;
    uint64_t term_bytes; /* an upper bound on the size of the term so far */
    /* The size of the binaries' content, which has no elements; every other byte of the term may be one. */
    uint64_t binary_bytes;
};

static bool frame_scan_steps(struct frame_scan *s, const struct frame_step *step);

bool frame_may_embed(mesh_bytes term)
{
    const mesh_limits limits = {.depth = FRAME_TERM_DEPTH};
    return quick_check(term.data, term.len) || mesh_term_check(term.data, term.len, &limits, NULL) == MESH_OK;
}

static bool frame_is_number(const struct frame_step *step)
{
    return step->kind >= FRAME_STEP_INT && step->kind <= FRAME_STEP_FLOAT;
}

/* Returns the most bytes that the term of a number takes. */
static uint32_t frame_number_bytes(const struct frame_step *step)
{
    return step->kind == FRAME_STEP_FLOAT ? NONFINITE_TERM_BYTES : step->size + 4U - (step->size == 8);
}

/* Scans a binary or a term. `at` points to its length, and s->rest begins one byte after that length. */
static bool frame_scan_bytes(struct frame_scan *s, const struct frame_step *step, const uint8_t *at)
{
    const mesh_bytes bytes = {at + sizeof(uint32_t), load_le32(at)};
    s->term_bytes += step->size + bytes.len;
    s->binary_bytes += step->kind == FRAME_STEP_BINARY ? bytes.len : 0;
    return bytes_take(&s->rest, bytes.len) != NULL && at[sizeof(uint32_t) + bytes.len] == '\0' &&
           (step->kind == FRAME_STEP_BINARY || s->is_trusted || frame_may_embed(bytes));
}

/* Scans the elements of a list or an array. Each takes at least a byte, so the frame's size bounds the loop. */
static bool frame_scan_elements(struct frame_scan *s, const struct frame_step *element, uint64_t count)
{
    s->term_bytes += 2 + sizeof(uint32_t);
    if (frame_is_number(element) && element[1].kind == FRAME_STEP_END) {
        s->term_bytes += count * (element->text_len + frame_number_bytes(element) + element[1].text_len);
        return bytes_take(&s->rest, count * element->size) != NULL;
    }
    while (count > 0 && frame_scan_steps(s, element))
        count--;
    return count == 0;
}

/* Scans the value of a step, whose first step->size bytes are at `at`. */
static bool frame_scan_value(struct frame_scan *s, const struct frame_step *step, const uint8_t *at)
{
    switch (step->kind) {
    case FRAME_STEP_BOOL:
        s->term_bytes += sizeof "false" + 1;
        return *at <= 1;
    case FRAME_STEP_BINARY:
    case FRAME_STEP_TERM:
        return frame_scan_bytes(s, step, at);
    case FRAME_STEP_ENUM: {
        const uint32_t len = load_le32(at) < step->count ? step[1 + load_le32(at)].text_len : 0;
        s->term_bytes += len;
        return len > 0;
    }
    case FRAME_STEP_LIST:
        return frame_scan_elements(s, step + 1, load_le32(at));
    case FRAME_STEP_ARRAY:
        return frame_scan_elements(s, step + 1, step->count);
    case FRAME_STEP_OPTIONAL:
        s->term_bytes += sizeof "nil" + 1;
        return *at == 0 || (*at == 1 && frame_scan_steps(s, step + 1));
    default:
        s->term_bytes += frame_number_bytes(step);
        return true;
    }
}

static bool frame_scan_steps(struct frame_scan *s, const struct frame_step *step)
{
    for (;; step += step->span) {
        s->term_bytes += step->text_len;
        if (step->kind == FRAME_STEP_END)
            return true;
        const uint8_t *at = bytes_take(&s->rest, step->size);
        if (at == NULL || !frame_scan_value(s, step, at))
            return false;
    }
}

/* Scans all values of a frame, and returns whether they are valid and fit. */
static bool frame_scan_all(struct frame_scan *s, uint32_t head, size_t max_bytes)
{
    const size_t len = FRAME_HEAD_BYTES + s->rest.len;
    const struct frame_step *steps = frame_part_for(head)->steps;
    return len <= max_bytes && steps != NULL && frame_scan_steps(s, steps) && s->rest.len == 0 &&
           (frame_surely_fits(head, len, max_bytes) ||
            (s->term_bytes <= max_bytes && s->term_bytes - s->binary_bytes <= MESH_TERM_MAX_ELEMENTS));
}

ON_PATH bool frame_surely_fits(uint32_t head, size_t len, size_t max_bytes)
{
    const struct frame_part *part = frame_part_for(head);
    return frame_bound_fits(part->base, part->ratio, len, max_bytes);
}

static OFF_PATH bool frame_long_fits(uint32_t head, mesh_bytes values, size_t max_bytes)
{
    return frame_scan_all(&(struct frame_scan){.rest = values, .is_trusted = true}, head, max_bytes);
}

ON_PATH bool frame_fits(mesh_term frame, size_t max_bytes)
{
    const uint32_t head = load_le32(frame.data);
    return frame_surely_fits(head, frame.len, max_bytes) || frame_long_fits(head, frame_values_of(frame), max_bytes);
}

static OFF_PATH bool frame_check_steps(uint32_t head, mesh_bytes values, size_t max_bytes)
{
    return frame_scan_all(&(struct frame_scan){.rest = {values.len > 0 ? values.data : "", values.len}}, head,
                          max_bytes);
}

ON_PATH bool frame_check(uint32_t head, mesh_bytes values, size_t max_bytes)
{
    const uint8_t tag = (uint8_t)head;
    if (tag < FRAME_TAG_MESSAGE || tag > FRAME_TAG_CALL)
        return false;
    const struct frame_part *part = frame_part_for(head);
    if (values.len == part->numbers_len && part->steps != NULL &&
        FRAME_HEAD_BYTES + values.len + part->base <= min_u64(max_bytes, MESH_TERM_MAX_ELEMENTS))
        return true;
    return frame_check_steps(head, values, max_bytes);
}

/* ---- Writing the term of a valid frame ---- */

struct frame_printer {
    const uint8_t *at;
    const uint8_t *texts;
};

static uint8_t *frame_print_steps(struct frame_printer *p, const struct frame_step *step, uint8_t *to);

static uint8_t *frame_print_atom(mesh_bytes name, uint8_t *to)
{
    to[0] = TAG_SMALL_ATOM_UTF8;
    to[1] = (uint8_t)name.len;
    return bytes_put(to + 2, name.data, name.len);
}

static ON_PATH uint8_t *frame_print_text(const struct frame_printer *p, const struct frame_step *step, uint8_t *to)
{
    copy_bytes(to, p->texts + step->text_at, step->text_len);
    return to + step->text_len;
}

static ON_PATH uint8_t *frame_print_number(struct frame_step step, const uint8_t *at, uint8_t *to)
{
    if (step.kind == FRAME_STEP_FLOAT) {
        float single;
        double value;
        if (step.size == sizeof single)
            value = (double)*(float *)memcpy(&single, at, sizeof single);
        else
            memcpy(&value, at, sizeof value);
        if (!isfinite(value))
            return frame_print_atom(nonfinite_name(value), to);
        to[0] = TAG_NEW_FLOAT;
        wire_put_double(to + 1, value);
        return to + 1 + sizeof value;
    }
    const uint64_t bits = step.size == 8   ? load_le64(at)
                          : step.size == 4 ? load_le32(at)
                          : step.size == 2 ? (uint32_t)(at[0] | at[1] << 8)
                                           : at[0];
    const uint64_t sign = UINT64_C(1) << (8 * step.size - 1);
    return step.kind == FRAME_STEP_INT ? wire_put_int(to, (int64_t)((bits ^ sign) - sign)) : wire_put_uint(to, bits);
}

static uint8_t *frame_print_list(struct frame_printer *p, const struct frame_step *element, uint32_t count, uint8_t *to)
{
    if (count > 0) {
        to[0] = TAG_LIST;
        store_be32(to + 1, count);
        to += 1 + sizeof count;
    }
    if (frame_is_number(element) && element->text_len == 0) { /* a struct or a tuple would have a header */
        const struct frame_step number = *element;
        const uint8_t *at = p->at;
        for (; count > 0; count--, at += number.size)
            to = frame_print_number(number, at, to);
        p->at = at;
    }
    for (; count > 0; count--)
        to = frame_print_steps(p, element, to);
    *to = TAG_NIL;
    return to + 1;
}

static ON_PATH uint8_t *frame_print_value(struct frame_printer *p, const struct frame_step *step, uint8_t *to)
{
    const uint8_t *at = p->at;
    p->at += step->size;
    switch (step->kind) {
    case FRAME_STEP_BOOL:
        return *at != 0 ? frame_print_atom(mesh_str("true"), to) : frame_print_atom(mesh_str("false"), to);
    case FRAME_STEP_BINARY:
        to[0] = TAG_BINARY;
        store_be32(to + 1, load_le32(at));
        to += 1 + sizeof(uint32_t);
        __attribute__((fallthrough));
    case FRAME_STEP_TERM:
        p->at += load_le32(at);
        copy_bytes(to, at + sizeof(uint32_t), load_le32(at));
        return to + load_le32(at);
    case FRAME_STEP_ENUM:
        return frame_print_text(p, &step[1 + load_le32(at)], to);
    case FRAME_STEP_LIST:
        return frame_print_list(p, step + 1, load_le32(at), to);
    case FRAME_STEP_ARRAY:
        return frame_print_list(p, step + 1, step->count, to);
    case FRAME_STEP_OPTIONAL:
        return *at != 0 ? frame_print_steps(p, step + 1, to) : frame_print_atom(mesh_str("nil"), to);
    default:
        return frame_print_number(*step, at, to);
    }
}

static uint8_t *frame_print_steps(struct frame_printer *p, const struct frame_step *step, uint8_t *to)
{
    for (;; step += step->span) {
        to = frame_print_text(p, step, to);
        if (step->kind == FRAME_STEP_END)
            return to;
        to = frame_print_value(p, step, to);
    }
}

/* The room includes WIRE_INT_MAX extra bytes, because wire_put_int may write beyond its result. */
size_t frame_term_room(mesh_term frame)
{
    const struct frame_part *part = frame_part_for(load_le32(frame.data));
    struct frame_scan s = {.rest = frame_values_of(frame), .is_trusted = true};
    const uint64_t loose = part->base + (uint64_t)part->ratio * s.rest.len;
    if (loose <= FRAME_LOOSE_ROOM_BYTES)
        return loose + WIRE_INT_MAX;
    (void)frame_scan_steps(&s, part->steps);
    return s.term_bytes + WIRE_INT_MAX;
}

uint8_t *frame_write_term(mesh_term frame, uint8_t *to)
{
    struct frame_printer p = {frame.data + FRAME_HEAD_BYTES, frame_type_at(frame_number(frame))->texts};
    to = frame_print_steps(&p, frame_part_for(load_le32(frame.data))->steps, to);
    assert(p.at == frame.data + frame.len);
    return to;
}

struct block *frame_term_block(mesh_term frame)
{
    struct block *block = block_create(frame_term_room(frame));
    return block != NULL ? block_shorten(block, (size_t)(frame_write_term(frame, block->bytes) - block->bytes)) : NULL;
}

int frame_to_term(mesh_term *value, mesh_buf *space)
{
    if (!frame_is(*value))
        return MESH_OK;
    mesh_buf_clear(space);
    if (mesh_buf_reserve(space, frame_term_room(*value)) != MESH_OK)
        return MESH_ENOMEM;
    space->sound = space->len = (size_t)(frame_write_term(*value, space->data) - space->data);
    *value = mesh_buf_term(space);
    return MESH_OK;
}
