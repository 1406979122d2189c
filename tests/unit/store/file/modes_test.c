/* Tests of who may access the files of a store that has another group, or whose modes cannot be changed. */
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh.h>

#include "support/check.h"
#include "support/fixtures/setup.h"
#include "support/logged.h"
#include "support/store/folder.h"

enum { USER = 61001, GROUP = 61002 };

static bool ignores_modes;

FIXTURE(folder_make, folder_remove)

int __real_chmod(const char *path, mode_t mode);
int __wrap_chmod(const char *path, mode_t mode);

int __wrap_chmod(const char *path, mode_t mode)
{
    return ignores_modes ? 0 : __real_chmod(path, mode);
}

static mesh_store *open_store(void)
{
    mesh_store *store = NULL;
    assert_int_equal(mesh_store_open(folder_path("a.db"), &store, NULL), MESH_OK);
    return store;
}

/* Makes a store that has only its table and no journal, like a backup. */
static void make_table(mode_t mode)
{
    assert_int_equal(mesh_store_close(open_store()), MESH_OK);
    assert_int_equal(unlink(folder_path("a.db.journal")), 0);
    assert_int_equal(chmod(folder_path("a.db"), mode), 0);
}

static void assert_access(const char *name, gid_t group, mode_t mode)
{
    struct stat s;
    assert_int_equal(stat(folder_path(name), &s), 0);
    if (s.st_gid != group || (s.st_mode & 0777) != mode)
        fail_msg("%s has the group %u and the mode %o", name, (unsigned)s.st_gid, s.st_mode & 0777);
}

static void assert_side_files(gid_t group, mode_t mode)
{
    assert_access("a.db-wal", group, mode);
    assert_access("a.db.journal", group, mode);
    assert_access("a.db.journal-wal", group, mode);
}

/* Opens a store that GROUP may read, as a user with another primary group. */
static mesh_store *open_as_user(size_t group_count)
{
    if (geteuid() != 0 || chown(folder_path(""), USER, GROUP) != 0)
        skip();
    make_table(0644);
    assert_int_equal(chown(folder_path("a.db"), USER, GROUP), 0);
    assert_true(setgroups(group_count, &(gid_t){GROUP}) == 0 && setegid(USER) == 0 && seteuid(USER) == 0);
    mesh_store *store = NULL;
    const int error = mesh_store_open(folder_path("a.db"), &store, NULL);
    assert_true(seteuid(0) == 0 && setegid(0) == 0);
    assert_int_equal(error, MESH_OK);
    assert_access("a.db", GROUP, 0640);
    return store;
}

TEST(new_side_files_get_the_group_of_the_table)
{
    mesh_store *store = open_as_user(1);
    assert_side_files(GROUP, 0640);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

TEST(side_files_that_cannot_get_that_group_are_private)
{
    mesh_store *store = open_as_user(0);
    assert_side_files(USER, 0600);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}

TEST(a_mode_that_cannot_be_changed_is_logged)
{
    make_table(0644);
    ignores_modes = true;
    mesh_store *store = open_store();
    ignores_modes = false;
    mesh_node *node = new_node((mesh_node_options){.store = store, .workers = 1, .log = logged_sink});
    assert_logged("WARN cannot close the store to other users; run chmod o= on its files path=*a.db*");
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(mesh_store_close(store), MESH_OK);
}
