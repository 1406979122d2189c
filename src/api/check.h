/* Checks of arguments that several public functions share. */
#ifndef API_CHECK_H
#define API_CHECK_H

#include <stdbool.h>

#include <mesh/call.h>

#include "node/services/live.h"

struct runtime;

/* Whether a node was one, and has been stopped: MESH_ESTOPPED. NULL was none. */
static inline bool is_stopped(const mesh_node *node)
{
    return node != NULL && __builtin_expect(!live_contains(node), 0);
}

/* 1 to 255 characters of UTF-8 in at most 255 bytes, no NUL (it is a C string). MESH_EBADNAME. */
int check_name(const char *name);

/* 1 to 248 characters: "Elixir." fits before it. MESH_EBADNAME. */
int check_module_name(const char *name);

/* Whether a name for a module or a capability of a program's is free: MESH_EEXISTS for those that supervisors use. */
int check_not_own(const char *name);

/* A module before a node registers it; NULL is refused. MESH_EINVAL, MESH_EBADNAME, MESH_EEXISTS, MESH_ENOSTORE. */
int check_module(const mesh_node *node, const mesh_module *module);

/* A capability's name, and a module's: the same bounds of bytes only, for the path of calls. What is too long or
 * malformed was never registered, so it is not found. */
static inline bool is_name(const char *name)
{
    return name != NULL && name[0] != '\0';
}

/* Whether a term needs no check: the library has made it, or it is nil. */
static inline bool check_is_sound(mesh_term term, size_t max_bytes)
{
    return (term.owner == MESH_TERM_SOUND && term.len <= max_bytes) || (term.data == NULL && term.len == 0);
}

/* A term that a program gives: data NULL (and len 0) is nil. MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM; *offset as
 * mesh_term_check. */
int check_term_slow(mesh_term term, size_t max_bytes, size_t *offset);

static inline int check_term(mesh_term term, size_t max_bytes, size_t *offset)
{
    return check_is_sound(term, max_bytes) ? MESH_OK : check_term_slow(term, max_bytes, offset);
}

/* Tells those who debug that a function was given a term that is refused with rc: what of its arguments, and where. */
void log_refused_term(struct runtime *rt, const char *function, const char *what, int rc, size_t offset);

/* Which term of a request was refused, and where. */
struct refused_term {
    size_t at;
    bool in_init_arg;
};

/* What can be said of a request without looking anything up; *refused is set after an error. MESH_ESTOPPED,
 * MESH_EINVAL, MESH_EBADID, MESH_EBADTERM, MESH_ETOOBIG, MESH_ENOMEM. */
int check_request(const mesh_node *node, const char *function, const mesh_request *r, struct refused_term *refused);

/* Whether check_request would find nothing, as far as that shows without reading a term. */
bool check_is_sound_request(const mesh_node *node, const mesh_request *r);

/* check_term and log_refused_term: for functions whose caller gets no offset. */
int check_given(struct runtime *rt, const char *function, const char *what, mesh_term term);

#endif
