/* Crash-safe creation, removal and renaming of a file store's files. */
#include "store/file/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int directory_sync(const char *path, store_reason *why)
{
    char name[PATH_MAX];
    const char *slash = strrchr(path, '/');
    snprintf(name, sizeof name, "%.*s", slash != NULL ? (int)(slash - path + 1) : 1, slash != NULL ? path : ".");
    const int fd = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 && errno == EACCES) { /* an unreadable directory cannot be synced on its own */
        sync();
        return MESH_OK;
    }
    /* EINVAL means that the file system cannot sync directories. */
    const bool synced = fd >= 0 && (fsync(fd) == 0 || errno == EINVAL);
    const int error =
        synced ? MESH_OK
               : store_explain_as(why, store_cause_of_errno(errno), "%s cannot be synced: %s", name, strerror(errno));
    if (fd >= 0)
        close(fd);
    return error;
}

/* Gives a private file the owner and the group of `like`, as far as this program may, and only then the permissions of
 * that group. A failure leaves the file private. */
static void directory_copy_access(int fd, const struct stat *like)
{
    if (fchown(fd, like->st_uid, like->st_gid) == 0 || fchown(fd, (uid_t)-1, like->st_gid) == 0)
        fchmod(fd, 0600 | (like->st_mode & 0060));
}

/* An existing file is not opened, because closing it would drop this program's locks on it. */
int directory_create_file(const char *path, const struct stat *like, store_reason *why)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 && errno == EEXIST)
        return MESH_OK;
    if (fd < 0)
        return store_explain_as(why, store_cause_of_errno(errno),
                                "%s cannot be created: %s: check that its directory exists and is writable", path,
                                strerror(errno));
    if (like != NULL)
        directory_copy_access(fd, like);
    close(fd);
    return MESH_OK;
}

/* Some file systems report success and keep the mode, so the result is read back. */
bool directory_restrict_file(const char *path, const struct stat *like)
{
    struct stat s;
    if (stat(path, &s) != 0 || !S_ISREG(s.st_mode))
        return true;
    const mode_t allowed = 0700 | (like != NULL && like->st_gid == s.st_gid ? like->st_mode & 0070 : 0);
    if ((s.st_mode & 0777 & ~allowed) != 0 && chmod(path, s.st_mode & allowed) == 0 && stat(path, &s) != 0)
        return true;
    return (s.st_mode & 0007) == 0;
}

/* Removes the log files that SQLite would replay into a database of this name. Returns whether there were any. */
static bool directory_remove_logs(const char *path)
{
    static const char *const suffixes[] = {"-wal", "-shm", "-journal"};
    char name[PATH_MAX + 32];
    bool any = false;
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        snprintf(name, sizeof name, "%s%s", path, suffixes[i]);
        any = unlink(name) == 0 || any;
    }
    return any;
}

void directory_remove_database(const char *path)
{
    unlink(path);
    directory_remove_logs(path);
}

static bool directory_is_named(int fd, const char *path)
{
    struct stat opened, named;
    return fstat(fd, &opened) == 0 && lstat(path, &named) == 0 && opened.st_dev == named.st_dev &&
           opened.st_ino == named.st_ino;
}

/* Locks a draft (directory.h). Only the owner of this lock may remove or rename the draft. The lock belongs to the
 * descriptor, so it excludes other threads too. It covers a byte that SQLite neither locks nor writes. */
static int directory_lock_draft(const char *path, int *lock, store_reason *why)
{
    struct flock byte = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = (off_t)1 << 62, .l_len = 1};
    const int fd = open(path, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    const bool locked = fd >= 0 && fcntl(fd, F_OFD_SETLK, &byte) == 0;
    if (locked && directory_is_named(fd, path)) {
        *lock = fd;
        return MESH_OK;
    }
    const bool is_taken = locked || errno == EAGAIN || errno == ENOENT;
    if (is_taken)
        store_explain(why, "%s is being written by another backup or rescue: wait for it, or choose a new file", path);
    else
        store_explain_as(why, store_cause_of_errno(errno), "%s cannot be locked: %s: remove it, or choose a new file",
                         path, strerror(errno));
    if (fd >= 0)
        close(fd);
    return is_taken ? MESH_EINVAL : MESH_ESYSTEM;
}

int directory_begin_draft(const char *path, const struct stat *like, int *lock, store_reason *why)
{
    int stale = -1;
    int error = access(path, F_OK) == 0 ? directory_lock_draft(path, &stale, why) : MESH_OK;
    if (stale >= 0)
        directory_end_draft(path, stale);
    if (error == MESH_OK)
        error = directory_create_file(path, like, why);
    if (error == MESH_OK)
        error = directory_lock_draft(path, lock, why);
    if (error == MESH_OK)
        directory_remove_logs(path);
    return error;
}

void directory_end_draft(const char *path, int lock)
{
    if (directory_is_named(lock, path)) {
        directory_remove_logs(path); /* remove the logs first: the next writer may begin once the name is free */
        unlink(path);
    }
    close(lock);
}

/* Renames without replacing. NFS lacks RENAME_NOREPLACE, FAT lacks hard links, and some FUSE file systems lack both. */
static bool directory_rename(const char *from, const char *to)
{
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0)
        return true;
    if (errno != EEXIST && link(from, to) == 0) {
        unlink(from);
        return true;
    }
    struct stat s;
    if (errno != EEXIST && lstat(to, &s) != 0)
        return rename(from, to) == 0;
    errno = EEXIST;
    return false;
}

int directory_publish_database(const char *from, const char *to, store_reason *why)
{
    if (access(to, F_OK) != 0 && directory_remove_logs(to) && directory_sync(to, why) != MESH_OK)
        return MESH_ESYSTEM;
    if (!directory_rename(from, to))
        return store_explain_as(why, store_cause_of_errno(errno), "%s: %s", to, strerror(errno));
    const int error = directory_sync(to, why);
    if (error)
        unlink(to);
    return error;
}

int directory_replace_database(const char *from, const char *to, store_reason *why)
{
    directory_remove_logs(to);
    if (directory_sync(to, why) != MESH_OK)
        return MESH_ESYSTEM;
    return rename(from, to) == 0 ? directory_sync(to, why)
                                 : store_explain_as(why, store_cause_of_errno(errno), "%s: %s", to, strerror(errno));
}
