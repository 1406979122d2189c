/* Fixture for the durable benchmarks: a node with a store. A file store is in a temporary folder next to this
 * program, like the files of the disk baselines (disk_floor.c). */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "support/bench.h"

static void bank_ignore_log(void *context, const mesh_log_event *event)
{
    (void)context;
    (void)event;
}

void bench_store_node_open(struct bench_store_node *b)
{
    mesh_reason why = {""};
    if (mesh_store_open(b->file, &b->store, &why) != MESH_OK)
        bench_die("%s", why.text);
    const mesh_node_options options = {.size = sizeof options,
                                       .log = bank_ignore_log,
                                       .store = b->store,
                                       .no_spin = b->no_spin,
                                       .max_store_memory = b->max_store_memory};
    bench_must(mesh_node_start(&options, &b->node), "starting the node");
    const mesh_service_options service = {.size = sizeof service, .url = b->provider_url};
    if (b->provider_url != NULL)
        bench_must(mesh_add_service(b->node, "provider", &service, NULL), "adding the service");
    bench_must(mesh_register_module(b->node, b->module), "registering the module");
    bench_must(mesh_register_capability(b->node, "bench", NULL), "registering the capability");
}

void bench_store_node_make(struct bench_store_node *b, const mesh_module *module)
{
    *b = (struct bench_store_node){.module = module};
    char program[sizeof b->folder - 32];
    const ssize_t len = readlink("/proc/self/exe", program, sizeof program);
    const char *slash = len > 0 ? memrchr(program, '/', (size_t)len) : NULL;
    if (slash == NULL)
        bench_die("finding the folder of this program: %s", strerror(errno));
    snprintf(b->folder, sizeof b->folder, "%.*s/durable-XXXXXX", (int)(slash - program), program);
    if (mkdtemp(b->folder) == NULL)
        bench_die("%s: %s", b->folder, strerror(errno));
    snprintf(b->file, sizeof b->file, "%s/bank.db", b->folder);
}

void bench_store_node_make_database(struct bench_store_node *b, const mesh_module *module)
{
    *b = (struct bench_store_node){.module = module, .in_database = true};
    snprintf(b->file, sizeof b->file, "%s", bench_start_database());
}

void bench_store_node_stop(struct bench_store_node *b)
{
    bench_must(mesh_node_stop(b->node), "stopping the node");
    bench_must(mesh_store_close(b->store), "closing the store");
}

void bench_store_node_reopen(struct bench_store_node *b)
{
    bench_store_node_stop(b);
    bench_store_node_open(b);
}

void bench_store_node_remove(struct bench_store_node *b)
{
    static const char *const rest[] = {"", "-wal", "-shm", ".journal", ".journal-wal", ".journal-shm", "-lock"};
    char name[sizeof b->file + 16];
    if (b->in_database) {
        bench_stop_database();
        return;
    }
    for (size_t i = 0; i < sizeof rest / sizeof rest[0]; i++) {
        snprintf(name, sizeof name, "%s%s", b->file, rest[i]);
        unlink(name);
    }
    if (rmdir(b->folder) != 0)
        bench_die("%s: %s", b->folder, strerror(errno));
}

void bench_store_node_close(struct bench_store_node *b)
{
    bench_store_node_stop(b);
    bench_store_node_remove(b);
}

uint64_t bench_commits(mesh_node *node)
{
    mesh_store_stats stats = {.size = sizeof stats};
    bench_must(mesh_store_stats_read(node, &stats), "reading the store's statistics");
    return stats.commits;
}

int bench_restore_bytes(void *state, size_t size, mesh_term saved)
{
    mesh_bytes all;
    if (mesh_match(saved, "~b", &all) != MESH_OK || all.len != size)
        return MESH_EINVAL;
    memcpy(state, all.data, all.len);
    return MESH_OK;
}
