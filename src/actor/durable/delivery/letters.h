/* Letters: the saved messages that an operator may have to look at. This lists them from a store, without their
 * processes. letter_edits.h changes them.
 *
 * - A post that waits: its sender has recorded a delay (letter_rows.h), or it is queued behind such a post.
 * - A reminder that is overdue by LETTERS_OVERDUE_MS.
 * - A dead letter.
 * - A fetch that waits for a reason, or whose outcome is overdue.
 *
 * Posts, reminders for the time 0 and claimed fetches have no deadline. Without a recorded delay they are taken to be
 * in transit, and are listed only if no node runs their process, or on request. The seal of a stream
 * (saved_casts.h) is listed only on request. */
#ifndef ACTOR_DURABLE_DELIVERY_LETTERS_H
#define ACTOR_DURABLE_DELIVERY_LETTERS_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "store/store.h"

enum letters_kind { LETTERS_POST, LETTERS_REMINDER, LETTERS_DEAD, LETTERS_FETCH, LETTERS_KINDS };

enum { LETTERS_OVERDUE_MS = 2500, LETTERS_LABEL_SIZE = 24, LETTERS_SEARCH_PAGES = 250 };

/* Identifies a letter within its process, for an edit. */
struct letter_ref {
    uint8_t part; /* a store_part; STORE_ATTEMPT stands for a post at its receiver */
    mesh_bytes name;
    /* The subject of the letter's attempt row, or the creation time of a fetch. It distinguishes the letter from a
     * later one of the same name. */
    uint64_t subject;
};

/* One letter of a listing. The views are valid during the callback that receives it. */
struct letter {
    enum letters_kind kind;
    struct store_id of;
    struct letter_ref ref;
    mesh_bytes label; /* a label for people: the name of a reminder or fetch, or else a number */
    /* For a post "waiting", "dropping" or "returning"; for a reminder "overdue"; for a dead letter "dead" or
     * "retrying"; for a fetch its fetch_record_status. */
    const char *status;
    uint64_t since_ms;  /* the Unix time from which the letter's age counts, or 0 if unknown */
    uint32_t attempts;  /* the number of failed attempts */
    mesh_bytes reason;  /* why the letter waits or was given up; may be empty */
    mesh_term payload;  /* nil if the row is unreadable */
    struct store_id to; /* the receiver of a post; otherwise capability.data is NULL */
    /* The post's attempts at its receiver, if this store has any; otherwise name.data is NULL. */
    struct letter_ref at_receiver;
    const struct fetch_record *fetch; /* the record of a readable fetch; otherwise NULL */
};

struct letters_query {
    struct store_id like; /* selects the processes, as in struct store_rows_query */
    unsigned kinds;       /* the kinds to list, with a bit for each enum letters_kind */
    bool brief;           /* skip some lookups, so that a letter's attempts and reason may be missing */
    uint64_t now_ms;
    /* Whether a node is expected to run the process. NULL lists the messages in transit too. */
    bool (*is_served)(void *node, const struct store_id *of);
    void *node;
    void (*found)(void *context, const struct letter *letter); /* gets each letter; may call into the store */
    void *context;
};

const char *letters_kind_name(enum letters_kind kind);

/* Returns the age of a letter whose since_ms is known. */
static inline uint64_t letters_age_ms(const struct letter *letter, uint64_t now_ms)
{
    return now_ms > letter->since_ms ? now_ms - letter->since_ms : 0;
}

/* Lists the letters among one page of rows, which may be none. *cursor is empty or nil at the beginning. It is replaced
 * by an opaque term for the next page, or by nil at the end. Blocks. Errors: MESH_EBADTERM (the cursor is invalid),
 * MESH_ENOMEM, and those of store_list_rows. */
int letters_list(struct store *store, const struct letters_query *query, mesh_buf *cursor);

/* Reads the name of the method that a message invokes, in any form that a typed module accepts. */
bool letters_read_method(mesh_term message, mesh_bytes *name);

/* Returns false if no post, reminder, fetch or dead letter in the store, due or not, is for this method of the module.
 * True also means that the store has failed, or that LETTERS_SEARCH_PAGES did not suffice. Blocks. */
bool letters_may_call(struct store *store, const char *module, mesh_bytes method);

/* Builds the map that mesh/admin.h calls a Letter. Errors: those of mesh_build. */
int letters_build(const struct letter *letter, uint64_t now_ms, mesh_buf *out);

#endif
