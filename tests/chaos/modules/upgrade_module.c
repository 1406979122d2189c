/* The module of upgrade/tables.sh and schema.sh. Without WITH_TABLES it compiles with the headers of release 0.2.
 *
 *    :visit       counts in the state, and returns {:old | :new, Visits}
 *    :forget
 *    {:put, Key}  adds a row and sets a tag, and returns the number of rows
 *    :remind      sets a reminder that becomes a dead letter */
#include <mesh.h>

#ifdef WITH_TABLES
#define RELEASE ":new"

static int handle_newer_call(mesh_process *self, mesh_from from, mesh_term message)
{
    int64_t key;
    uint64_t count = 0;
    if (mesh_match(message, ":remind") == MESH_OK) {
        const int error = mesh_remind(self, "doomed", 1, 0, message);
        return error ? error : mesh_replyf(from, ":ok");
    }
    int error = mesh_match(message, "{:put, ~i}", &key);
    error = error ? error : mesh_table_put(self, "rows", mesh_key_int(key), message);
    error = error ? error : mesh_tag(self, "last", mesh_key_int(key));
    error = error ? error : mesh_table_count(self, "rows", &count);
    return error ? error : mesh_replyf(from, "~u", count);
}
#else
#define RELEASE ":old"

static int handle_newer_call(mesh_process *self, mesh_from from, mesh_term message)
{
    (void)from;
    return mesh_crash(self, message);
}
#endif

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *visits = state;
    if (mesh_match(message, ":visit") == MESH_OK || mesh_match(message, "%{}") == MESH_OK)
        return mesh_replyf(from, "{" RELEASE ", ~i}", ++*visits);
    if (mesh_match(message, ":forget") != MESH_OK)
        return handle_newer_call(self, from, message);
    const int error = mesh_forget(self);
    return error ? error : mesh_replyf(from, ":ok");
}

static int handle_info(mesh_process *self, void *state, mesh_term message)
{
    (void)state;
    return mesh_crash(self, message);
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    return mesh_build(out, "~i", *(const int64_t *)state);
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    return mesh_match(saved, "~i", (int64_t *)state);
}

static const mesh_module shelf = {.size = sizeof shelf,
                                  .name = "Shelf",
                                  .state_size = sizeof(int64_t),
                                  .handle_call = handle_call,
                                  .handle_info = handle_info,
                                  .snapshot = snapshot,
                                  .restore = restore,
#ifdef WITH_TABLES
                                  .reminder_attempts = 1,
#endif
                                  .durable = true};

MESH_PLUGIN(&shelf);
