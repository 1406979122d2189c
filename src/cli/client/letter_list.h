/* The letters and quarantined ids that `mesh letters` has selected, and their table. Does no I/O. */
#ifndef CLI_CLIENT_LETTER_LIST_H
#define CLI_CLIENT_LETTER_LIST_H

#include <mesh/term.h>

#include "cli/text/columns.h"

struct stores_store;

/* The fields of a Letter (mesh/admin.h). The views point into `bytes`. */
struct listed_letter {
    void *bytes;
    size_t size;
    const struct stores_store *store; /* NULL for a quarantined id */
    mesh_bytes kind, capability, module, id, name, status, reason;
    uint32_t attempts;
    mesh_term age_ms, to, payload, ref, receiver_ref;
    const char *result; /* the result of the command's action on this letter */
};

/* A zeroed list is empty. */
struct letter_list {
    struct listed_letter *all;
    size_t count, capacity;
    size_t bytes;
};

void letter_list_fini(struct letter_list *list);

/* Appends a copy of a Letter. Returns NULL if it is malformed. The result is valid until the next addition. */
struct listed_letter *letter_list_add(struct letter_list *list, mesh_term letter, const struct stores_store *store);

/* Like letter_list_add, for an element of mesh_admin:quarantined(), as a letter of the kind "quarantine". */
struct listed_letter *letter_list_add_quarantine(struct letter_list *list, mesh_term quarantined);

/* Removes the letter that was added last. */
void letter_list_pop(struct letter_list *list);

struct letter_format {
    bool json;
    bool results; /* add a column with the result of each action */
    bool whole;   /* do not shorten payloads; implied by json */
};

/* Returns the table, which the caller destroys. */
struct columns *letter_list_table(const struct letter_list *list, struct letter_format format);

#endif
