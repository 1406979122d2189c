/* What a path under /admin/ asks: a function of the module mesh_admin, which every node has, with the segments of the
 * path as its arguments. Only what stands in the table of question.c can be asked. Pure. */
#ifndef HTTP_QUESTION_H
#define HTTP_QUESTION_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

/* Who answers. */
enum question_whom {
    QUESTION_ALL,     /* each node for itself */
    QUESTION_WALK,    /* likewise, by a walk through its processes, which takes longer */
    QUESTION_ONE,     /* any node for the whole cluster */
    QUESTION_SERVING, /* the node that serves the process; another one says which */
    QUESTION_HOME,    /* likewise, unless the process lives on another node still */
};

struct question {
    const char *function;
    const char *path; /* in words, for who has asked otherwise */
    /* One letter each: c a capability, m a module, n a node, i an id, p the beginning of ids, s 1 to 3600 seconds, u a
     * number. */
    const char *segments;
    uint32_t least; /* so many of them have to be there */
    enum question_whom whom;
    bool changes; /* something in the cluster: for POST, and for those who may call */
};

/* The question of a path; NULL: none begins so. */
const struct question *question_find(const char *path);

/* Puts the arguments into the empty buffer, a list: the segments of the path behind the function, percent-decoded, each
 * on its own. "=." and "=.." stand for "." and "..", which browsers take out of a path however they are encoded.
 * Errors: MESH_EINVAL ('%' without two hexadecimal digits), MESH_EBADNAME, MESH_EBADID, MESH_ENOMATCH (not as many
 * segments as `path` says), MESH_ENOMEM. */
int question_read(const struct question *question, const char *path, mesh_buf *args);

#endif
