/* Where durable processes keep their states: a file, or a database that nodes share.
 *
 * A process gives what a step has changed to store_put, and learns by `done` that it is there for good. A thread of
 * the store commits: what waits when a commit ends is the next one, and no timer collects. It waits for no handler.
 *
 * A save names the version that it follows, and is taken only if that is what the store has: versions decide, not
 * clocks. So of two nodes that both believe to own a process, one learns that it does not. */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include <mesh/bytes.h>
#include <mesh/error.h>
#include <mesh/module.h>

struct logger;
struct store;

/* Which state of a process one is. {0, 0}: there is none. */
struct store_version {
    uint64_t count; /* one more with each save */
    uint64_t life;  /* a random number of the life that made it: two nodes that both write "1" are told apart */
};

static inline bool store_version_same(struct store_version a, struct store_version b)
{
    return a.count == b.count && a.life == b.life;
}

/* Whose state it is. All are any bytes. */
struct store_id {
    mesh_bytes capability, module, id;
};

/* What a process has in the store is kept by parts, each in rows of its own. */
enum store_part {
    STORE_STATE,    /* one row, without a name */
    STORE_POST,     /* a message on its way to another process */
    STORE_MARK,     /* the highest number that a sender's posts have reached here */
    STORE_REMINDER, /* a message to itself, later */
    STORE_KEY,      /* a call with a key, and its answer */
    STORE_PART_MAX = 127,
    STORE_MORE_MARKS, /* no row, but said by store_load: there are marks that only store_find gives */
};

enum { STORE_MARKS_LOADED = 1000 }; /* of a process, at least; those with the lowest names, the empty one among them */

struct store_row {
    uint8_t part;     /* enum store_part */
    mesh_bytes name;  /* tells the rows of a part apart */
    mesh_bytes value; /* data NULL: the row goes */
    /* Since 1970, below 2^63: when somebody must look at it; 0: never by itself. A state is never due, and keeps this
     * as a note, such as when it was saved. */
    uint64_t due_ms;
};

enum { STORE_DUE_AT_ONCE = 1 }; /* a due_ms that has passed on every clock */

enum { STORE_SHARDS = 4096 };

/* What a step has changed: all of it is taken, or nothing. It belongs to the store, with what it points to, from
 * store_put until `done` is called; of one process there is one at a time.
 *
 * Rows that are not named stay as they are. So a process that is forgotten while marks or posts of it stay has a next
 * version, in which the state and each reminder go; with {0, 0} everything goes. */
struct store_save {
    struct store_save *next; /* the store's */
    struct store_id of;
    struct store_version follows; /* what the process went on from */
    struct store_version version; /* {0, 0}: the process goes, with all its rows; row_count is 0 */
    uint16_t shard;               /* of the process, below STORE_SHARDS */
    const struct store_row
        *rows; /* row_count 0: asks only whether `follows` is still the newest; version is the same */
    uint32_t row_count;
    const void *touches; /* where done will write, within 256 bytes: that is fetched ahead. Or NULL */
    int outcome;         /* the store's; then as given to done */
    /* MESH_OK: it is there for good. MESH_ENOTSAVED: surely not, since the store has another version. MESH_ELOST: the
     * store was closed before that was known. On the store's thread, which commits nothing meanwhile: it may call
     * store_put, and must not block. */
    void (*done)(struct store_save *save, int outcome);
};

/* Opens what `where` names: a path, or the address of a database. why: for people, what is wrong and the way out.
 * MESH_EINVAL, MESH_ESYSTEM. */
int store_open(const char *where, struct store **store, mesh_reason *why);

/* Commits what waits, for timeout_ms at most, and closes; what has no outcome then is MESH_ELOST. `done` of each save
 * has returned when this does, and nobody uses the store any more. NULL is allowed. */
void store_close(struct store *store, uint32_t timeout_ms);

/* The same, and the store goes on: for a node that stops. One thread at a time. */
void store_settle(struct store *store, uint32_t timeout_ms);

/* Any thread, also with locks: it does not block. */
void store_put(struct store *store, struct store_save *save);

/* Gives the rows of a process to `row`, whose arguments are valid during the call, and says of which version they are.
 * Blocks; any thread. What waits to be saved is not seen. MESH_OK, also if there is none: then version is {0, 0};
 * MESH_ESYSTEM: it cannot be read (the store has logged why). */
typedef void (*store_row_fn)(void *context, const struct store_row *row);
int store_load(struct store *store, const struct store_id *of, struct store_version *version, store_row_fn row,
               void *context);

/* Gives one row of a process, if there is one; all else as store_load. A process that a million others have posted to
 * does not load a million marks. */
int store_find(struct store *store, const struct store_id *of, enum store_part part, mesh_bytes name, store_row_fn row,
               void *context);

/* Whether store_find can be asked; else store_load gives all marks. */
bool store_finds(const struct store *store);

/* Gives the processes of a capability that have a row which is due until a time, soonest first, each once in a call, up
 * to STORE_DUE_MAX. shards: which ones count, a bit each, the lowest of the first word first; NULL: all. after: the
 * last one that was heard, to go on from there; NULL: from the beginning, as whoever looks anew must, since what is
 * saved later may be due sooner. All that is confirmed is seen. Blocks, and `due` must not use the store; else as
 * store_load.
 */
struct store_due {
    struct store_id of;
    uint64_t due_ms; /* of its earliest row */
};

enum { STORE_DUE_MAX = 4096, STORE_SHARD_WORDS = STORE_SHARDS / 64 };

typedef void (*store_due_fn)(void *context, const struct store_due *due);
int store_list_due(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                   uint64_t until_ms, const struct store_due *after, store_due_fn due, void *context);

/* As store_list_due, but only posts count that have a later time than STORE_DUE_AT_ONCE. Older versions save a post
 * under the time of their own clock, which may be far ahead. It reads all rows that are due later, so it is slow. */
int store_list_dated_posts(struct store *store, mesh_bytes capability, const uint64_t shards[STORE_SHARD_WORDS],
                           const struct store_due *after, store_due_fn due, void *context);

/* Gives the processes that have a state, up to `limit`, in the order of their modules and ids, by the bytes. like:
 * their capability, their module, or data NULL for any, and what their ids begin with. after: the last one that was
 * heard; NULL: from the beginning. All that is confirmed is seen. Blocks, and `id` must not use the store; else as
 * store_load.
 */
typedef void (*store_id_fn)(void *context, const struct store_id *of);
int store_list_ids(struct store *store, const struct store_id *like, const struct store_id *after, uint32_t limit,
                   store_id_fn id, void *context);

/* Copies a store that is in use to a new file, which opens by itself and has the states of one moment: each save that
 * was confirmed before, and after any that is there all before it. Blocks; any thread, several at once. MESH_EINVAL:
 * there is such a file already, or the store is a database with tools of its own; MESH_ESYSTEM: then there is no file.
 */
int store_copy(struct store *store, const char *to, mesh_reason *why);

/* What was found in a damaged store. */
struct store_rescued {
    uint64_t rows, damaged_rows;       /* of its table */
    uint64_t commits, damaged_commits; /* of its journal, that the table lacked */
};

/* Makes a new store of all that is whole in one that is damaged, and changes nothing there. A process whose newest save
 * is damaged has the one before. Nobody may have the damaged store open. MESH_EINVAL: there is something at `to`
 * already, or it is no store; MESH_ESYSTEM. */
int store_rescue(const char *from, const char *to, struct store_rescued *found, mesh_reason *why);

/* A node uses the store from here on, until store_leave: a store that is used is not closed. The logger of each is
 * told if the store may lose what it has confirmed; that of the node that came last also that nothing is saved, that it
 * is again, and what cannot be read; when store_leave returns it is not used any more. Several nodes of one program may
 * use a store; then each may find a state that another has changed. */
void store_use(struct store *store, struct logger *logger);
void store_leave(struct store *store, struct logger *logger);
bool store_is_used(struct store *store);

/* The store that mesh_store_open has made this of; NULL: it is a program's own, or NULL. */
struct store *store_of(const mesh_store *given);

/* `restored` of such a struct: a state stays until the next one is saved. */
void store_restored(void *context, const mesh_store_key *key);

struct store_health {
    uint64_t waiting;           /* saves whose outcome is not known yet */
    uint64_t saved, not_saved;  /* since the store was opened */
    uint64_t commits, failures; /* a failed commit is repeated, and each time counts */
    uint64_t failing_since_ms;  /* since 1970: when the commit that is being repeated failed first; 0: none is */
    mesh_reason why;            /* of the last failure; "" if none is being repeated */
};

/* Any thread; the numbers belong together. */
void store_read_health(struct store *store, struct store_health *health);

/* Which store it is, never 0: the same number for all that have one database open, and another one for each file. */
uint64_t store_identity(const struct store *store);

/* How people know it: its path, or its server and database without a password. As long as the store. */
const char *store_name(const struct store *store);

/* Whether other nodes may write to it, too. Then a read is no answer before the store was asked for its version. */
bool store_is_shared(const struct store *store);

#endif
