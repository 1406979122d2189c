/* Builder of PostgreSQL statement parameters in binary format, so that data is never interpreted as SQL. A parameter is
 * a single number, or an array with one element per save or row. */
#ifndef STORE_POSTGRES_PARAMS_H
#define STORE_POSTGRES_PARAMS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/bytes.h>

enum params_type { PARAMS_BYTES = 17, PARAMS_INT8 = 20 }; /* PostgreSQL's type OIDs */

enum { PARAMS_MAX = 38, PARAMS_MAX_BYTES = (1 << 30) - (1 << 20) /* the server takes less than 1 GiB in a message */ };

/* The parameters of one statement. A zeroed struct is empty. */
struct params {
    int count;
    unsigned types[PARAMS_MAX];
    const char *values[PARAMS_MAX];
    int lengths[PARAMS_MAX], formats[PARAMS_MAX];
    uint8_t *bytes[PARAMS_MAX]; /* owned buffers */
    size_t used, capacity;      /* the used and the allocated bytes of the last parameter */
    size_t total_bytes;         /* the size of all parameters */
    uint32_t elements;          /* the number of elements in the last array */
    bool failed;                /* out of memory, or above PARAMS_MAX_BYTES */
};

void params_fini(struct params *p);

/* Declares empty parameters, which are freed at the end of their block. */
#define LOCAL_PARAMS(name) __attribute__((cleanup(params_fini))) struct params name = {0}

/* params_number adds a number parameter. params_array begins an array parameter, to which the params_add functions
 * append. */
void params_number(struct params *p, uint64_t number);
void params_array(struct params *p, enum params_type type);
void params_add_number(struct params *p, uint64_t number);
void params_add_bytes(struct params *p, mesh_bytes bytes);    /* NULL data becomes SQL NULL */
void params_add_not_null(struct params *p, mesh_bytes bytes); /* NULL data becomes empty bytes */

#endif
