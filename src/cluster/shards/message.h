/* Encoder and decoder of the cluster messages between C nodes: {mesh, Version, Op, #{Key => Value}}
 * (docs/internals/protocol.md).
 *
 * A field has the same key and type in every operation, so one decoder serves all. Unknown keys are skipped and unknown
 * operations are distinguished from malformed ones, so later versions can extend the protocol. Pure functions. */
#ifndef CLUSTER_SHARDS_MESSAGE_H
#define CLUSTER_SHARDS_MESSAGE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/term.h>

#include "cluster/shards/shards.h"

#define MESSAGE_VERSION 1        /* the highest supported protocol version */
#define MESSAGE_HELLO_VERSION 1  /* the version of `hello`, which never changes */
#define MESSAGE_ITEMS_MAX 65536u /* the most elements of a list in a message */

#define MESSAGE_OPS(X)                                                                                                 \
    X(HELLO, "hello")   /* on link-up: versions, table, links, holds */                                                \
    X(TABLE, "table")   /* the sender's capabilities have changed */                                                   \
    X(LINKS, "links")   /* the digest of the sender's links; may request the list */                                   \
    X(LIST, "list")     /* the nodes that the sender is linked to */                                                   \
    X(CLAIM, "claim")   /* requests shards */                                                                          \
    X(GRANT, "grant")   /* the answer, shard by shard */                                                               \
    X(AGAIN, "again")   /* refused shards may be claimed again */                                                      \
    X(HOLD, "hold")     /* the sender now holds these shards */                                                        \
    X(YIELD, "yield")   /* the sender has given up these shards, or its claim */                                       \
    X(BACKS, "backs")   /* the shards that the sender currently promises to the receiver */                            \
    X(KEEP, "keep")     /* the sender keeps these shards, and requests the receiver's snapshots */                     \
    X(LEFT, "left")     /* the sender has orphaned snapshots of these shards */                                        \
    X(PARCEL, "parcel") /* snapshots of a shard that moves */                                                          \
    X(FETCH, "fetch")   /* requests snapshots of busy processes whose forwarder is lost */                             \
    X(STILL, "still")   /* these processes of the receiver's shards are busy at the sender */                          \
    X(ACK, "ack")       /* snapshots have been stored */                                                               \
    X(PROBE, "probe")   /* liveness check after a pause, or its answer */                                              \
    X(PROVE, "prove")   /* the sender has written a stamp to its store, and requests one of the receiver */            \
    X(PROOF, "proof")   /* the answer */                                                                               \
    X(PIECE, "piece")   /* leading bytes of the first snapshot in the next `parcel` */                                 \
    X(HURRY, "hurry")   /* these queued shards must be released at once */

#define MESSAGE_FIELDS(X)                                                                                              \
    X(CLOCK, "clock", NUMBER)     /* the sender's hybrid clock */                                                      \
    X(VERSIONS, "versions", LIST) /* [Version] */                                                                      \
    X(COUNTER, "counter", NUMBER) /* the table's version */                                                            \
    X(ENTRIES, "entries", LIST)   /* [{Capability, Strategy, Shards, Weight, State}] */                                \
    X(STORE, "store", BYTES)      /* the name of the sender's durable store */                                         \
    X(DIGEST, "digest", NUMBER)   /* digests the sender's links */                                                     \
    X(NODES, "nodes", LIST)       /* [{Name, Creation}] */                                                             \
    X(HOLDS, "holds", LIST)       /* [{Capability, Shards, Set}] */                                                    \
    X(LEFT, "left", LIST)         /* like holds, for orphaned snapshots */                                             \
    X(DOWNS, "downs", NUMBER)     /* recent failures of this link */                                                   \
    X(LOST, "lost", NUMBER)       /* peers that the sender has lost */                                                 \
    X(SPLIT, "split", NUMBER)     /* 1: the sender is in a partition */                                                \
    X(FOUNDER, "founder", NUMBER) /* the identity of the first node of the sender's cluster */                         \
    X(AGE, "age", NUMBER)         /* that cluster's age in ms */                                                       \
    X(DOUBT, "doubt", NUMBER)     /* 1: the sender is starting, and a node that it lists may be running */             \
    X(CAP, "capability", BYTES)                                                                                        \
    X(SHARDS, "shards", NUMBER) /* the shard count that sets are counted in */                                         \
    X(SEQ, "seq", NUMBER)       /* numbers a claim or a `parcel` */                                                    \
    X(SET, "set", BYTES)                                                                                               \
    X(RELEASES, "releases", LIST) /* [{Node, Seq, Set}]: shards that Node has renounced */                             \
    X(REFUSED, "refused", BYTES)  /* a set: the granter's view names another node */                                   \
    X(MOVING, "moving", BYTES)    /* a set: granted after the hand-off */                                              \
    X(QUEUED, "queued", BYTES)    /* a set: still served by the granter, which answers again */                        \
    X(PROMISED, "promised", LIST) /* [{Node, Seq, Set}]: promised to another */                                        \
    X(MINE, "mine", NUMBER)       /* the granter renounces its claims up to this one */                                \
    X(BUSY, "busy", LIST)         /* [{Shard, Module, Id, Node}]: still inside a handler at Node */                    \
    X(ITEMS, "items", LIST)       /* [{Shard, Module, Id, Epoch} or {Shard, Module, Id, Epoch, Snapshot, Age}] */      \
    X(ASK, "ask", NUMBER)         /* 1: a request; 0: an answer */                                                     \
    X(NONCE, "nonce", NUMBER)                                                                                          \
    X(NOW, "now", NUMBER)         /* the sender's monotonic clock, in ms */                                            \
    X(KNOWS, "knows", NUMBER)     /* enum cluster_feature */                                                           \
    X(SESSION, "session", NUMBER) /* the sender's connection to its database */                                        \
    X(TROUBLE, "trouble", NUMBER) /* enum store_trouble */                                                             \
    X(STAMP, "stamp", NUMBER)     /* the value that the sender has last written */                                     \
    X(SAW, "saw", NUMBER)         /* 1: the sender has read the receiver's stamp */                                    \
    X(ROOM, "room", NUMBER)       /* the bytes of snapshots that the sender accepts in one message */                  \
    X(DATA, "data", BYTES)

enum op {
#define MESSAGE_OP_ENUM(name, text) OP_##name,
    MESSAGE_OPS(MESSAGE_OP_ENUM)
#undef MESSAGE_OP_ENUM
        OP_COUNT
};

enum cluster_field {
#define MESSAGE_FIELD_ENUM(name, text, kind) F_##name,
    MESSAGE_FIELDS(MESSAGE_FIELD_ENUM)
#undef MESSAGE_FIELD_ENUM
        F_COUNT
};

_Static_assert(F_COUNT <= 64, "a set of fields is a uint64_t");

/* A decoded message. An absent number is 0; absent bytes and lists are empty. */
struct cluster_message {
    enum op op;
    uint32_t version;
    uint64_t have; /* bit f: field f is present */
    union {
        uint64_t number;
        mesh_bytes bytes;
        mesh_term list; /* a proper list */
    } field[F_COUNT];
};

static inline bool message_has(const struct cluster_message *m, enum cluster_field f)
{
    return m->have >> f & 1;
}

static inline uint64_t message_number(const struct cluster_message *m, enum cluster_field f)
{
    return m->field[f].number;
}

static inline mesh_bytes message_bytes(const struct cluster_message *m, enum cluster_field f)
{
    return m->field[f].bytes;
}

/* Decodes a term without its version byte into *m, which points into it. Returns MESH_EBADTERM if it is malformed or
 * lacks a required field, MESH_ETOOBIG, MESH_ENOMEM, or MESH_ENOMATCH for an unknown operation. */
int message_read(mesh_bytes bytes, struct cluster_message *m);

/* Iterator over a list of tuples, to which later versions may append elements. */
struct items {
    mesh_reader reader;
    uint32_t remaining;
};

struct items message_items(const struct cluster_message *m, enum cluster_field f);

/* Opens the next tuple, of at least `min` elements. Returns false at the end of the list, or if *error is or gets
 * set. */
bool message_items_next(struct items *it, uint32_t min, uint32_t *arity, int *error);

/* Skips the elements of the open tuple beyond the first `read`. */
void items_close(struct items *it, uint32_t arity, uint32_t read, int *error);

/* Read one element of the open tuple. They set *error on failure, and return an empty result if it is set. */
mesh_bytes items_bytes(struct items *it, int *error);
uint64_t items_number(struct items *it, uint64_t max, int *error);
mesh_bytes items_atom(struct items *it, int *error);

/* A message being encoded: begin, fields in any order, end. A failed allocation aborts. */
struct writer {
    mesh_buf buf;
    size_t map_at; /* offset of the map's header */
    uint32_t pairs;
};

void writer_begin(struct writer *w, uint32_t version, enum op op);
void writer_number(struct writer *w, enum cluster_field f, uint64_t number);
void writer_bytes(struct writer *w, enum cluster_field f, mesh_bytes bytes);
void writer_set(struct writer *w, enum cluster_field f, const struct shards *set, uint32_t total);
/* Appends the list element {Name, Number, Set}, where Set is a set of shards below total. */
void writer_set_item(struct writer *w, mesh_bytes name, uint64_t number, const struct shards *set, uint32_t total);

/* Begins a list. The caller appends count elements and, unless count is 0, mesh_put_empty. */
void writer_list(struct writer *w, enum cluster_field f, uint32_t count);

/* Returns the finished message, valid until the caller calls mesh_buf_fini(&w->buf). */
mesh_bytes writer_end(struct writer *w);

/* Aborts unless error is MESH_OK. */
void writer_must(int error);

#endif
