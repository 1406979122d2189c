/* Runs `mesh export` and `mesh import` on large stores: from a file store to PostgreSQL and back. The contents must be
 * unchanged, and each command must stay within its memory. The long form has a million processes, and then one process
 * with a million keys, one with a million table rows, and one with a table of 1 GB. */
#include "support/check.h"

#include <inttypes.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "support/rounds.h"
#include "support/store/folder.h"
#include "support/store/server.h"

enum { MEMORY_MAX_KB = 200 * 1000 * 1000 / 1024 };

#define OF "\"capability\":\"accounts\",\"module\":\"Account\",\"id\":"

/* Runs a program, and returns its peak memory. */
static long run_kb(const char *const *words)
{
    struct rusage usage;
    pid_t pid;
    int status;
    assert_int_equal(posix_spawnp(&pid, words[0], NULL, NULL, (char *const *)(uintptr_t)words, environ), 0);
    assert_int_equal(wait4(pid, &status, 0, &usage), pid);
    assert_int_equal(status, 0);
    return usage.ru_maxrss;
}

/* Runs a `mesh` command on a store, and checks its peak memory. `flag` may be NULL. */
static void run_mesh(const char *command, const char *file, const char *store, const char *flag)
{
    const uint64_t begin_ns = clock_now_ns();
    const long kb =
        run_kb((const char *[]){MESH_PROGRAM, command, folder_path(file), "--quiet", "--store",
                                store != NULL ? folder_path(store) : server_address(DATABASE_DIRECT), flag, NULL});
    printf("%s %-10s %6.1f s %4ld MB\n", command, store != NULL ? store : "PostgreSQL",
           (double)(clock_now_ns() - begin_ns) / 1e9, kb * 1024 / 1000000);
    assert_in_range(kb, 0, MEMORY_MAX_KB);
}

static FILE *begin_file(const char *name)
{
    FILE *to = fopen(folder_path(name), "w");
    assert_non_null(to);
    fputs("{\"kind\":\"header\",\"format\":\"mesh-export\",\"version\":1}\n", to);
    return to;
}

static void end_file(FILE *to, int records)
{
    fprintf(to, "{\"kind\":\"end\",\"records\":%d}\n", records);
    assert_int_equal(fclose(to), 0);
}

/* Exports a store, and compares the result with given.jsonl, which it then replaces. */
static void export_and_compare(const char *store)
{
    run_mesh("export", "exported.jsonl", store, NULL);
    run_kb((const char *[]){"cmp", folder_path("given.jsonl"), folder_path("exported.jsonl"), NULL});
    assert_int_equal(rename(folder_path("exported.jsonl"), folder_path("given.jsonl")), 0);
}

static void remove_store(const char *store, const char *journal)
{
    assert_int_equal(unlink(folder_path(store)), 0);
    assert_int_equal(unlink(folder_path(journal)), 0);
}

static void move_there_and_back(void)
{
    server_ask("SET client_min_messages=warning; DROP SCHEMA public CASCADE; CREATE SCHEMA public");
    run_mesh("import", "given.jsonl", "first.db", NULL);
    export_and_compare("first.db");
    remove_store("first.db", "first.db.journal");
    run_mesh("import", "given.jsonl", NULL, NULL);
    export_and_compare(NULL);
    run_mesh("import", "given.jsonl", "second.db", NULL);
    export_and_compare("second.db");
}

FIXTURE(folder_make, folder_remove)

TEST(many_states_go_there_and_back)
{
    const int count = rounds_of(4500, 1000000);
    FILE *to = begin_file("given.jsonl");
    for (int i = 0; i < count; i++)
        fprintf(to,
                "{\"kind\":\"state\"," OF "\"user-%07d\",\"version\":%d,\"saved_ms\":1790000000000,"
                "\"state\":{\"version\":1,\"balance\":%d,\"name\":\"Customer %d\"}}\n",
                i, 1 + i % 100, i, i);
    end_file(to, count);
    move_there_and_back();
}

TEST(a_process_with_many_keys_goes_there_and_back_and_is_replaced)
{
    static const char process[] = "{\"kind\":\"state\"," OF "\"bank\",\"version\":%d,\"state\":1}\n";
    const int count = rounds_of(100, 1000000);
    FILE *to = begin_file("given.jsonl");
    fprintf(to, process, 1);
    for (int i = 0; i < count; i++)
        fprintf(to,
                "{\"kind\":\"key\"," OF "\"bank\",\"key\":\"order-%07d\",\"expires_ms\":%" PRId64
                ",\"payload_hash\":\"12345678\",\"reply\":%d}\n",
                i, INT64_C(1790000000000) + (int64_t)(i % 24) * 3600000, i);
    end_file(to, count + 1);
    move_there_and_back();

    to = begin_file("given.jsonl");
    fprintf(to, process, 2);
    end_file(to, 1);
    run_mesh("import", "given.jsonl", "second.db", "--overwrite");
    export_and_compare("second.db");
    run_mesh("import", "given.jsonl", NULL, "--overwrite");
    export_and_compare(NULL);
}

static void move_table(int count, int value_bytes)
{
    FILE *to = begin_file("given.jsonl");
    fputs("{\"kind\":\"state\"," OF "\"bank\",\"version\":1,\"state\":1}\n", to);
    for (int i = 0; i < count; i++)
        fprintf(to, "{\"kind\":\"table_row\"," OF "\"bank\",\"table\":\"orders\",\"key\":%d,\"value\":\"%0*d\"}\n", i,
                value_bytes, i);
    fputs("{\"kind\":\"tag\"," OF "\"bank\",\"name\":\"status\",\"value\":\"open\"}\n", to);
    end_file(to, count + 2);
    move_there_and_back();
}

TEST(a_table_goes_there_and_back)
{
    move_table(rounds_of(100, 1000000), 100);
    remove_store("second.db", "second.db.journal");
    move_table(rounds_of(2, 1000), 1000000);
}

int main(void)
{
    if (!server_start())
        skip_program("PostgreSQL is not installed");
    const int failed = cases_run(NULL, NULL);
    server_remove();
    return failed;
}
