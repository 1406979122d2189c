/* The rules of the quarantine, as a pure state machine: callers pass in events and the time. See quarantine.h.
 *
 * A fatal signal quarantines an id for first_ms. Each further signal doubles that, up to an hour. A record is forgotten
 * a day after its quarantine has ended.
 *
 * Every node, and the store, has a copy of each record. Merging two copies is idempotent, commutative and associative,
 * so they may be exchanged in any order and any number of times. The higher *era* (a version number) wins, then the
 * higher count of signals, then the later end. A *lift*, which ends a quarantine, starts a new era without signals.
 *
 * Each node keeps times on its monotonic clock, and sends them as ages. The wall clock only numbers eras, and an era
 * always exceeds the one that it replaces, so a skewed or stepped clock neither undoes a lift nor hides a signal. */
#ifndef ACTOR_RUNTIME_CRASH_QUARANTINE_TABLE_H
#define ACTOR_RUNTIME_CRASH_QUARANTINE_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>

enum {
    QUARANTINE_RECORDS_MAX = 256,   /* a full table evicts the record whose quarantine ends first */
    QUARANTINE_MESSAGES_MAX = 8,    /* the most blamed messages per record; the one blamed longest ago is dropped */
    QUARANTINE_SIGNAL_SIZE = 24,    /* bytes for a signal's name, with its NUL */
    QUARANTINE_MAX_MS = 3600000,    /* the longest that doubling makes a quarantine */
    QUARANTINE_QUIET_MS = 86400000, /* the time from a quarantine's end until its record is forgotten */
};

struct quarantine_key {
    mesh_bytes capability, module, id;
    uint64_t build; /* identifies the module's build: base/util/build_id.h */
};

/* A saved message that was being handled at a fatal signal, and how often that has happened. */
struct quarantine_suspect {
    uint64_t message; /* identifies the message, as coroutine->saved_message does; never 0 */
    uint32_t signals;
    uint32_t latest; /* the record's count of signals when this message was last blamed */
};

struct quarantine_record {
    struct quarantine_key key;
    uint64_t era;
    int64_t since_ms;   /* the time of the latest signal, or of the lift; it may precede the clock's origin */
    uint32_t length_ms; /* the length of the quarantine; after a lift, the time that was left */
    uint32_t signals;   /* the number of fatal signals in this era (version of the record); 0 if lifted */
    char signal[QUARANTINE_SIGNAL_SIZE];
    uint32_t blame_count;
    struct quarantine_suspect blames[QUARANTINE_MESSAGES_MAX]; /* latest first */
};

/* A zeroed table is empty. */
struct quarantine_table {
    struct quarantine_record *records[QUARANTINE_RECORDS_MAX]; /* unordered; each owns the bytes of its key */
    uint32_t count;
    uint64_t evicted; /* records that were dropped because the table was full */
};

struct quarantine_time {
    int64_t now_ms;   /* monotonic */
    uint64_t wall_ms; /* Unix time; may be wrong */
};

/* The effect of merging a record into the table. */
enum quarantine_change {
    QUARANTINE_UNCHANGED,
    QUARANTINE_UPDATED, /* a change that does not begin or end a quarantine */
    QUARANTINE_IMPOSED, /* a new fatal signal has started a quarantine, which has not ended yet */
    QUARANTINE_LIFTED,  /* a quarantine was lifted before its end */
};

void quarantine_table_fini(struct quarantine_table *t);

/* Makes `to`, which need not be initialized, a deep copy of `from`. */
void quarantine_table_copy(struct quarantine_table *to, const struct quarantine_table *from);

/* Returns the record of a key, or NULL if there is none or it is forgotten. It is valid until the table changes. */
const struct quarantine_record *quarantine_table_find(const struct quarantine_table *t,
                                                      const struct quarantine_key *key, int64_t now_ms);

enum quarantine_change quarantine_table_merge(struct quarantine_table *t, const struct quarantine_record *record,
                                              int64_t now_ms);

/* Frees the forgotten records. */
void quarantine_table_prune(struct quarantine_table *t, int64_t now_ms);

/* Returns a key's record as it is after one more fatal signal, for the caller to merge. The record borrows the key.
 * message is the saved message that was being delivered, or 0. */
struct quarantine_record quarantine_after_signal(const struct quarantine_table *t, const struct quarantine_key *key,
                                                 const char *signal, uint64_t message, uint32_t first_ms,
                                                 struct quarantine_time time);

/* Sets *lift to a record that ends the id's quarantine in one of its builds, ignoring key->build. Returns false if no
 * build has a signal left to lift. */
bool quarantine_after_lift(const struct quarantine_table *t, const struct quarantine_key *key,
                           struct quarantine_time time, struct quarantine_record *lift);

/* Returns the time until the quarantine ends, or 0. */
uint64_t quarantine_remaining_ms(const struct quarantine_record *r, int64_t now_ms);

/* Returns how many signals a saved message was blamed for. */
uint32_t quarantine_signals_of(const struct quarantine_record *r, uint64_t message);

#endif
