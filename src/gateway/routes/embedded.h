/* The files that cmake/embed.cmake compiles into the program. */
#ifndef GATEWAY_ROUTES_EMBEDDED_H
#define GATEWAY_ROUTES_EMBEDDED_H

#include <string.h>

struct embedded {
    const char *name;           /* the file's name without its folder; NULL ends a table */
    const unsigned char *bytes; /* not NUL-terminated */
    size_t len;
};

extern const struct embedded embedded_dashboard[], embedded_templates[];

/* Returns NULL if the table has no such file. */
static inline const struct embedded *embedded_find(const struct embedded *table, const char *name)
{
    while (table->name != NULL && strcmp(table->name, name) != 0)
        table++;
    return table->name != NULL ? table : NULL;
}

#endif
