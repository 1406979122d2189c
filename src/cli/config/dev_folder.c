/* The folder of `mesh dev`. Its lock is a POSIX record lock, which ends with its process, is not inherited by children,
 * and names the process that has it. */
#include "cli/config/dev_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/reason.h"
#include "cli/config/sources.h"

#define DEV_FOLDER_LOCK DEV_FOLDER "/lock"
#define DEV_FOLDER_DRAFT DEV_FOLDER_SETTINGS ".tmp" /* holds the name and the cookie until the first node starts */

static int dev_folder_lock_fd = -1;

/* Returns the process that holds the lock, or 0. */
static pid_t dev_folder_read_pid(int fd)
{
    struct flock lock = {.l_type = F_WRLCK};
    return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
}

/* Keeps the cookie out of git, even in a project whose own .gitignore does not list the folder. */
static bool dev_folder_write_gitignore(mesh_reason *reason)
{
    FILE *to = fopen(DEV_FOLDER "/.gitignore", "we");
    const bool written = to != NULL && fputs("*\n", to) >= 0;
    return (to != NULL && fclose(to) == 0 && written) || reason_fail_errno(reason, DEV_FOLDER "/.gitignore");
}

bool dev_folder_is_locked(void)
{
    struct stat held, named;
    return fstat(dev_folder_lock_fd, &held) == 0 && stat(DEV_FOLDER_LOCK, &named) == 0 && held.st_ino == named.st_ino;
}

bool dev_folder_clear(const char *folder, mesh_reason *reason)
{
    DIR *files = mkdir(folder, 0700) == 0 || errno == EEXIST ? opendir(folder) : NULL;
    bool ok = files != NULL;
    for (const struct dirent *file; ok && (file = readdir(files)) != NULL;)
        ok = file->d_name[0] == '.' || unlinkat(dirfd(files), file->d_name, 0) == 0;
    if (!ok)
        reason_fail_errno(reason, folder);
    if (files != NULL)
        closedir(files);
    return ok;
}

/* Quotes the text for YAML, and escapes what would otherwise insert a variable. */
static void dev_folder_put_text(FILE *to, enum setting which, const char *text)
{
    fprintf(to, "%s: '", setting_defs[which].flag);
    for (; *text != '\0'; text++) {
        if (*text == '\'' || strncmp(text, "${", 2) == 0)
            fputc(*text, to);
        fputc(*text, to);
    }
    fputs("'\n", to);
}

static void dev_folder_put_settings(FILE *to, const struct resolved *r, uint16_t port)
{
    static const enum setting paths[] = {SETTING_TLS_CERT, SETTING_TLS_KEY, SETTING_TLS_CA};
    const struct settings *s = &r->settings;
    char path[PATH_MAX];
    fputs("# Written by mesh dev, for the commands that connect to its node.\n", to);
    dev_folder_put_text(to, settings_text(s, SETTING_NAME) != NULL ? SETTING_NAME : SETTING_SNAME, r->node);
    dev_folder_put_text(to, SETTING_COOKIE, r->cookie);
    if (port != 0)
        fprintf(to, "no-epmd: true\nport: %u\n", (unsigned)port);
    else if (settings_u32(s, SETTING_EPMD_PORT) != 0)
        fprintf(to, "epmd-port: %u\n", (unsigned)settings_u32(s, SETTING_EPMD_PORT));
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (settings_text(s, paths[i]) != NULL && realpath(settings_text(s, paths[i]), path) != NULL)
            dev_folder_put_text(to, paths[i], path);
}

static bool dev_folder_write_draft(const struct resolved *r, uint16_t port, mesh_reason *reason)
{
    const int fd = open(DEV_FOLDER_DRAFT, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    FILE *to = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (to == NULL) {
        reason_fail_errno(reason, DEV_FOLDER_SETTINGS);
        if (fd >= 0)
            close(fd);
        return false;
    }
    dev_folder_put_settings(to, r, port);
    return fclose(to) == 0 || reason_fail_errno(reason, DEV_FOLDER_SETTINGS);
}

bool dev_folder_write_settings(const struct resolved *r, uint16_t port, mesh_reason *reason)
{
    return dev_folder_write_draft(r, port, reason) &&
           (rename(DEV_FOLDER_DRAFT, DEV_FOLDER_SETTINGS) == 0 || reason_fail_errno(reason, DEV_FOLDER_SETTINGS));
}

bool dev_folder_lock(const struct resolved *r, mesh_reason *reason)
{
    if (dev_folder_lock_fd >= 0)
        close(dev_folder_lock_fd);
    dev_folder_lock_fd = -1;
    if ((mkdir(DEV_FOLDER, 0700) != 0 && errno != EEXIST) || (mkdir(DEV_FOLDER_STORE, 0700) != 0 && errno != EEXIST))
        return reason_fail_errno(reason, DEV_FOLDER);
    const int fd = open(DEV_FOLDER_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return reason_fail_errno(reason, DEV_FOLDER_LOCK);
    if (fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) == 0) {
        dev_folder_lock_fd = fd;
        (void)unlink(DEV_FOLDER_SETTINGS);
        return dev_folder_write_gitignore(reason) && dev_folder_write_draft(r, 0, reason);
    }
    if (errno == EAGAIN || errno == EACCES)
        reason_fail(reason, "already running in this folder, as process %ld", (long)dev_folder_read_pid(fd));
    else
        reason_fail_errno(reason, DEV_FOLDER_LOCK);
    close(fd);
    return false;
}

void dev_folder_remove_settings(void)
{
    if (!dev_folder_is_locked())
        return;
    (void)unlink(DEV_FOLDER_SETTINGS);
    (void)unlink(DEV_FOLDER_DRAFT);
}

/* Another user's folder, as in /tmp, must not redirect this user's commands. The owner of the process decides, because
 * the files of a container's bind mount may show any owner. */
static bool dev_folder_is_active(const char *lock)
{
    char process[32];
    struct stat s;
    const int fd = open(lock, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return false;
    snprintf(process, sizeof process, "/proc/%ld", (long)dev_folder_read_pid(fd));
    close(fd);
    return stat(process, &s) == 0 && s.st_uid == geteuid();
}

enum dev_folder_state dev_folder_find(struct settings *s)
{
    enum dev_folder_state state = DEV_FOLDER_ABSENT;
    char path[PATH_MAX];
    if (getcwd(path, PATH_MAX - sizeof "/" DEV_FOLDER_DRAFT) == NULL)
        return state;
    for (char *end = path + strlen(path); end != NULL; end = strrchr(path, '/')) {
        memcpy(end, "/" DEV_FOLDER_LOCK, sizeof "/" DEV_FOLDER_LOCK);
        if (dev_folder_is_active(path)) {
            memcpy(end, "/" DEV_FOLDER_SETTINGS, sizeof "/" DEV_FOLDER_SETTINGS);
            if (config_read(s, path, &(mesh_reason){""}))
                return DEV_FOLDER_SERVING;
            settings_fini(s);
            memcpy(end, "/" DEV_FOLDER_DRAFT, sizeof "/" DEV_FOLDER_DRAFT);
            (void)config_read(s, path, &(mesh_reason){""});
            return DEV_FOLDER_STARTING;
        }
        if (access(path, R_OK) == 0)
            state = DEV_FOLDER_STOPPED;
        *end = '\0';
    }
    return state;
}
