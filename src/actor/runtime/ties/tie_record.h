/* The saved form of a tie (ties.h). Pure functions.
 *
 * A record is the term {Type, Subject, AtMs, DelayMs, IsOfStart, Generation, Root}:
 *
 *   Type        Subject
 *   :timer      the message
 *   :interval   the message of a repeating timer
 *   :topic      the topic, as a binary
 *   :group      {Scope, Group}, with the scope as a binary
 *   :name       the local name, as a binary
 *   :global     the global name
 *   :handle     nil. The process holds the handle of a timer, so only its `restore` can set that again
 *
 * The last five elements concern timers: the Unix time at which one is next due, its delay or interval, whether init or
 * restore has begun its chain (failure.h), and the members of struct tie_chain.
 *
 * A store has each record in a row of the part STORE_TIE, whose name is a number of 8 big-endian bytes. In memory and
 * between nodes, the records of a process are a *series*: each is preceded by its length in 4 big-endian bytes. */
#ifndef ACTOR_RUNTIME_TIES_TIE_RECORD_H
#define ACTOR_RUNTIME_TIES_TIE_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/process.h>
#include <mesh/term.h>

enum tie_type { TIE_TIMER, TIE_INTERVAL, TIE_TOPIC, TIE_GROUP, TIE_NAME, TIE_GLOBAL, TIE_HANDLE, TIE_TYPES };

enum { TIE_ROW_NAME_BYTES = 8 };

/* The longest delay in a record. It is above the 30 years that a timer may have. */
#define TIE_DELAY_MAX_MS (UINT64_C(1) << 40)

/* The origin of a timer, which the timers that its handler sets inherit (ties_chains.c). */
struct tie_chain {
    uint32_t generation; /* the generation of the state that has set the first timer; a later state has a higher one */
    uint32_t root;       /* the phash2_binary of the first timer's message */
};

struct tie_record {
    enum tie_type type;
    mesh_term subject; /* borrowed; the record does not own the term */
    uint64_t at_ms, delay_ms;
    bool is_of_start;
    struct tie_chain chain;
};

struct runtime;

/* The hooks through which ties reach topics, groups and names, which belong to higher layers. A subject may be any
 * valid term. */
struct tie_hooks {
    /* Makes or ends a tie other than a timer, as user code of its process. Returns the error of the public function
     * that does so, or MESH_ENOMATCH. */
    int (*apply)(mesh_process *self, enum tie_type type, mesh_term subject, bool is_made);
    /* Whether the process `number` no longer has a local or global name. Any thread. */
    bool (*has_lost_name)(struct runtime *rt, uint64_t number, enum tie_type type, mesh_term subject);
};

static inline bool tie_type_is_timer(enum tie_type type)
{
    return type == TIE_TIMER || type == TIE_INTERVAL;
}

const char *tie_type_name(enum tie_type type);

/* Appends a record to `out`. Errors: those of mesh_buf_reserve. */
int tie_record_encode(const struct tie_record *record, mesh_buf *out);

/* Decodes any bytes, within the limits of a snapshot. The subject is a valid term in `value`. Errors: MESH_EBADTERM. */
int tie_record_decode(mesh_bytes value, struct tie_record *record);

/* Appends an encoded record to a series. MESH_ETOOBIG: that would exceed MESH_SNAPSHOT_MAX_BYTES. MESH_ENOMEM. */
int tie_series_append(mesh_buf *series, mesh_bytes value);

/* Takes the next record off a series, which may contain any bytes. Returns false at the end of the series. A truncated
 * remainder counts as one record. */
bool tie_series_next(mesh_bytes *series, mesh_bytes *value);

#endif
