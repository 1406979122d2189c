/* The values of settings as `mesh check-config` prints them and `mesh run` logs them, without their secrets. */
#ifndef CLI_CONFIG_SHOWN_H
#define CLI_CONFIG_SHOWN_H

#include "cli/config/resolve.h"

struct shown_value {
    char *text;
    char *json; /* NULL if it is the text as a string */
};

/* The secrets and services must have passed outside_check. The caller passes the result to shown_value_fini. Aborts if
 * out of memory. */
struct shown_value shown_value_of(const struct resolved *r, enum setting which);
void shown_value_fini(struct shown_value *value);

#endif
