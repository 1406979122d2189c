/* Out-of-memory tests of the OTP services: each allocation fails once for each saved input of their fuzz target. A peer
 * may be disconnected, but nothing may crash or leak (checked by the leak sanitizer). See support/refuse.h. */
#include <dirent.h>

#include "fuzz/net/dist_system.h"
#include "net/otp/pg.h"
#include "support/check.h"
#include "support/refuse.h"

static int refuse_each(const uint8_t *data, size_t size)
{
    int n = 0;
    for (bool refused = true; refused; n++) {
        assert_true(n < 10000);
        refuse_after(n);
        dist_system_run(data, size);
        refused = !refuse_end();
    }
    return n;
}

static int run_file(const char *folder, const char *name)
{
    char path[1024];
    static uint8_t data[65536];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    const size_t size = fread(data, 1, sizeof data, file);
    fclose(file);
    return refuse_each(data, size);
}

TEST(every_allocation_fails_once)
{
    static const char folder[] = MESH_TESTS "/fuzz/corpus/dist_system";
    int allocations = 0;
    DIR *dir = opendir(folder);
    assert_non_null(dir);
    for (const struct dirent *e = readdir(dir); e; e = readdir(dir))
        if (e->d_name[0] != '.')
            allocations += run_file(folder, e->d_name);
    closedir(dir);
    assert_true(allocations > 400);
}

static void ignore_send(void *context, mesh_bytes peer, const struct control *message)
{
    (void)context;
    (void)peer;
    (void)message;
}

static void note_disconnect(void *context, mesh_bytes peer)
{
    (void)peer;
    *(bool *)context = true;
}

TEST(a_lost_group_member_ends_the_link)
{
    static const struct service_actions noting = {.send = ignore_send, .disconnect = note_disconnect};
    const mesh_pid pid = {.number = 1, .creation = 1, .node = "a@h"};
    mesh_buf message;
    mesh_buf_init(&message);
    assert_int_equal(mesh_build(&message, "{:\"$gen_cast\", {:sync, ~p, [{:g, [~p]}]}}", &pid, &pid), MESH_OK);
    bool refused = true;
    for (int n = 0; refused; n++) {
        bool disconnected = false;
        struct pg_shared shared = {0};
        const struct service service = {.actions = &noting, .context = &disconnected, .creation = 1, .self = "b@h"};
        struct pg *pg =
            pg_create(&(struct pg_config){.service = &service, .name = "pg", .number = 32, .shared = &shared});
        pg_peer_up(pg, mesh_str("a@h"), true, NULL);
        refuse_after(n);
        pg_message(pg, mesh_str("a@h"), mesh_buf_term(&message));
        refused = !refuse_end();
        assert_int_equal(pg_count_remote_members(pg), disconnected ? 0 : 1);
        pg_destroy(pg);
    }
    mesh_buf_fini(&message);
}
