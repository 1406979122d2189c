/* Validation of the URL, the method and the headers of a request. Pure.
 *
 * It accepts only spellings that libcurl and servers read in one way. A function that returns a text returns NULL for
 * valid input, and otherwise a constant that describes the problem, so no part of the input reaches a log. */
#ifndef BASE_WEB_WEB_URL_H
#define BASE_WEB_WEB_URL_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "base/web/web_text.h"

enum { WEB_URL_MAX = 8192, WEB_HOST_SIZE = 256 };

struct web_url {
    const char *scheme;       /* "http" or "https" */
    char host[WEB_HOST_SIZE]; /* in lower case; an IPv6 address has its shortest form, in brackets */
    uint16_t port;
    mesh_bytes target; /* a view of the path and the query; may be empty */
};

const char *web_url_parse(mesh_bytes text, struct web_url *url);

/* Validates a path, which may be empty or have a query, and ensures that it cannot escape from a base URL. */
const char *web_url_check_path(mesh_bytes path);

/* Whether text is a token of RFC 9110, such as the name of a header. */
bool web_is_token(mesh_bytes text);

/* Returns a header's first value in a list of {Name, Value}, ignoring the name's case. data is NULL if it is absent. */
mesh_bytes web_find_header(mesh_term headers, const char *name);

const char *web_check_method(mesh_bytes method);
const char *web_check_header_name(mesh_bytes name);
bool web_is_header_value(mesh_bytes value);

#endif
