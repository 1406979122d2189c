/* The syntax of the public port's lists: the modules that it exposes, and the origins that it allows. Pure functions,
 * which accept any bytes. */
#ifndef GATEWAY_PORTS_EXPOSURE_H
#define GATEWAY_PORTS_EXPOSURE_H

#include <stdbool.h>

#include <mesh/bytes.h>

#define EXPOSURE_MODULE_SYNTAX "CAPABILITY:MODULE, optionally followed by =listed, =any-token or =anonymous"
#define EXPOSURE_ORIGIN_SYNTAX "* or an origin such as https://app.example.com, without a path or a default port"

enum { EXPOSURE_NAME_MAX_BYTES = 255 /* the limit for CAPABILITY:MODULE, and for an origin */ };

/* Who may reach the processes of a module. */
enum exposure_access {
    EXPOSURE_LISTED,    /* clients whose token lists the topic */
    EXPOSURE_ANY_TOKEN, /* clients with a valid token */
    EXPOSURE_ANONYMOUS, /* also clients without a token */
};

struct exposure {
    char name[EXPOSURE_NAME_MAX_BYTES + 1]; /* CAPABILITY:MODULE, with no further colon */
    enum exposure_access access;
};

bool exposure_parse(mesh_bytes text, struct exposure *out);

/* Returns the entry of a module, or NULL. */
const struct exposure *exposure_find(const struct exposure *all, size_t count, const char *capability,
                                     const char *module);

/* Checks a list of modules. Returns NULL, or else its first error, and the index of that entry. */
const char *exposure_check(const char *const *modules, size_t count, bool has_keys, size_t *index);

/* Whether the text is "*", or an origin as browsers send it (RFC 6454, 6.2). */
bool exposure_is_origin(mesh_bytes text);

#endif
