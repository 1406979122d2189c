/* A typed C caller for the cases of tests/support/vectors/replies.txt. Its twin is inquirer.cpp.
 *
 * {:inquire, Type, Id, Reply} calls {:echo, Reply} on that process of the module Echo, as a method with the named
 * result type, and returns the outcome as text. */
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

/* Defines the function inquire_NAME. The further arguments are the pattern that writes its `result` into a term. */
#define INQUIRY(name, T, ...)                                                                                          \
    MESH_METHODS(as_##name, "Echo", (T, echo, (mesh_term)));                                                           \
    static const char *inquire_##name(mesh_node *node, const mesh_request *to, mesh_term wanted)                       \
    {                                                                                                                  \
        T result;                                                                                                      \
        mesh_result reply;                                                                                             \
        mesh_buf written = {0};                                                                                        \
        int error = mesh_invoke(node, to, &reply, as_##name##_echo, wanted, &result);                                  \
        error = error ? error : mesh_build(&written, __VA_ARGS__);                                                     \
        const char *outcome = error ? failure_of(error, &reply) : text_of("", mesh_buf_term(&written));                \
        mesh_buf_fini(&written);                                                                                       \
        return outcome;                                                                                                \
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
    const int error = mesh_invoke(node, to, &reply, as_void_echo, wanted);
    return error ? failure_of(error, &reply) : "done";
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
