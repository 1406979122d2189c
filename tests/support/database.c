/* Starts and controls a private PostgreSQL server and pgbouncer for a test. See database.h. */
#include "database.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "store/postgres/pq.h"

#define DATABASE_PGBOUNCER "/usr/sbin/pgbouncer"

enum { DATABASE_PORT = 5432, DATABASE_POOL_PORT = 6432 }; /* These only appear in the names of Unix sockets. */
enum { DATABASE_MAX_WORDS = 32 };

/* ---- Programs ---- */

/* Finds the program folder of the newest PostgreSQL version that Debian has installed. */
static bool database_find(char programs[64])
{
    int newest = 0;
    DIR *versions = opendir("/usr/lib/postgresql");
    for (struct dirent *entry; versions != NULL && (entry = readdir(versions)) != NULL;)
        newest = atoi(entry->d_name) > newest ? atoi(entry->d_name) : newest;
    if (versions != NULL)
        closedir(versions);
    snprintf(programs, 64, "/usr/lib/postgresql/%d/bin", newest);
    return newest > 0 && access(programs, X_OK) == 0;
}

bool database_is_installed(void)
{
    char programs[64];
    store_reason why;
    return database_find(programs) && pq_load(&why) == MESH_OK;
}

bool database_can_pool(void)
{
    return access(DATABASE_PGBOUNCER, X_OK) == 0;
}

/* Returns the user for PostgreSQL's programs, which refuse to run as root. NULL stands for the current user. */
static const struct passwd *database_user(void)
{
    return getuid() == 0 ? getpwnam("postgres") : NULL;
}

/* Starts a program with these words, ending in NULL, with its output in a file of the folder. The program's path
 * replaces the first word, because PostgreSQL's programs find each other through argv[0]. */
static pid_t database_launch(const struct database *d, const char *program, const char *const *words)
{
    const struct passwd *user = database_user();
    const pid_t pid = fork();
    if (pid != 0)
        return pid;
    if (chdir(d->folder) != 0)
        _exit(126);
    const int out = open("out", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600); /* opened before dropping root */
    if (user != NULL &&
        (initgroups(user->pw_name, user->pw_gid) != 0 || setgid(user->pw_gid) != 0 || setuid(user->pw_uid) != 0))
        _exit(126);
    prctl(PR_SET_PDEATHSIG, SIGQUIT);
    /* With a process group of its own, a frozen server is continued by the kernel when this program dies, and so
     * receives the SIGQUIT. */
    setpgid(0, 0);
    dup2(out, STDOUT_FILENO);
    dup2(out, STDERR_FILENO);
    const char *argv[DATABASE_MAX_WORDS + 1] = {program};
    for (size_t i = 1; words[i] != NULL; i++) {
        assert(i < DATABASE_MAX_WORDS);
        argv[i] = words[i];
    }
    execv(program, (char *const *)(uintptr_t)argv);
    _exit(127);
}

/* Launches one of PostgreSQL's own programs. */
static pid_t database_launch_own(const struct database *d, const char *const *words)
{
    char program[128];
    snprintf(program, sizeof program, "%s/%s", d->programs, words[0]);
    return database_launch(d, program, words);
}

static void database_kill(pid_t *pid, int signal)
{
    if (*pid > 0) {
        kill(*pid, signal);
        kill(*pid, SIGCONT); /* the program may be frozen */
        waitpid(*pid, NULL, 0);
    }
    *pid = 0;
}

/* Waits for a launched program, and returns whether it succeeded. */
static bool database_join(pid_t pid)
{
    int status = -1;
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

static bool database_fail(const struct database *d, const char *what)
{
    fprintf(stderr, "%s: see %s/out\n", what, d->folder);
    return false;
}

/* ---- Statements ---- */

/* Returns a connection URL. `folders` is the folder of one server, or a comma-separated list for several. */
static const char *database_name(const char *folders, enum database_route way)
{
    static char address[256];
    static const char *const names[] = {"postgres", "by_session", "by_transaction", "by_statement"};
    snprintf(address, sizeof address, "postgresql://postgres@/%s?host=%s&port=%d", names[way], folders,
             way == DATABASE_DIRECT ? DATABASE_PORT : DATABASE_POOL_PORT);
    return address;
}

/* Connects to the server, or returns NULL. With `loud`, it prints the reason of a failure. */
static PGconn *database_connect(struct database *d, enum database_route way, bool loud)
{
    const char *const keys[] = {"dbname", NULL}, *const values[] = {database_name(d->folder, way), NULL};
    PGconn *conn = pq.connectdbParams(keys, values, 1);
    if (pq.status(conn) == CONNECTION_OK)
        return conn;
    if (loud)
        fputs(pq.errorMessage(conn), stderr);
    pq.finish(conn);
    return NULL;
}

const char *database_query(struct database *d, const char *statements)
{
    PGconn *conn = database_connect(d, DATABASE_DIRECT, true);
    if (conn == NULL)
        return NULL;
    PGresult *result = pq.exec(conn, statements);
    const ExecStatusType status = pq.resultStatus(result);
    const bool ok = status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK;
    if (!ok)
        fputs(pq.resultErrorMessage(result), stderr);
    snprintf(d->answer, sizeof d->answer, "%s", ok && pq.ntuples(result) > 0 ? pq.getvalue(result, 0, 0) : "");
    pq.clear(result);
    pq.finish(conn);
    return ok ? d->answer : NULL;
}

/* Waits until the server or the pool accepts connections. */
static bool database_await(struct database *d, pid_t pid, enum database_route way)
{
    const struct timespec pause = {0, 10000000};
    PGconn *conn;
    while ((conn = database_connect(d, way, false)) == NULL) {
        if (waitpid(pid, NULL, WNOHANG) != 0)
            return database_fail(d, "a server does not start");
        nanosleep(&pause, NULL);
    }
    pq.finish(conn);
    return true;
}

/* ---- The server ---- */

bool database_start(struct database *d)
{
    char listen[64];
    snprintf(listen, sizeof listen, "listen_addresses=%s", d->host != NULL ? d->host : "");
    const char *const words[] = {"postgres",
                                 "-D",
                                 "data",
                                 "-k",
                                 d->folder,
                                 "-c",
                                 listen,
                                 d->synced ? NULL : "-c",
                                 "fsync=off",
                                 "-c",
                                 "shared_buffers=16MB",
                                 NULL};
    d->itself = database_launch_own(d, words);
    return database_await(d, d->itself, DATABASE_DIRECT);
}

void database_stop(struct database *d, int signal)
{
    database_kill(&d->itself, signal);
}

/* Makes "out" a link into the folder that `make chaos` provides, where the log stays however the test ends. */
static bool database_link_log(const struct database *d)
{
    char log[PATH_MAX], out[128];
    const char *evidence = getenv("MESH_TEST_EVIDENCE");
    if (evidence == NULL || evidence[0] == '\0')
        return true;
    snprintf(log, sizeof log, "%s%s.log", evidence, strrchr(d->folder, '/'));
    snprintf(out, sizeof out, "%s/out", d->folder);
    return symlink(log, out) == 0;
}

static bool database_make_folder(struct database *d, bool synced)
{
    const struct passwd *user = database_user();
    *d = (struct database){.synced = synced};
    snprintf(d->folder, sizeof d->folder, "%s/mesh-postgres-XXXXXX", synced ? "/var/tmp" : "/tmp");
    if (!database_is_installed() || !database_find(d->programs)) {
        fputs("PostgreSQL is not installed: Debian's packages are postgresql and libpq5\n", stderr);
        return false;
    }
    if (mkdtemp(d->folder) == NULL || !database_link_log(d) ||
        (user != NULL && chown(d->folder, user->pw_uid, user->pw_gid) != 0)) {
        fprintf(stderr, "%s: %s\n", d->folder, strerror(errno));
        return false;
    }
    return true;
}

bool database_create(struct database *d, bool synced)
{
    /* Small WAL segments mean less to write, and less to copy to a standby. */
    const char *const segments = synced ? NULL : "--wal-segsize=1";
    const char *const words[] = {"initdb",    "-D",         "data", "-A",   "trust",  "-U", "postgres",
                                 "--no-sync", "--locale=C", "-E",   "UTF8", segments, NULL};
    if (!database_make_folder(d, synced))
        return false;
    return database_join(database_launch_own(d, words)) ? database_start(d) : database_fail(d, "initdb fails");
}

void database_remove(struct database *d)
{
    database_kill(&d->follower, SIGINT);
    database_kill(&d->pool, SIGKILL); /* after other signals, pgbouncer waits for its remaining clients */
    database_crash(d);
    const pid_t pid = d->folder[0] != '\0' ? fork() : -1;
    if (pid == 0) {
        execl("/bin/rm", "rm", "-rf", d->folder, (char *)NULL);
        _exit(127);
    }
    if (pid > 0)
        waitpid(pid, NULL, 0);
}

/* Repeats a query until it returns `value`, for at least 100 s. */
static bool database_await_value(struct database *d, const char *query, const char *value)
{
    enum { DATABASE_POLLS = 5000 };
    const struct timespec pause = {0, 20000000};
    for (int i = 0; i < DATABASE_POLLS && database_query(d, query) != NULL; i++) {
        if (strcmp(d->answer, value) == 0)
            return true;
        nanosleep(&pause, NULL);
    }
    fprintf(stderr, "%s does not return '%s': see %s/out\n", query, value, d->folder);
    return false;
}

bool database_set(struct database *d, const char *name, const char *value)
{
    char statement[256];
    snprintf(statement, sizeof statement, "ALTER SYSTEM SET %s='%s'", name, value);
    if (database_query(d, statement) == NULL)
        return false;
    kill(d->itself, SIGHUP);
    snprintf(statement, sizeof statement, "SHOW %s", name);
    return database_await_value(d, statement, value);
}

/* ---- Freezing ---- */

/* Returns the parent of the process with this entry in /proc, or 0. */
static pid_t database_parent_of(const char *entry)
{
    char path[300], line[512];
    snprintf(path, sizeof path, "/proc/%s/stat", entry);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return 0;
    const char *name_end = fgets(line, sizeof line, file) != NULL ? strrchr(line, ')') : NULL;
    fclose(file);
    return name_end != NULL ? atoi(name_end + strlen(") S ")) : 0;
}

/* Signals the children of a stopped server, and returns their number. Each has a process group of its own. */
static int database_signal_children(const struct database *d, int signal)
{
    int count = 0;
    assert(d->itself > 0);
    DIR *processes = opendir("/proc");
    for (struct dirent *entry; processes != NULL && (entry = readdir(processes)) != NULL;)
        if (atoi(entry->d_name) > 0 && database_parent_of(entry->d_name) == d->itself)
            count += kill(atoi(entry->d_name), signal) == 0;
    if (processes != NULL)
        closedir(processes);
    return count;
}

/* The server is stopped first. It then neither starts nor reaps a child, so the children's pids cannot be reused. */
int database_freeze(struct database *d)
{
    siginfo_t info;
    if (d->itself <= 0 || kill(d->itself, SIGSTOP) != 0 ||
        waitid(P_PID, (id_t)d->itself, &info, WSTOPPED | WEXITED | WNOWAIT) != 0)
        return 0;
    return 1 + database_signal_children(d, SIGSTOP);
}

void database_thaw(struct database *d)
{
    database_signal_children(d, SIGCONT);
    kill(d->itself, SIGCONT);
}

/* The server itself gets SIGQUIT, because after SIGKILL its shared memory would stay until the machine restarts. */
void database_crash(struct database *d)
{
    if (database_freeze(d) > 0)
        database_signal_children(d, SIGKILL);
    database_kill(&d->itself, SIGQUIT);
}

/* ---- Standbys and pools ---- */

bool database_replicate(struct database *d, struct database *primary)
{
    char source[160];
    snprintf(source, sizeof source, "host=%s user=postgres application_name=standby", primary->folder);
    const char *const remove[] = {"rm", "-rf", "data", NULL};
    /* The WAL is fetched rather than streamed, since a streaming connection would count as the standby. */
    const char *const copy[] = {"pg_basebackup", "-d", source,  "-D",        "data",          "-R", "-c",
                                "fast",          "-X", "fetch", "--no-sync", "--no-manifest", NULL};
    if (d->folder[0] == '\0' &&
        (!database_make_folder(d, primary->synced) || !database_set(primary, "wal_keep_size", "256MB") ||
         !database_set(primary, "wal_retrieve_retry_interval", "100ms")))
        return false;
    database_crash(d);
    if (!database_join(database_launch(d, "/bin/rm", remove)) || !database_join(database_launch_own(d, copy)))
        return database_fail(d, "pg_basebackup fails");
    return database_start(d);
}

/* pg_promote does not wait here, because the snapshot of a waiting query can block the recovery. */
bool database_promote(struct database *d)
{
    return database_query(d, "SELECT pg_promote(false)") != NULL &&
           database_await_value(d, "SELECT pg_is_in_recovery()", "f");
}

static bool database_begin_pool(struct database *d)
{
    char path[128];
    snprintf(path, sizeof path, "%s/pool.ini", d->folder);
    FILE *file = fopen(path, "we");
    if (file == NULL)
        return database_fail(d, "the settings of pgbouncer cannot be written");
    fprintf(file,
            "[databases]\n"
            "by_session = host=%s user=postgres dbname=postgres pool_mode=session pool_size=10\n"
            "by_transaction = host=%s user=postgres dbname=postgres pool_mode=transaction pool_size=3\n"
            "by_statement = host=%s user=clerk dbname=postgres pool_mode=statement pool_size=3\n"
            "[pgbouncer]\nlisten_addr =\nlisten_port = %d\nunix_socket_dir = %s\nauth_type = any\n"
            "server_login_retry = 0.1\n",
            d->folder, d->folder, d->folder, DATABASE_POOL_PORT, d->folder);
    if (fclose(file) != 0 || chmod(path, 0644) != 0)
        return database_fail(d, "the settings of pgbouncer cannot be written");
    const char *const words[] = {"pgbouncer", path, NULL};
    d->pool = database_launch(d, DATABASE_PGBOUNCER, words);
    return database_await(d, d->pool, DATABASE_SESSION_POOL);
}

const char *database_address(struct database *d, enum database_route way)
{
    if (way != DATABASE_DIRECT && d->pool == 0 && !database_begin_pool(d))
        return NULL;
    return database_name(d->folder, way);
}

const char *database_address_of_both(struct database *first, struct database *second, enum database_route way)
{
    char folders[2 * sizeof first->folder];
    if (database_address(first, way) == NULL || database_address(second, way) == NULL)
        return NULL;
    snprintf(folders, sizeof folders, "%s,%s", first->folder, second->folder);
    return database_name(folders, way);
}

const char *database_listen(struct database *d, const char *host)
{
    static char address[96];
    char path[128];
    snprintf(path, sizeof path, "%s/data/pg_hba.conf", d->folder);
    FILE *rules = fopen(path, "ae");
    if (rules == NULL) {
        perror(path);
        return NULL;
    }
    fputs("host all all samenet trust\n", rules);
    fclose(rules);
    d->host = host;
    database_stop(d, SIGINT);
    snprintf(address, sizeof address, "postgresql://postgres@%s:%d/postgres?sslmode=disable", host, DATABASE_PORT);
    return database_start(d) ? address : NULL;
}

bool database_start_standby(struct database *d)
{
    const char *const words[] = {"pg_receivewal", "-h", d->folder, "-U", "postgres", "-D", ".", "-n", NULL};
    d->follower = database_launch_own(d, words);
    for (const char *count = "0"; atoi(count) == 0;) {
        count = database_query(d, "SELECT count(*) FROM pg_stat_replication WHERE state='streaming'");
        if (count == NULL || waitpid(d->follower, NULL, WNOHANG) != 0)
            return database_fail(d, "nothing follows the server");
    }
    return true;
}

void database_stop_standby(struct database *d)
{
    database_kill(&d->follower, SIGINT);
}
