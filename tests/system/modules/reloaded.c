/* A plugin for the tests of reloading, built with two layouts of its state (LAYOUT 1 and 2). A test makes further
 * versions by changing the last byte of `behaviour` in a copy of the file. */
#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <mesh.h>

static volatile char behaviour[] = "behaviour:-";

/* Imports dlopen. Mesh must then assume that a string which begins with the variable ORIGIN is a path to load. A test
 * patches such a string into the file. */
__attribute__((used)) static void *(*const opens)(const char *, int) = dlopen;

/* Returns whether the last byte of `behaviour` selects this behaviour. While loading, c crashes, x exits, h hangs, n
 * hangs only in the node, l locks stdin, and w waits until the FIFO `gate` is closed. C crashes in restore, H hangs in
 * restore, and S aborts in snapshot. r refuses snapshots, d makes Tally durable, and a adds a module. */
static bool behaves(char how)
{
    return behaviour[sizeof behaviour - 2] == how;
}

struct tally {
#if LAYOUT == 2
    char padding[40];
#endif
    int64_t total;
    mesh_from later;
    bool has_name;
};

/* STB_GNU_UNIQUE symbols as g++ makes them: two of the C++ library, whose names tests change, and those of Mesh. */
#define UNIQUE(name)                                                                                                   \
    __asm__(".pushsection .data\n.globl " name "\n.type " name ", %gnu_unique_object\n" name ": .byte 0\n.popsection")
UNIQUE("_ZSt6shared");
UNIQUE("_ZNSt8__detail9__variant12__gen_vtableIiE9_S_digitsE");
UNIQUE("_ZN4mesh6detail18newest_module_nameI4cartEE");
UNIQUE("_ZGVZN4mesh8categoryEvE4only");
UNIQUE("_ZZN4cart3addEvE10mesh_site__0");

/* Counts its calls, from this file and from reloaded_user.c. */
MESH_API int reloaded_count(void);
int reloaded_count(void)
{
    static int count;
    return ++count;
}

static int tally_answer(struct tally *tally, mesh_from from)
{
    return mesh_replyf(from, "{:ok, {~i, ~i}}", ++tally->total, LAYOUT);
}

static void tally_block(void *arg)
{
    (void)arg;
}

MESH_API int reloaded_crash(void);
__attribute__((noinline)) int reloaded_crash(void)
{
    return raise(SIGSEGV) + 1;
}

static int tally_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct tally *tally = state;
    mesh_pid pid;
    if (mesh_match(message, ":later") == MESH_OK) {
        tally->later = from;
        mesh_self(self, &pid);
        return mesh_send_after(mesh_process_node(self), 1, &pid, mesh_constant(":answer"), NULL);
    }
    if (mesh_match(message, ":suspend") == MESH_OK && mesh_blocking(mesh_process_node(self), tally_block, NULL) != 0)
        return MESH_EBUSY;
    if (mesh_match(message, ":never") == MESH_OK)
        return fputs("owes a reply\n", stderr) >= 0 ? MESH_OK : MESH_ESYSTEM;
    if (mesh_match(message, ":count") == MESH_OK)
        return mesh_replyf(from, "~i", reloaded_count());
    if (mesh_match(message, ":crash") == MESH_OK)
        return reloaded_crash() + 1;
    if (mesh_match(message, ":register") == MESH_OK) {
        tally->has_name = true;
        mesh_self(self, &pid);
        return mesh_replyf(from, "~i", mesh_register_global(mesh_process_node(self), mesh_constant(":tally"), &pid, 0));
    }
    if (mesh_match(message, ":is_registered") == MESH_OK)
        return mesh_replyf(from, "~o",
                           mesh_whereis_global(mesh_process_node(self), mesh_constant(":tally"), &pid) == 0);
    if (mesh_match(message, ":subscribe") == MESH_OK)
        return mesh_replyf(from, "~i", mesh_subscribe(self, mesh_str("news")));
    if (mesh_match(message, "{:event, _, _, _}") == MESH_OK)
        mesh_broadcastf(self, "layout", "~i", LAYOUT);
    return tally_answer(tally, from);
}

static int tally_info(mesh_process *self, void *state, mesh_term message)
{
    struct tally *tally = state;
    (void)self;
    tally->total += mesh_match(message, ":news") == MESH_OK;
    return mesh_match(message, ":answer") == MESH_OK ? tally_answer(tally, tally->later) : MESH_OK;
}

static int tally_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    (void)self;
    if (behaves('S'))
        abort();
    return mesh_build(out, "~i", ((const struct tally *)state)->total);
}

static int tally_restore(mesh_process *self, void *state, mesh_term saved)
{
    (void)self;
    if (behaves('C'))
        reloaded_crash();
    while (behaves('H'))
        pause();
    return behaves('r') ? MESH_ENOMATCH : mesh_match(saved, "~i", &((struct tally *)state)->total);
}

static void tally_terminate(mesh_process *self, void *state, mesh_term reason)
{
    (void)reason;
    if (((struct tally *)state)->has_name)
        (void)mesh_unregister_global(mesh_process_node(self), mesh_constant(":tally"), 0);
}

static const mesh_method tally_methods[] = {MESH_METHOD(LAYOUT == 1 ? "first" : "second", NULL, NULL), {0}};

static mesh_module tally = {.size = sizeof tally,
                            .name = "Tally",
                            .state_size = sizeof(struct tally),
                            .handle_call = tally_call,
                            .handle_info = tally_info,
                            .snapshot = tally_snapshot,
                            .restore = tally_restore,
                            .terminate = tally_terminate,
                            .methods = tally_methods};
static mesh_module ledger, extra;

__attribute__((constructor)) static void reloaded_start(void)
{
    if (behaves('c'))
        reloaded_crash();
    if (behaves('x'))
        exit(3);
    while (behaves('h'))
        pause();
    /* This is the node, since a canary writes to /dev/null. */
    while (behaves('n') && lseek(STDOUT_FILENO, 0, SEEK_CUR) > 0) {
        fputs("hangs in the node\n", stderr);
        pause();
    }
    if (behaves('l')) {
        flockfile(stdin);
        funlockfile(stdin);
    }
    FILE *gate = behaves('w') ? fopen("gate", "re") : NULL;
    if (gate != NULL) {
        (void)fgetc(gate);
        fclose(gate);
    }
    ledger = extra = tally;
    ledger.name = "Ledger";
    ledger.durable = true;
    extra.name = "Extra";
    tally.durable = behaves('d');
}

MESH_PLUGIN(&tally, &ledger);

MESH_API const mesh_plugin *mesh_plugin_actors(void);
const mesh_plugin *mesh_plugin_actors(void)
{
    static const mesh_module *const modules[] = {&extra};
    static const mesh_plugin added = {MESH_PLUGIN_MAGIC, MESH_PLUGIN_VERSION, sizeof added, modules, 1};
    return behaves('a') ? &added : NULL;
}
