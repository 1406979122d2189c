/* Fault-injecting SQLite VFS for tests (see disk.h). */
#include "support/store/disk.h"

#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/util/siphash.h"
#include "support/check.h"
#include "support/store/folder.h"

struct disk disk;

struct disk_file {
    sqlite3_file base;  /* must be first */
    unsigned file;      /* the file's number in the history, or 0 if it is not recorded */
    bool is_journal;    /* the file is the journal or the journal's -wal file */
    sqlite3_file *real; /* the underlying file, which is allocated right after this struct */
};

/* A directory entry, as the history last recorded it. */
struct entry {
    char name[HISTORY_NAME_BYTES]; /* "": the entry is free */
    ino_t inode;
    unsigned file;
};

static struct {
    pthread_mutex_t lock; /* guards all fields below */
    bool on;
    char folder[128]; /* ends with a slash */
    struct history history;
    struct entry entries[HISTORY_NAMES_MAX];
    unsigned last_file;
} recorder = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- Names; the lock is held ---- */

static const char *path_of(const char *name)
{
    static char path[512];
    snprintf(path, sizeof path, "%s%s", recorder.folder, name);
    return path;
}

static struct entry *entry_find(const char *name)
{
    for (struct entry *e = recorder.entries; e < recorder.entries + HISTORY_NAMES_MAX; e++)
        if (strcmp(e->name, name) == 0)
            return e;
    return NULL;
}

static void entry_add(const char *name, ino_t inode, unsigned file)
{
    struct entry *e = entry_find("");
    assert_true(e != NULL && strlen(name) < sizeof e->name);
    *e = (struct entry){.inode = inode, .file = file};
    snprintf(e->name, sizeof e->name, "%s", name);
}

static void record_name(const char *name, unsigned file)
{
    struct history_step step = {.kind = HISTORY_NAME, .file = file};
    snprintf(step.name, sizeof step.name, "%s", name);
    history_add(&recorder.history, step, NULL);
}

/* Records a new name. A file that was written without SQLite counts as one unsynced write. */
static void record_entry(const char *name, const struct stat *s)
{
    unsigned known = 0;
    for (const struct entry *e = recorder.entries; e < recorder.entries + HISTORY_NAMES_MAX; e++)
        if (e->name[0] != '\0' && e->inode == s->st_ino)
            known = e->file;
    const unsigned file = known != 0 ? known : ++recorder.last_file;
    entry_add(name, s->st_ino, file);
    record_name(name, file);
    if (known != 0 || s->st_size == 0)
        return;
    FILE *in = fopen(path_of(name), "rb");
    assert_non_null(in);
    void *bytes = malloc((size_t)s->st_size);
    const size_t len = fread(bytes, 1, (size_t)s->st_size, in);
    history_add(&recorder.history, (struct history_step){.kind = HISTORY_WRITE, .file = file, .len = len}, bytes);
    free(bytes);
    fclose(in);
}

/* Records the names that were added, replaced or removed since the last call. SQLite rebuilds -shm files after any
 * crash. */
static void record_names(void)
{
    struct stat s;
    bool listed[HISTORY_NAMES_MAX] = {false};
    DIR *folder = recorder.on ? opendir(recorder.folder) : NULL;
    if (folder == NULL)
        return;
    for (const struct dirent *d; (d = readdir(folder)) != NULL;) {
        struct entry *old = entry_find(d->d_name);
        if (old != NULL)
            listed[old - recorder.entries] = true;
        if (d->d_name[0] != 'a' || strstr(d->d_name, "-shm") != NULL || (old != NULL && old->inode == d->d_ino) ||
            stat(path_of(d->d_name), &s) != 0 || (old != NULL && old->inode == s.st_ino))
            continue;
        if (old != NULL)
            old->name[0] = '\0';
        record_entry(d->d_name, &s);
    }
    closedir(folder);
    for (struct entry *e = recorder.entries; e < recorder.entries + HISTORY_NAMES_MAX; e++)
        if (e->name[0] != '\0' && !listed[e - recorder.entries] && access(path_of(e->name), F_OK) != 0) {
            record_name(e->name, 0);
            e->name[0] = '\0';
        }
}

static void remove_files(char initial)
{
    DIR *folder = opendir(recorder.folder);
    assert_non_null(folder);
    for (const struct dirent *d; (d = readdir(folder)) != NULL;)
        if (d->d_name[0] == initial)
            unlink(path_of(d->d_name));
    closedir(folder);
}

/* Writes a file in the folder, and returns its inode. */
static ino_t write_file(const char *name, const uint8_t *bytes, size_t len)
{
    struct stat s;
    FILE *out = fopen(path_of(name), "wb");
    assert_non_null(out);
    assert_int_equal(fwrite(bytes, 1, len, out), len);
    assert_int_equal(fstat(fileno(out), &s), 0);
    assert_int_equal(fclose(out), 0);
    return s.st_ino;
}

static void restore_file(void *context, const char *name, unsigned file, const uint8_t *bytes, size_t len)
{
    (void)context;
    entry_add(name, write_file(name, bytes, len), file);
}

static void copy_file(void *context, const char *name, unsigned file, const uint8_t *bytes, size_t len)
{
    (void)context;
    (void)file;
    char copy[HISTORY_NAME_BYTES];
    snprintf(copy, sizeof copy, "b%s", name + 1);
    write_file(copy, bytes, len);
}

/* ---- The history ---- */

static void record(struct history_step step, const void *bytes)
{
    pthread_mutex_lock(&recorder.lock);
    if (step.kind != HISTORY_WRITE)
        record_names();
    if (recorder.on)
        history_add(&recorder.history, step, bytes);
    pthread_mutex_unlock(&recorder.lock);
}

void disk_promise(size_t saves)
{
    record((struct history_step){.kind = HISTORY_PROMISE, .offset = saves}, NULL);
}

void disk_reset(void)
{
    disk = (struct disk){.full = false};
    pthread_mutex_lock(&recorder.lock);
    snprintf(recorder.folder, sizeof recorder.folder, "%s", folder_path(""));
    history_fini(&recorder.history);
    memset(recorder.entries, 0, sizeof recorder.entries);
    recorder.on = true;
    record_names();
    for (const struct entry *e = recorder.entries; e->name[0] != '\0'; e++)
        history_add(&recorder.history, (struct history_step){.kind = HISTORY_SYNC, .file = e->file}, NULL);
    history_add(&recorder.history, (struct history_step){.kind = HISTORY_FOLDER_SYNC}, NULL);
    recorder.history.first = recorder.history.count;
    pthread_mutex_unlock(&recorder.lock);
}

struct history disk_take_history(void)
{
    pthread_mutex_lock(&recorder.lock);
    record_names();
    const struct history h = recorder.history;
    recorder.history = (struct history){0};
    recorder.on = false;
    pthread_mutex_unlock(&recorder.lock);
    return h;
}

void disk_stop_recording(void)
{
    struct history h = disk_take_history();
    history_fini(&h);
}

void disk_restart(const struct history *h, size_t count, uint64_t crash)
{
    pthread_mutex_lock(&recorder.lock);
    remove_files('a');
    memset(recorder.entries, 0, sizeof recorder.entries);
    history_replay(h, count, crash, restore_file, NULL);
    history_fini(&recorder.history);
    for (size_t i = 0; i < count && crash == HISTORY_KILL; i++)
        history_add(&recorder.history, h->steps[i], h->steps[i].bytes);
    recorder.history.first = recorder.history.count;
    recorder.on = true;
    pthread_mutex_unlock(&recorder.lock);
    if (crash == HISTORY_KILL)
        return;
    disk_reset();
    disk_promise(history_promised(h, count));
}

void disk_copy_crashed(uint64_t crash)
{
    pthread_mutex_lock(&recorder.lock);
    remove_files('b');
    history_replay(&recorder.history, recorder.history.count, crash, copy_file, NULL);
    pthread_mutex_unlock(&recorder.lock);
}

/* ---- Checksums ---- */

static uint64_t checksum_file(const char *name)
{
    uint8_t bytes[65536];
    uint64_t sum = siphash13((struct siphash_key){0}, name, strlen(name));
    char path[512];
    snprintf(path, sizeof path, "%s%s", recorder.folder, name);
    FILE *in = fopen(path, "rb");
    assert_non_null(in);
    for (size_t len; (len = fread(bytes, 1, sizeof bytes, in)) > 0;)
        sum = siphash13((struct siphash_key){sum, 0}, bytes, len);
    fclose(in);
    return sum;
}

uint64_t disk_checksum(const char *prefix)
{
    uint64_t sum = 0;
    DIR *folder = opendir(recorder.folder);
    assert_non_null(folder);
    for (const struct dirent *d; (d = readdir(folder)) != NULL;)
        if (strncmp(d->d_name, prefix, strlen(prefix)) == 0)
            sum += checksum_file(d->d_name);
    closedir(folder);
    return sum;
}

/* ---- Faults ---- */

/* Decrements a counter of faults. Returns false if it was already 0. */
static bool take_one(_Atomic uint32_t *count)
{
    uint32_t n = *count;
    while (n > 0 && !atomic_compare_exchange_weak(count, &n, n - 1))
        ;
    return n > 0;
}

static bool fails_now(_Atomic uint32_t *failures)
{
    failures = disk.any_fails > 0 ? &disk.any_fails : failures;
    return *failures > 0 && !take_one(&disk.spared) && take_one(failures);
}

/* ---- Capacity ---- */

static uint64_t free_bytes(void)
{
    uint64_t left = disk.capacity;
    struct stat s;
    pthread_mutex_lock(&recorder.lock);
    for (const struct entry *e = recorder.entries; left > 0 && e < recorder.entries + HISTORY_NAMES_MAX; e++)
        if (e->name[0] != '\0' && stat(path_of(e->name), &s) == 0)
            left -= (uint64_t)s.st_size < left ? (uint64_t)s.st_size : left;
    pthread_mutex_unlock(&recorder.lock);
    return left;
}

__attribute__((visibility("default"))) int statvfs(const char *restrict file, struct statvfs *restrict buf)
{
    (void)file;
    const uint64_t left = free_bytes();
    *buf = (struct statvfs){.f_frsize = 1, .f_blocks = disk.capacity, .f_bfree = left, .f_bavail = left};
    return 0;
}

/* ---- Syncs of the folder, by SQLite and by the store. The real files need no sync. ---- */

__attribute__((visibility("default"))) int fsync(int fd)
{
    struct stat s;
    if (fstat(fd, &s) != 0 || !S_ISDIR(s.st_mode))
        return 0;
    if (fails_now(&disk.sync_fails)) {
        errno = EIO;
        return -1;
    }
    record((struct history_step){.kind = HISTORY_FOLDER_SYNC}, NULL);
    return 0;
}

__attribute__((visibility("default"))) int fdatasync(int fildes)
{
    return fsync(fildes);
}

/* ---- Files ---- */

static sqlite3_file *real_of(sqlite3_file *file)
{
    return ((struct disk_file *)file)->real;
}

static void record_change(sqlite3_file *file, enum history_kind kind, sqlite3_int64 offset, const void *bytes, int len)
{
    const struct history_step step = {
        .kind = kind, .file = ((struct disk_file *)file)->file, .offset = (size_t)offset, .len = (size_t)len};
    if (step.file != 0)
        record(step, bytes);
}

static void hang_while(const _Atomic bool *hangs)
{
    if (!*hangs)
        return;
    disk.hanging++;
    while (*hangs)
        usleep(1000);
    disk.hanging--;
}

static int disk_close(sqlite3_file *file)
{
    return real_of(file)->pMethods->xClose(real_of(file));
}

static int disk_read(sqlite3_file *file, void *to, int len, sqlite3_int64 offset)
{
    return real_of(file)->pMethods->xRead(real_of(file), to, len, offset);
}

static int disk_write(sqlite3_file *file, const void *from, int len, sqlite3_int64 offset)
{
    sqlite3_int64 size = 0;
    real_of(file)->pMethods->xFileSize(real_of(file), &size);
    const bool is_limited = disk.capacity != 0 && ((struct disk_file *)file)->file != 0;
    if (offset + len > size && (disk.full || (is_limited && (uint64_t)(offset + len - size) > free_bytes())))
        return SQLITE_FULL;
    if (fails_now(&disk.write_fails))
        return SQLITE_IOERR_WRITE;
    record_change(file, HISTORY_WRITE, offset, from, len);
    return real_of(file)->pMethods->xWrite(real_of(file), from, len, offset);
}

static int disk_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    if (fails_now(&disk.any_fails))
        return SQLITE_IOERR_TRUNCATE;
    record_change(file, HISTORY_TRUNCATE, size, NULL, 0);
    return real_of(file)->pMethods->xTruncate(real_of(file), size);
}

static int disk_sync(sqlite3_file *file, int flags)
{
    hang_while(((struct disk_file *)file)->is_journal ? &disk.journal_hangs : &disk.table_hangs);
    const bool fails = fails_now(&disk.sync_fails);
    record_change(file, fails ? HISTORY_FAILED_SYNC : HISTORY_SYNC, 0, NULL, 0);
    return fails ? SQLITE_IOERR_FSYNC : real_of(file)->pMethods->xSync(real_of(file), flags);
}

static int disk_size(sqlite3_file *file, sqlite3_int64 *size)
{
    return real_of(file)->pMethods->xFileSize(real_of(file), size);
}

static int disk_lock(sqlite3_file *file, int level)
{
    return real_of(file)->pMethods->xLock(real_of(file), level);
}

static int disk_unlock(sqlite3_file *file, int level)
{
    return real_of(file)->pMethods->xUnlock(real_of(file), level);
}

static int disk_is_reserved(sqlite3_file *file, int *result)
{
    return real_of(file)->pMethods->xCheckReservedLock(real_of(file), result);
}

static int disk_control(sqlite3_file *file, int operation, void *arg)
{
    return real_of(file)->pMethods->xFileControl(real_of(file), operation, arg);
}

static int disk_sector(sqlite3_file *file)
{
    return real_of(file)->pMethods->xSectorSize(real_of(file));
}

static int disk_device(sqlite3_file *file)
{
    return real_of(file)->pMethods->xDeviceCharacteristics(real_of(file));
}

static int disk_shm_map(sqlite3_file *file, int region, int size, int extend, void volatile **at)
{
    return real_of(file)->pMethods->xShmMap(real_of(file), region, size, extend, at);
}

static int disk_shm_lock(sqlite3_file *file, int offset, int n, int flags)
{
    return real_of(file)->pMethods->xShmLock(real_of(file), offset, n, flags);
}

static void disk_shm_barrier(sqlite3_file *file)
{
    real_of(file)->pMethods->xShmBarrier(real_of(file));
}

static int disk_shm_unmap(sqlite3_file *file, int delete)
{
    return real_of(file)->pMethods->xShmUnmap(real_of(file), delete);
}

static int disk_open(sqlite3_vfs *self, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    static const sqlite3_io_methods methods = {
        2,           disk_close,   disk_read,     disk_write,       disk_truncate,  disk_sync,
        disk_size,   disk_lock,    disk_unlock,   disk_is_reserved, disk_control,   disk_sector,
        disk_device, disk_shm_map, disk_shm_lock, disk_shm_barrier, disk_shm_unmap, NULL,
        NULL};
    sqlite3_vfs *below = self->pAppData;
    struct disk_file *own = (struct disk_file *)file;
    own->base.pMethods = NULL;
    own->is_journal = name != NULL && strstr(name, ".journal") != NULL;
    own->real = (sqlite3_file *)(own + 1);
    if (disk.read_only && (flags & SQLITE_OPEN_READWRITE) != 0 && name != NULL && access(name, F_OK) != 0)
        return SQLITE_CANTOPEN;
    if (disk.read_only)
        flags = (flags & ~(SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE)) | SQLITE_OPEN_READONLY;
    pthread_mutex_lock(&recorder.lock);
    record_names(); /* a file of this name may have been removed */
    const int rc = below->xOpen(below, name, own->real, flags, out_flags);
    if (own->real->pMethods != NULL)
        own->base.pMethods = &methods;
    record_names();
    const struct entry *e = name != NULL ? entry_find(strrchr(name, '/') + 1) : NULL;
    own->file = e != NULL ? e->file : 0;
    pthread_mutex_unlock(&recorder.lock);
    return rc;
}

void disk_install(void)
{
    static sqlite3_vfs vfs;
    sqlite3_vfs *below = sqlite3_vfs_find(NULL);
    vfs = *below; /* The inherited methods use pAppData only to choose how files are locked. */
    vfs.iVersion = 1;
    vfs.szOsFile += (int)sizeof(struct disk_file);
    vfs.zName = "failing";
    vfs.pAppData = below;
    vfs.xOpen = disk_open;
    assert_int_equal(sqlite3_vfs_register(&vfs, 1), SQLITE_OK);
}
