/* Queries that find durable processes by their tags (mesh_tag).
 *
 *     const mesh_query offline = {.capability = "iot", .module = "Device", .tag = "status", .equal = mesh_str("off")};
 *     mesh_found page;
 *     int rc = mesh_find(node, &offline, &page);
 *     for (; rc == MESH_OK && page.count > 0; rc = mesh_find_next(node, &page))
 *         for (size_t i = 0; i < page.count; i++)
 *             use(page.match[i].id);
 *     mesh_found_release(&page);
 *
 * A query reads the store of a node that serves the capability, and starts no process. Each page reflects every step
 * that was answered before the page was requested. A query is not a snapshot across pages or processes: a process whose
 * tag changes meanwhile may be found twice or not at all, and a match may be outdated when it arrives. A process whose
 * tag does not change is found exactly once. */
#ifndef MESH_FIND_H
#define MESH_FIND_H

#include <mesh/call.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MESH_FIND_DEFAULT_LIMIT = 100, MESH_FIND_LIMIT_MAX = 1000 };

/* Selects the processes of a module that have a tag. Values are bytes, like the keys of a table, so numbers need
 * mesh_key_int. Numbers and times such as {2, :hour} compare by value, also in tuples, and beside a time a number is
 * milliseconds. Other values and prefixes compare by bytes.
 * A match meets all conditions whose data is not NULL. Zero all unused fields. */
typedef struct mesh_query {
    const char *capability, *module, *tag;
    mesh_bytes equal;
    /* As in mesh_range: {.from = a, .to = b} is a <= value < b, and so is {.from = b, .to = a, .reverse = true}. */
    mesh_bytes from, to;
    mesh_bytes prefix;
    mesh_bytes cursor;   /* the `next` of the previous page of the same query; empty for the first page */
    uint32_t limit;      /* the maximum number of matches in a page; default 100, and at most 1,000 */
    uint32_t timeout_ms; /* for each page, as in mesh_request */
    bool reverse;        /* descending order of values */
} mesh_query;

typedef struct mesh_tagged {
    mesh_bytes id;    /* the process's id. Both id and value are followed by a NUL that len does not count */
    mesh_bytes value; /* the value of the tag */
} mesh_tagged;

/* A page of matches, in order of their values. Equal values are in an order that the store chooses. */
typedef struct mesh_found {
    const mesh_tagged *match;
    size_t count;    /* number of matches; below the limit only on the last page, or if ids and values are large */
    mesh_bytes next; /* the cursor of the next page, which is valid on every node; empty on the last page */
    void *held;      /* private to the library */
} mesh_found;

/* Reads a page of matches. In a plain thread this blocks. In a handler or task it suspends only that handler or task.
 *
 * Like a read of a table, it does not end a durable handler's step: nothing is saved or sent meanwhile, and the step
 * may still be retried. So it does not see the tags of that step, or others that are not yet saved. An error does not
 * void the step.
 *
 * node: any node of the cluster, with or without the capability.
 * found: always set, unless it is NULL; empty after an error. Pass it to mesh_found_release, also in a handler.
 * The values of a query may have any length.
 * Errors: MESH_EINVAL (NULL, a limit over the maximum, or an invalid cursor), MESH_EBADNAME,
 * MESH_ENOCAPABILITY, MESH_ENOMODULE, MESH_ENOTDURABLE, MESH_ENOSTORE (the nodes of the
 * capability are of a release without tags, or their store cannot have any), MESH_EDENIED (this node may not call the
 * capability), MESH_ESYSTEM (the store cannot be read), MESH_ETIMEOUT, MESH_EBUSY, MESH_ESUSPENDED, MESH_ECONTEXT
 * (called from snapshot or a completion callback), MESH_ENOMEM, MESH_ESTOPPING, MESH_ESTOPPED, MESH_ELIMIT (the values
 * have hundreds of types and units: set the tag in restore, and run `mesh activate`). */
MESH_API int mesh_find(mesh_node *node, const mesh_query *query, mesh_found *found);

/* Replaces a page by the next page of its query, which is empty after the last. After an error the page is unchanged,
 * and the call can be repeated.
 * Errors: those of mesh_find. */
MESH_API int mesh_find_next(mesh_node *node, mesh_found *found);

/* Returns a constant text if the tag has values of another kind than the page's query, such as :off beside "off", which
 * never equal it. Returns NULL otherwise, and if `found` is NULL. */
MESH_API const char *mesh_found_warning(const mesh_found *found);

/* Frees a page and leaves it empty. NULL is ignored. Thread-safe. */
MESH_API void mesh_found_release(mesh_found *found);

/* Replaces the content of `key` with the key or tag value that a text denotes, as in `mesh ids --tag`. A number, an
 * atom, a tuple or a quoted string in Elixir syntax is that term: 42, 1.5, :off, true, {1, "a"}, "42". Any other text,
 * such as offline, Berlin or 007, is its own bytes. Thread-safe.
 * Errors, which leave key empty: MESH_EINVAL (NULL, or the text begins with one of "{:< and is no such term),
 * MESH_ETOOBIG, MESH_ENOMEM. */
MESH_API int mesh_key_parse(mesh_bytes text, mesh_buf *key);

#ifdef __cplusplus
}
#endif

#endif
