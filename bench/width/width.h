/* The benchmark of width: every way to send a typed message, with four payloads, each beside its floor.
 *
 *    main.c       selects the rows, and prints them
 *    measure.c    starts the nodes of a place, and times a row
 *    actors.c     the receiver and the senders in C
 *    actors.cpp   the same in C++
 *    http.c       the HTTP client
 *    floors.c     the least work that moves the same bytes
 *
 * A row repeats a batch: one call, or many other messages and then calls until the receiver has counted them all. */
#ifndef BENCH_WIDTH_H
#define BENCH_WIDTH_H

#include <mesh.h>

#ifdef __cplusplus
extern "C" {
#endif

enum width_place { WIDTH_LOCAL, WIDTH_REMOTE, WIDTH_DURABLE, WIDTH_HTTP, WIDTH_PLACES };
enum width_payload { WIDTH_INTEGER, WIDTH_STRUCT, WIDTH_1KB, WIDTH_100KB, WIDTH_PAYLOADS };

enum width_interface {
    WIDTH_CALL_ID,
    WIDTH_CALL_PID,
    WIDTH_CALL_NAME,
    WIDTH_CAST_ID, /* this one and those after it do not wait */
    WIDTH_CAST_PID,
    WIDTH_CAST_NAME,
    WIDTH_SEND,
    WIDTH_TIMER,
    WIDTH_TOPIC,
    WIDTH_INTERFACES
};

/* The values of the payloads, besides that of support/item.h. A text is a run of WIDTH_LETTER. */
#define WIDTH_TIMESTAMP 1800000000000
enum { WIDTH_LETTER = 'x', WIDTH_MAX_BYTES = 100000 };

#define WIDTH_CAPABILITY "bench"
#define WIDTH_ID "user-17"

/* The addresses of a receiver. Its registered name and its topic are the name of its module. */
struct width_target {
    mesh_node *node; /* the sender's */
    mesh_pid pid;
    mesh_server by_pid, by_name;
};

/* A receiver has the methods integer, item and text, which check their argument, count it and return the count, and the
 * const method count. */
struct width_language {
    const char *name, *module;
    void (*register_module)(mesh_node *node);
    /* Sends one message, and returns the reply of a call. */
    int64_t (*send)(const struct width_target *to, enum width_interface interface, enum width_payload payload);
};

extern const struct width_language width_c, width_cpp;

struct width_row {
    enum width_place place;
    const struct width_language *language;
    bool from_thread; /* a plain one, instead of a handler */
    enum width_interface interface;
    enum width_payload payload;
};

/* ---- measure.c ---- */

extern bool width_keeps_payload; /* receivers assign the payload to their state, so that it is saved */
extern int64_t width_batches;    /* if not 0, a row makes exactly this many batches, whatever their time */

/* Starts the nodes of a place, and stops them. A store is created in the current folder, and removed. */
void width_open(enum width_place which);
void width_close(void);

/* Returns the nanoseconds for each message of a row, whose place is open. */
double width_measure(const struct width_row *row);

/* Repeats a batch of that many messages, and returns the nanoseconds for each. */
double width_time(void (*batch)(void *context), void *context, int64_t messages);

int64_t width_batch_size(const struct width_row *row);

/* Returns a text of the payload's size, which for an integer or a struct is that of its values. */
mesh_bytes width_bytes(enum width_payload payload);

/* Ends the program unless the bytes are one of the two long texts. */
void width_check_text(mesh_bytes text);

void width_fail(const char *problem, const char *file, int line) __attribute__((noreturn));

/* These end the program with exit code 1 unless the condition holds, or the error is MESH_OK. */
#define WIDTH_NEED(...) ((__VA_ARGS__) ? (void)0 : width_fail(#__VA_ARGS__, __FILE__, __LINE__))
#define WIDTH_MUST(...) width_must(__VA_ARGS__, __FILE__, __LINE__)

static inline void width_must(int error, const char *file, int line)
{
    if (error != MESH_OK)
        width_fail(mesh_error_name(error), file, line);
}

/* ---- http.c ---- */

/* Connects to a port on loopback, without Nagle's algorithm. */
int width_connect(uint16_t port);

/* Prepares the row's request for width_post, which sends it and returns the reply of a call. */
void width_prepare_post(const struct width_row *row);
int64_t width_post(int fd);

/* ---- floors.c ---- */

/* Returns the nanoseconds for each message of the row's floor, which is measured once for all rows that share it. */
double width_floor(const struct width_row *row);

#ifdef __cplusplus
}
#endif

#endif
