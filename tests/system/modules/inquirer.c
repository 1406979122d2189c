/* A typed C caller for the cases of tests/support/vectors/replies.txt. Its twin is inquirer.cpp.
 *
 * {:inquire, Type, Id, Reply} calls {:echo, Reply} on that process of the module Echo, as a method with the named
 * result type, and returns the outcome as text. The other forms of the call must have the same outcome. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <mesh/actor.h>

struct place {
    int floor;
};
MESH_FIELDS(place, floor, (MESH_DEFAULT, floor, 1));

struct balance {
    int cents;
    struct place place;
};
MESH_FIELDS(balance, cents, (MESH_DEFAULT, cents, 7), (struct place, place), (MESH_DROPPED, "amount"));

struct empty {
    int unused;
};
MESH_FIELDS(empty, (MESH_UNSAVED, unused));

struct open {
    int cents;
    mesh_term others;
};
MESH_FIELDS(open, cents, (MESH_REST, others));

MESH_LIST(numbers, int);

struct parcel {
    const char *label;
    mesh_term note;
    struct numbers sizes;
};
MESH_FIELDS(parcel, label, (MESH_DEFAULT, label, "none"), note, (struct numbers, sizes));

/* Returns a term as text that lasts until the handler returns. */
static const char *text_of(const char *prefix, mesh_term term)
{
    char text[128];
    return mesh_textf("%s%s", prefix, mesh_inspect_text(term, text, sizeof text));
}

static const char *failure_of(int error, const mesh_result *reply)
{
    return error == MESH_EREFUSED   ? text_of("refused ", reply->value)
           : error == MESH_ENOMATCH ? "no match"
                                    : mesh_error_name(error);
}

/* The outcome of a call with a callback. */
struct heard {
    char outcome[160];
    atomic_bool is_done;
};

static void hear(struct heard *heard, const char *outcome)
{
    snprintf(heard->outcome, sizeof heard->outcome, "%s", outcome);
    heard->is_done = true;
}

/* Waits for the two asynchronous calls, by making further calls behind them. Their timeouts bound the wait. */
static void await_both(mesh_node *node, mesh_request to, struct heard *heard, mesh_queue *queue, mesh_completion *done)
{
    mesh_result ignored;
    to.module = "Echo";
    while (!heard->is_done || !mesh_queue_take(queue, done))
        (void)mesh_callf(node, &to, &ignored, "{:echo, nil}");
    mesh_queue_destroy(queue);
}

static const char *compare(const char *called, const char *form, const char *outcome)
{
    return strcmp(called, outcome) == 0 ? called : mesh_textf("%s, but from %s %s", called, form, outcome);
}

/* Defines the function inquire_NAME. The further arguments are the pattern that writes its `result` into a term. */
#define INQUIRY(name, T, ...)                                                                                          \
    MESH_METHODS(as_##name, "Echo", (T, echo, (mesh_term)));                                                           \
    static const char *outcome_of_##name(int error, const mesh_result *reply, T result)                                \
    {                                                                                                                  \
        mesh_buf written = {0};                                                                                        \
        error = error ? error : mesh_build(&written, __VA_ARGS__);                                                     \
        const char *outcome = error ? failure_of(error, reply) : text_of("", mesh_buf_term(&written));                 \
        mesh_buf_fini(&written);                                                                                       \
        return outcome;                                                                                                \
    }                                                                                                                  \
    static void on_##name(void *heard, int error, const mesh_result *reply, T result)                                  \
    {                                                                                                                  \
        hear(heard, outcome_of_##name(error, reply, result));                                                          \
    }                                                                                                                  \
    static const char *inquire_##name(mesh_node *node, const mesh_request *to, mesh_term wanted)                       \
    {                                                                                                                  \
        T result = {0};                                                                                                \
        mesh_result reply;                                                                                             \
        mesh_queue *queue;                                                                                             \
        mesh_completion done;                                                                                          \
        struct heard heard = {0};                                                                                      \
        int error = mesh_invoke(node, to, &reply, as_##name##_echo, wanted, &result);                                  \
        const char *outcome = outcome_of_##name(error, &reply, result);                                                \
        error = mesh_invoke_all(node, to, 1, NULL, &reply, as_##name##_echo, wanted, &result);                         \
        outcome = compare(outcome, "a fan-out", outcome_of_##name(error, &reply, result));                             \
        if ((error = mesh_queue_create(node, &queue)) != MESH_OK)                                                      \
            return mesh_error_name(error);                                                                             \
        if ((error = mesh_invoke_queued(node, to, queue, NULL, as_##name##_echo, wanted)) != MESH_OK ||                \
            (error = mesh_invoke_async(node, to, on_##name, &heard, as_##name##_echo, wanted)) != MESH_OK) {           \
            mesh_queue_destroy(queue);                                                                                 \
            return mesh_error_name(error);                                                                             \
        }                                                                                                              \
        await_both(node, *to, &heard, queue, &done);                                                                   \
        error = mesh_invoke_result(&done, as_##name##_echo, &result);                                                  \
        outcome = compare(outcome, "a queue", outcome_of_##name(error, &done.result, result));                         \
        mesh_result_release(&done.result);                                                                             \
        return compare(outcome, "a callback", heard.outcome);                                                          \
    }

INQUIRY(int, int, "~i", result)
INQUIRY(string, const char *, "~s", result)
INQUIRY(term, mesh_term, "~t", result)
INQUIRY(list, struct numbers, "~m", mesh_struct(numbers_fields, &result))
INQUIRY(balance, struct balance, "~m", mesh_struct(balance_fields, &result))
INQUIRY(empty, struct empty, "~m", mesh_struct(empty_fields, &result))
INQUIRY(open, struct open, "~m", mesh_struct(open_fields, &result))
INQUIRY(parcel, struct parcel, "~m", mesh_struct(parcel_fields, &result))

MESH_METHODS(as_void, "Echo", (void, echo, (mesh_term)));

static const char *inquire_void(mesh_node *node, const mesh_request *to, mesh_term wanted)
{
    mesh_result reply;
    int error = mesh_invoke(node, to, &reply, as_void_echo, wanted);
    const char *outcome = error ? failure_of(error, &reply) : "done";
    error = mesh_invoke_all(node, to, 1, NULL, &reply, as_void_echo, wanted);
    return compare(outcome, "a fan-out", error ? failure_of(error, &reply) : "done");
}

static const struct {
    const char *type;
    const char *(*inquire)(mesh_node *node, const mesh_request *to, mesh_term wanted);
} inquiries[] = {{"void", inquire_void},   {"int", inquire_int},   {"string", inquire_string},
                 {"term", inquire_term},   {"list", inquire_list}, {"balance", inquire_balance},
                 {"empty", inquire_empty}, {"open", inquire_open}, {"parcel", inquire_parcel}};

struct c_inquirer {
    int unused;
};
MESH_FIELDS(c_inquirer, unused);
MESH_METHODS(c_inquirer, "CInquirer", (const char *, inquire, (mesh_process *, const char *, mesh_bytes, mesh_term)));

int c_inquirer_inquire(struct c_inquirer *state, mesh_process *self, const char *type, mesh_bytes id, mesh_term wanted,
                       const char **outcome)
{
    const mesh_request to = {.capability = "echo", .id = id};
    (void)state;
    for (size_t i = 0; i < sizeof inquiries / sizeof *inquiries; i++) {
        if (strcmp(inquiries[i].type, type) == 0) {
            *outcome = inquiries[i].inquire(mesh_process_node(self), &to, wanted);
            return MESH_OK;
        }
    }
    return mesh_refusef(0, ":unknown_type");
}

MESH_ACTOR(c_inquirer);
