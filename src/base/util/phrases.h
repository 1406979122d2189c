/* Fixed phrases in error texts and log messages, by which a caller of the public API recognizes the cause.
 *
 * mesh_reason and mesh_log_event carry only text, so the writer and the reader of such a phrase both take it from here.
 * A program may run with another version of the library: reword the text around a phrase, but not the phrase. Code
 * inside the library passes a cause instead. */
#ifndef BASE_UTIL_PHRASES_H
#define BASE_UTIL_PHRASES_H

#include <stdbool.h>
#include <string.h>

/* These phrases occur in the reason that mesh_epmd_names gives for a failure. */
#define PHRASE_EPMD_ABSENT "connection refused"
#define PHRASE_NO_LOOPBACK "this machine has no loopback address"

/* These phrases are whole log messages of the epmd server. */
#define PHRASE_EPMD_REGISTERED "node registered with epmd"
#define PHRASE_EPMD_UNREGISTERED "node unregistered from epmd"

/* These phrases occur in the field `why` of the log message about a failed connection. */
#define PHRASE_EPMD_UNREACHABLE "its epmd is unreachable"
#define PHRASE_NOT_REGISTERED "not registered with the epmd"
#define PHRASE_HOST_UNRESOLVED "the peer's host name does not resolve"
#define PHRASE_PORT_UNREACHABLE "the peer's port is unreachable"
#define PHRASE_COOKIES_DIFFER "the cookies differ"
#define PHRASE_OTHER_HOST "certificate does not match the host"

/* These phrases occur in the reason that a function gives when it cannot open a store. */
#define PHRASE_STORE_IN_USE "is already open: only one program at a time can use a file store"
#define PHRASE_STORE_AWAY "(a later attempt may succeed)"

static inline bool phrase_in(const char *text, const char *phrase)
{
    return strstr(text, phrase) != NULL;
}

#endif
