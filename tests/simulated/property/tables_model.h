/* A plain model of a process's tables and tags, and random operations that are applied to both and compared. */
#ifndef TESTS_PROPERTY_TABLES_MODEL_H
#define TESTS_PROPERTY_TABLES_MODEL_H

#include <stdint.h>

#include <mesh.h>

enum {
    MODEL_TABLES = 2,
    MODEL_KEYS = 341, /* all strings of up to four bytes from an alphabet of four, numbered in byte order */
    MODEL_TAGS = 2,
};

/* The value of each row and tag, or 0 if it is missing. A tag's real value is model_key of that number. */
struct model {
    uint16_t rows[MODEL_TABLES][MODEL_KEYS];
    uint16_t tags[MODEL_TAGS];
};

extern const char *const model_tag_names[MODEL_TAGS];

/* Generates the keys. Call it once, before any other function. */
void model_init(void);

mesh_bytes model_key(size_t number);

/* The process and the model of a running handler. */
struct model_step {
    mesh_process *self;
    struct model *model;
    uint64_t chance; /* the state of the random generator */
    uint64_t seed;   /* the test's seed, for failure messages */
    bool may_write;  /* The handler may write during a scan. */
};

/* These make a random write, make a random read, and compare all rows. They fail the test if the tables differ from the
 * model. They return MESH_OK, or the error of a failed load, which makes the step void. */
int model_write(struct model_step *step);
int model_read(struct model_step *step);
int model_compare_all(struct model_step *step);

#endif
