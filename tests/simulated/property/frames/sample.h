/* A struct with every kind of member, random values of it, and its term as mesh/fields.h promises it. */
#ifndef TESTS_PROPERTY_FRAMES_SAMPLE_H
#define TESTS_PROPERTY_FRAMES_SAMPLE_H

#include <mesh/actor.h>

enum colour { RED, GREEN = 2, BLUE };
static const char *const colour_names[] = {[RED] = "red", [GREEN] = "green", [BLUE] = "blue"};

enum { SAMPLE_ITEMS = 6, SAMPLE_NUMBERS = 200, SAMPLE_TEXT_BYTES = 300 };

struct point {
    int32_t x, y;
    double weight;
};
MESH_FIELDS(point, x, y, weight);

struct item {
    char code[6];
    uint16_t count;
    const char *label;
    int cache;
};
MESH_FIELDS(item, code, count, (MESH_RENAMED, "amount"), label, (MESH_UNSAVED, cache));
MESH_LIST(items, struct item);
MESH_LIST(numbers, double);

struct sample {
    int8_t tiny;
    uint64_t huge;
    int16_t small;
    bool flag;
    uint32_t large;
    int64_t wide;
    float single;
    enum colour colour;
    char name[20];
    const char *text;
    mesh_bytes bytes;
    mesh_term term;
    struct point corners[2];
    bool flags[3];
    int16_t levels[4];
    int level_count;
    struct items items;
    struct numbers numbers;
    int16_t grid[2][3];
    bool marks[2][1][2];
    char names[3][5];
    const char *labels[2][2];
    struct point board[2][2];
    uint8_t rows[3][2];
    uint8_t row_count;
};
MESH_FIELDS(sample, tiny, huge, small, flag, large, wide, single, (MESH_ENUM, colour, colour_names), name, text, bytes,
            term, (struct point, corners), flags, (MESH_ARRAY, levels, level_count), (struct items, items),
            (struct numbers, numbers), grid, marks, names, labels, (struct point, board), (MESH_ARRAY, rows, row_count),
            (MESH_DEFAULT, small, 7));

/* A sample with the memory that it points to. */
struct specimen {
    struct sample value;
    struct item items[SAMPLE_ITEMS];
    double numbers[SAMPLE_NUMBERS];
    char text[SAMPLE_TEXT_BYTES], bytes[SAMPLE_TEXT_BYTES];
};

/* The flaws that keep a sample from being encoded as a term. Only BAD_TERM is found by the validation of the
 * message. */
enum flaw {
    NO_NUL,
    NO_NUL_IN_ITEM,
    NO_NUL_IN_NAMES,
    UNNAMED_COLOUR,
    HIGH_COUNT,
    NEGATIVE_COUNT,
    NO_ITEMS,
    BAD_TERM,
    FLAWS
};

/* Fills a specimen with a random value. Its padding and unused bytes are random too. */
void sample_make(uint64_t *random, struct specimen *s);
void sample_spoil(struct sample *value, enum flaw flaw);

/* These append the term of a value by hand, without the library's field tables. */
void sample_put(mesh_buf *out, const struct sample *value);
void sample_put_point(mesh_buf *out, struct point point);

/* Whether a received sample has zeros in all unused bytes, no NULL string, and aligned lists. */
bool sample_is_clean(const struct sample *value);

#endif
