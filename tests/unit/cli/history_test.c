/* Tests of the shell history file: one line per expression, shared by concurrent shells. */
#include "support/check.h"

#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/text/history.h"

static char folder[] = "/tmp/mesh-history-XXXXXX", path[256];

static int begin(void **state)
{
    (void)state;
    memcpy(folder + sizeof folder - sizeof "XXXXXX", "XXXXXX", sizeof "XXXXXX");
    return mkdtemp(folder) == NULL || setenv("XDG_STATE_HOME", folder, 1) != 0 || !history_path(path, sizeof path);
}

static int end(void **state)
{
    (void)state;
    unlink(path);
    *strrchr(path, '/') = '\0';
    rmdir(path);
    return rmdir(folder);
}

/* A summary of the loaded history: the number of lines, and the first and last line. */
struct loaded {
    size_t count;
    char first[64], last[64];
};

static void take(void *context, const char *line)
{
    struct loaded *l = context;
    snprintf(l->last, sizeof l->last, "%s", line);
    if (l->count++ == 0)
        memcpy(l->first, l->last, sizeof l->first);
}

static struct loaded load(void)
{
    struct loaded l = {0, "", ""};
    mesh_reason reason = {""};
    if (!history_load(path, take, &l, &reason))
        fail_msg("%s", reason.text);
    return l;
}

static void add(const char *line)
{
    mesh_reason reason = {""};
    if (!history_add(path, line, &reason))
        fail_msg("%s", reason.text);
}

TEST(the_path_follows_xdg)
{
    char found[64];
    setenv("HOME", "/home/ada", 1);
    setenv("XDG_STATE_HOME", "/state", 1);
    assert_true(history_path(found, sizeof found));
    assert_string_equal(found, "/state/mesh/shell_history");
    setenv("XDG_STATE_HOME", "not/absolute", 1);
    assert_true(history_path(found, sizeof found));
    assert_string_equal(found, "/home/ada/.local/state/mesh/shell_history");
    assert_false(history_path(found, 20));
    unsetenv("HOME");
    assert_false(history_path(found, sizeof found));
}

TEST_WITH(history_persists_across_sessions, begin, end)
{
    struct stat found;
    assert_int_equal(load().count, 0);
    add("Node.list()");
    add("x = \"größe\"");
    struct loaded l = load();
    assert_int_equal(l.count, 2);
    assert_string_equal(l.first, "Node.list()");
    assert_string_equal(l.last, "x = \"größe\"");
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(found.st_mode & 0777, 0600);
    assert_int_equal(chmod(path, 0644), 0);
    add("1");
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(found.st_mode & 0777, 0600);
}

TEST_WITH(the_newest_lines_are_kept, begin, end)
{
    char line[1024];
    struct stat found;
    const int count = 2 * HISTORY_MAX_BYTES / (int)sizeof line;
    for (int i = 0; i < count; i++) {
        memset(line, 'x', sizeof line);
        line[snprintf(line, sizeof line, "%d", i)] = ' ';
        line[sizeof line - 1] = '\0';
        add(line);
        assert_int_equal(stat(path, &found), 0);
        assert_true(found.st_size <= HISTORY_MAX_BYTES + (off_t)sizeof line);
    }
    struct loaded l = load();
    assert_true(l.count >= (size_t)count / 4 && l.count <= (size_t)count / 2);
    assert_int_equal(atoi(l.last), count - 1);
    assert_int_equal(atoi(l.first), count - (int)l.count);
    char *longer = calloc(1, HISTORY_MAX_LINE + 2);
    assert_non_null(longer);
    memset(longer, 'y', HISTORY_MAX_LINE + 1);
    add(longer);
    free(longer);
    assert_int_equal(load().count, l.count);
}

enum { SHELLS = 4, EACH = 100 };

static void *type(void *which)
{
    char line[32];
    for (int i = 0; i < EACH; i++) {
        mesh_reason reason;
        snprintf(line, sizeof line, "{%s, %d}", (const char *)which, i);
        if (!history_add(path, line, &reason))
            return which;
    }
    return NULL;
}

static void check_form(void *context, const char *line)
{
    char shell;
    int number, behind = 0;
    assert_int_equal(sscanf(line, "{%c, %d}%n", &shell, &number, &behind), 2);
    assert_int_equal(behind, strlen(line));
    ++*(int *)context;
}

TEST_WITH(concurrent_shells_lose_no_lines, begin, end)
{
    static char names[SHELLS][2] = {"a", "b", "c", "d"};
    pthread_t threads[SHELLS];
    mesh_reason reason;
    int count = 0;
    for (int i = 0; i < SHELLS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, type, names[i]), 0);
    for (int i = 0; i < SHELLS; i++) {
        void *failed;
        assert_int_equal(pthread_join(threads[i], &failed), 0);
        assert_null(failed);
    }
    assert_true(history_load(path, check_form, &count, &reason));
    assert_int_equal(count, SHELLS * EACH);
}

TEST(non_regular_files_are_empty)
{
    struct loaded l = {0, "", ""};
    mesh_reason reason = {""};
    assert_true(history_load("/dev/null", take, &l, &reason));
    assert_true(history_add("/dev/null", "1", &reason));
    assert_false(history_add("/proc/mesh/shell_history", "1", &reason));
    assert_string_equal(reason.text, "/proc/mesh/shell_history: No such file or directory");
}

TEST(an_expression_becomes_one_line)
{
    static const char *const folds[][2] = {
        {"Node.list()\n", "Node.list()"},
        {"Mesh.call(%Mesh.Request{\n\tid: \"a\", # who\n  payload: 1\n})\n",
         "Mesh.call(%Mesh.Request{id: \"a\", payload: 1})"},
        {"\"two  \n# lines\\\"\"\n", "\"two  \\n# lines\\\"\""},
        {"'a\"#' # b\n", "'a\"#'"},
        {"[ 1,  2 ] \n", "[ 1,  2 ]"},
        {"x =\n\n  1 # one\n# and no more", "x = 1"},
        {"# nothing\n", ""},
        {"\n", ""},
    };
    char out[256];
    for (size_t i = 0; i < sizeof folds / sizeof folds[0]; i++) {
        assert_int_equal(history_join_lines(folds[i][0], strlen(folds[i][0]), out), strlen(folds[i][1]));
        assert_string_equal(out, folds[i][1]);
    }
}
