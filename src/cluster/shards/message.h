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

/* The bits of `knows` in a hello. */
#define MESSAGE_KNOWS_REQUIRED 503u /* eight features that every member has; a node of 0.6 tests each of them */
#define MESSAGE_KNOWS_BACKING 8u    /* the sender has the policy `majority`, and reports its promises with `backs` */

#define MESSAGE_OPS(X)                                                                                                 \
    X(HELLO, "hello")   /* the first message on a link: versions, capabilities, links and held shards */               \
    X(TABLE, "table")   /* the sender's capabilities have changed */                                                   \
    X(LINKS, "links")   /* a hash of the sender's links; may request the full `list` */                                \
    X(LIST, "list")     /* the nodes that the sender is linked to */                                                   \
    X(CLAIM, "claim")   /* the sender asks to hold these shards */                                                     \
    X(GRANT, "grant")   /* the answer to `claim`, with a verdict for each shard */                                     \
    X(AGAIN, "again")   /* the receiver may repeat its claim for the shards that were refused */                       \
    X(HOLD, "hold")     /* the sender now holds these shards */                                                        \
    X(YIELD, "yield")   /* the sender has given up these shards, or its claim */                                       \
    X(BACKS, "backs")   /* the shards that the sender currently promises to the receiver */                            \
    X(KEEP, "keep")     /* the sender keeps these shards, and requests the receiver's snapshots */                     \
    X(LEFT, "left")     /* the sender has snapshots of these shards, but does not hold them */                         \
    X(PARCEL, "parcel") /* the snapshots of processes whose shard moves to the receiver */                             \
    X(FETCH, "fetch")   /* requests snapshots of busy processes that no other node will forward */                     \
    X(STILL, "still")   /* these processes of the receiver's shards still run at the sender */                         \
    X(ACK, "ack")       /* the sender has stored the snapshots of all parcels up to `seq` */                           \
    X(PROBE, "probe")   /* liveness check after a pause, or its answer */                                              \
    X(PROVE, "prove")   /* the sender wrote a number (stamp) to its database; asks for `proof` */                      \
    X(PROOF, "proof")   /* the answer to `prove`, with the sender's own new stamp */                                   \
    X(PIECE, "piece")   /* leading bytes of the first snapshot in the next `parcel` */                                 \
    X(HURRY, "hurry")   /* release at once these shards, whose claim was answered `queued` */

#define MESSAGE_FIELDS(X)                                                                                              \
    X(CLOCK, "clock", NUMBER)     /* the sender's hybrid clock */                                                      \
    X(VERSIONS, "versions", LIST) /* the protocol versions that the sender speaks */                                   \
    X(COUNTER, "counter", NUMBER) /* the version of the sender's table of capabilities */                              \
    X(ENTRIES, "entries", LIST)   /* that table: [{Capability, Strategy, Shards, Weight, State, ...}] */               \
    X(STORE, "store", BYTES)      /* the name of the sender's durable store */                                         \
    X(DIGEST, "digest", NUMBER)   /* a hash of the sender and the C nodes that it is linked to */                      \
    X(NODES, "nodes", LIST)       /* the sender's C peers: [{Name, Creation}] */                                       \
    X(HOLDS, "holds", LIST)       /* the shards that the sender holds: [{Capability, Shards, Set}] */                  \
    X(LEFT, "left", LIST)         /* the shards of which the sender has orphaned snapshots, in the same form */        \
    X(DOWNS, "downs", NUMBER)     /* the number of recent failures of this link */                                     \
    X(LOST, "lost", NUMBER)       /* the number of peers that the sender has lost */                                   \
    X(SPLIT, "split", NUMBER)     /* 1: the sender is in a partition */                                                \
    X(FOUNDER, "founder", NUMBER) /* the identity of the first node of the sender's cluster */                         \
    X(AGE, "age", NUMBER)         /* the age of the sender's cluster, in ms */                                         \
    X(DOUBT, "doubt", NUMBER)     /* 1: the sender is starting, and a node that it lists may be running */             \
    X(CAP, "capability", BYTES)                                                                                        \
    X(SHARDS, "shards", NUMBER) /* the capability's shard count at the sender */                                       \
    X(SEQ, "seq", NUMBER)       /* the sequence number of a claim or a `parcel` */                                     \
    X(SET, "set", BYTES)                                                                                               \
    X(RELEASES, "releases", LIST) /* [{Node, Seq, Set}]: shards that Node gave up, up to its claim Seq */              \
    X(REFUSED, "refused", BYTES)  /* the shards that the granter refuses, as when its ring names another node */       \
    X(MOVING, "moving", BYTES)    /* the shards that will be granted once their snapshots are sent */                  \
    X(QUEUED, "queued", BYTES)    /* the shards that the granter still serves; another answer follows */               \
    X(PROMISED, "promised", LIST) /* [{Node, Seq, Set}]: shards promised to claim Seq of another Node */               \
    X(MINE, "mine", NUMBER)       /* the granter gives up its own claims up to this number */                          \
    X(BUSY, "busy", LIST)         /* [{Shard, Module, Id, Node}]: processes still inside a handler at Node */          \
    X(ITEMS, "items", LIST)       /* [{Shard, Module, Id, Epoch} or {Shard, Module, Id, Epoch, Snapshot, Age}] */      \
    X(ASK, "ask", NUMBER)         /* 1: a request; 0: an answer */                                                     \
    X(NONCE, "nonce", NUMBER)                                                                                          \
    X(NOW, "now", NUMBER)         /* the sender's monotonic clock, in ms */                                            \
    X(KNOWS, "knows", NUMBER)     /* the sender's features, as bits MESSAGE_KNOWS_* */                                 \
    X(SESSION, "session", NUMBER) /* identifies the sender's connection to its database */                             \
    X(TROUBLE, "trouble", NUMBER) /* the sender's database problems, as bits of enum store_trouble */                  \
    X(STAMP, "stamp", NUMBER)     /* the stamp that the sender has last written to its database */                     \
    X(SAW, "saw", NUMBER)         /* 1: the sender has read the receiver's stamp */                                    \
    X(ROOM, "room", NUMBER)       /* the bytes of snapshots that the sender accepts in one message */                  \
    X(TIES, "ties", BYTES)        /* in a `piece`: part of the process's timers and subscriptions */                   \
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

/* Opens the next tuple, which must have at least `min` elements. Returns false at the end of the list, on an error,
 * which it writes to *error, or if *error is already set. */
bool message_items_next(struct items *it, uint32_t min, uint32_t *arity, int *error);

/* Skips the elements of the open tuple beyond the first `read`. */
void items_close(struct items *it, uint32_t arity, uint32_t read, int *error);

/* Each function reads one element of the open tuple. It sets *error on failure, and returns an empty value or 0
 * whenever *error is set. */
mesh_bytes items_bytes(struct items *it, int *error);
uint64_t items_number(struct items *it, uint64_t max, int *error);
mesh_bytes items_atom(struct items *it, int *error);

/* A tuple {Name, Number, Set}, with the set still encoded. */
struct set_item {
    mesh_bytes name, set;
    uint32_t number;
};

/* Reads the next such tuple, whose number may be at most max. Returns false as message_items_next does. */
bool message_next_set_item(struct items *it, uint32_t max, struct set_item *item, int *error);

/* A message being encoded: call writer_begin, add fields in any order, then writer_end. A failed allocation aborts. */
struct writer {
    mesh_buf buf;
    size_t map_at; /* offset of the map's header */
    uint32_t pairs;
    enum cluster_field list; /* the list that writer_item has opened */
    size_t list_at;          /* offset of that list's header */
    uint32_t items;          /* the tuples in that list; 0: no list is open */
};

void writer_begin(struct writer *w, uint32_t version, enum op op);
void writer_number(struct writer *w, enum cluster_field f, uint64_t number);
void writer_bytes(struct writer *w, enum cluster_field f, mesh_bytes bytes);
void writer_set(struct writer *w, enum cluster_field f, const struct shards *set, uint32_t total);

/* Begins a tuple in the list f, for the caller to fill. The first tuple opens the list, and the next field ends it. */
void writer_item(struct writer *w, enum cluster_field f, uint32_t arity);

/* Appends the tuple {Name, Number, Set} to the list f, where Set is a set of shards below total. */
void writer_set_item(struct writer *w, enum cluster_field f, mesh_bytes name, uint64_t number, const struct shards *set,
                     uint32_t total);

/* Writes f as an empty list if writer_item has added no tuple to it. Without this call, the field would be absent. */
void writer_end_list(struct writer *w, enum cluster_field f);

/* Begins a list. The caller appends `count` elements and, unless count is 0, ends the list with mesh_put_empty. */
void writer_list(struct writer *w, enum cluster_field f, uint32_t count);

/* Returns the finished message, valid until the caller calls mesh_buf_fini(&w->buf). */
mesh_bytes writer_end(struct writer *w);

/* Aborts unless error is MESH_OK. */
void writer_must(int error);

#endif
