/* Every node of a cluster, as the target is connected to them, and what each answers. */
#ifndef CLI_CLIENT_VIEW_H
#define CLI_CLIENT_VIEW_H

#include "cli/client/ask.h"

struct seen {
    char name[MESH_NAME_SIZE];
    bool beam;        /* a BEAM node, which is not asked */
    bool silent;      /* it has not answered something else, and is not asked: view_again */
    bool gone;        /* the others are not connected to it any more: view_remember */
    uint64_t last_ns; /* when it answered last, if view_remember has been told; 0: never */
    bool answered;    /* set by view_ask, as the next three */
    uint64_t at_ns;   /* when, on the clock that only goes forward */
    mesh_buf value;   /* what it answered; if it refused with {:error, ...} that, and answered is false */
    mesh_reason why;  /* not answered: in words */
};

struct view {
    struct seen *seen; /* sorted by name; the target is among them */
    size_t count;
};

/* The target and the nodes that it is connected to. The caller ends it by view_fini, in any case. */
int view_begin(struct view *view, struct ask *a);
void view_fini(struct view *view);

/* The same of a term that info gave. False: it is not understood. */
bool view_read(struct view *view, mesh_term info);

/* Adds those that were there a minute ago and have gone since, so that whoever looks sees it. before: what was seen
 * until now. Before view_ask. */
void view_remember(struct view *view, const struct view *before);

/* The same nodes in the same order (none without memory), for another question: those that have not answered the first
 * one are not asked again, so that they hold an asker up once. */
void view_again(struct view *view, const struct view *asked);

/* Calls a function with a list of arguments at each node that is no BEAM, many at a time, and waits for all. */
void view_ask(struct view *view, struct ask *a, const char *function, mesh_term args);

/* Tells who has not answered, and why; then the exit code is EXIT_FAILED. */
int view_tell_missing(const struct view *view, const struct ask *a);

/* Whether a node said that it does not know the capability. */
bool seen_lacks(const struct seen *seen);

#endif
