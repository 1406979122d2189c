/* Syntax validation for string settings, such as node names, addresses and URLs. Does no I/O. */
#ifndef CLI_TEXT_SYNTAX_H
#define CLI_TEXT_SYNTAX_H

#include <stdbool.h>
#include <stddef.h>

#define SYNTAX_TEXT_MAX_BYTES 4096u
#define SYNTAX_NAME_MAX_BYTES 255u

/* Every syntax also requires 1 to SYNTAX_TEXT_MAX_BYTES of UTF-8 without control characters. */
enum setting_syntax {
    SYNTAX_ANY,
    SYNTAX_PATH,      /* file path or database URL */
    SYNTAX_NODE,      /* NAME or NAME@HOST */
    SYNTAX_FULL_NODE, /* NAME@HOST */
    SYNTAX_IPV4,
    SYNTAX_ADDRESS, /* IPv4 or IPv6 */
    SYNTAX_LABEL,   /* one DNS label, or the part of a node name before the @ */
    SYNTAX_DOMAIN,  /* DNS name */
    SYNTAX_SERVICE, /* a Kubernetes service: SERVICE or _PORT._tcp.SERVICE */
    SYNTAX_SERVER,  /* ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT */
    SYNTAX_COOKIE,  /* printable ASCII, at most 255 characters */
    SYNTAX_ENDPOINT,
    SYNTAX_PERMISSION, /* CAPABILITY=NAME */
    SYNTAX_URL,        /* HTTP or HTTPS, without user information */
    SYNTAX_HEADER,     /* HTTP header, NAME: VALUE */
    SYNTAX_EXPOSURE,   /* CAPABILITY:MODULE[=WHO] */
    SYNTAX_ORIGIN,     /* the origin of a web page, or an asterisk */
};

/* Validates len arbitrary bytes. */
bool syntax_is_valid(enum setting_syntax syntax, const char *text, size_t len);

/* Checks only the requirement common to every syntax. */
bool syntax_is_text(const char *text, size_t len);

/* Normalizes a SYNTAX_ADDRESS for inet_pton: strips the brackets of [::1] and maps localhost to 127.0.0.1. */
void syntax_normalize_address(const char **text, size_t *len);

/* Describes the syntax for "expected ..." in an error message. */
const char *syntax_expected(enum setting_syntax syntax);

#endif
