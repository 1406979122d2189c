/* SQLite VFS shim that adds and verifies page checksums and paces writes (see vfs.h), and forwards all else to the
 * default VFS. It wraps main database files, and -wal files only to pace them: they have their own checksums. */
#include "store/file/sqlite/vfs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/util/load.h"
#include "base/util/minmax.h"
#include "base/util/siphash.h"
#include "store/file/directory.h"
#include "store/file/rescue/btree.h"
#include "store/file/sqlite/sqlite.h"

enum { VFS_HEADER_BYTES = 100 }; /* the size of the database header, at the start of the first page */
enum { VFS_SECTOR_BYTES = 512 };

struct vfs_file {
    sqlite3_file base;  /* must be first */
    sqlite3_file *real; /* the default VFS's file, which is stored after this struct */
    const char *name;   /* SQLite keeps the name valid until the file is closed */
    int pace_fd;    /* a second descriptor for vfs_pace, since SQLite does not reveal its own; -1 until it is opened */
    size_t unpaced; /* bytes written since the last sync or vfs_pace */
    bool is_wal, is_paced;
    bool marks_pages;
    bool in_checkpoint; /* SQLite is copying pages from the -wal file */
    unsigned marked;    /* one bit for each page that the running checkpoint has marked (vfs.h) */
    bool marked_are_synced;
};

static sqlite3_vfs vfs, *vfs_below;

static sqlite3_file *vfs_real(sqlite3_file *file)
{
    return ((struct vfs_file *)file)->real;
}

static uint64_t vfs_sum(const uint8_t *page, sqlite3_int64 offset)
{
    const struct siphash_key key = {(uint64_t)offset, 0x6d6573682d706167};
    const uint64_t sum = siphash13_long(key, page, VFS_PAGE_BYTES - VFS_SUM_BYTES);
    return sum != 0 ? sum : 1;
}

/* Whether the last sector of a page was zeroed, which erases records together with the checksum. SQLite would skip them
 * without an error. No intact record begins in a sector of zeros, and only a record with a rowid can end there. */
static bool vfs_has_erased_records(const uint8_t *bytes)
{
    static const uint8_t zeros[VFS_SECTOR_BYTES] = {0};
    const uint8_t *sector = bytes + VFS_PAGE_BYTES - sizeof zeros;
    struct btree_page page;
    struct btree_cell cell;
    if (memcmp(sector, zeros, sizeof zeros) != 0 || !btree_read_page(bytes, &page) || (!page.is_leaf && !page.is_index))
        return false;                              /* a pointer map can look like the interior page of a table */
    const uint32_t content = load_be16(bytes + 5); /* the offset of the cells, which follow their pointers */
    bool is_erased = false;
    for (uint32_t i = 0; i < page.cell_count; i++) {
        if (content < 2 * page.cell_count || !btree_read_cell(&page, i, &cell) ||
            (const uint8_t *)cell.local.data < bytes + content)
            return false; /* beyond 128 GiB, an overflow page can begin like a b-tree page */
        is_erased = is_erased || (const uint8_t *)cell.local.data + (page.is_index ? cell.local.len : 0) > sector;
    }
    return is_erased;
}

enum vfs_page vfs_verify_page(const uint8_t page[VFS_PAGE_BYTES], int64_t offset)
{
    const uint64_t stored = load_le64(page + VFS_PAGE_BYTES - VFS_SUM_BYTES);
    if (stored == 0)
        return vfs_has_erased_records(page) ? VFS_PAGE_DAMAGED : VFS_PAGE_UNCHECKED;
    const uint64_t sum = vfs_sum(page, offset);
    return stored == sum ? VFS_PAGE_INTACT : stored == ~sum ? VFS_PAGE_UNFINISHED : VFS_PAGE_DAMAGED;
}

static bool vfs_is_page(int len, sqlite3_int64 offset)
{
    return len == VFS_PAGE_BYTES && offset % VFS_PAGE_BYTES == 0;
}

/* Reads a page, verifies its checksum, and then clears that. SQLite would otherwise copy the checksum into the -wal
 * file, which other programs may checkpoint. */
static int vfs_read_page(sqlite3_file *real, uint8_t page[VFS_PAGE_BYTES], sqlite3_int64 offset)
{
    const int rc = real->pMethods->xRead(real, page, VFS_PAGE_BYTES, offset);
    if (rc != SQLITE_OK)
        return rc;
    const enum vfs_page found = vfs_verify_page(page, offset);
    memset(page + VFS_PAGE_BYTES - VFS_SUM_BYTES, 0, VFS_SUM_BYTES);
    return found != VFS_PAGE_DAMAGED ? SQLITE_OK : SQLITE_IOERR_DATA;
}

/* Verifies every page that a read touches: since version 3.45, SQLite reads only the part of an overflow page that it
 * needs. The header is exempt, because it is read before a torn first page is recovered, and again with that page. */
static int vfs_read(sqlite3_file *file, void *to, int len, sqlite3_int64 offset)
{
    sqlite3_file *real = vfs_real(file);
    if (((struct vfs_file *)file)->is_wal || offset + len <= VFS_HEADER_BYTES)
        return real->pMethods->xRead(real, to, len, offset);
    if (vfs_is_page(len, offset))
        return vfs_read_page(real, to, offset);
    uint8_t page[VFS_PAGE_BYTES];
    for (sqlite3_int64 at = offset, end = offset + len; at < end;) {
        const sqlite3_int64 skipped = at % VFS_PAGE_BYTES;
        const size_t taken = min_u64((uint64_t)(end - at), (uint64_t)(VFS_PAGE_BYTES - skipped));
        const int rc = vfs_read_page(real, page, at - skipped);
        if (rc != SQLITE_OK)
            return rc == SQLITE_IOERR_SHORT_READ ? SQLITE_IOERR_DATA : rc; /* the checksum is cut off */
        memcpy((uint8_t *)to + (at - offset), page + skipped, taken);
        at += (sqlite3_int64)taken;
    }
    return SQLITE_OK;
}

/* Paces a file's writes: waits until the disk has written the previous part, and starts writing the next. That makes
 * nothing durable, so it is skipped if the system lacks the call or a free descriptor. Any other error fails the write,
 * since the sync may not report it again. */
static int vfs_pace(struct vfs_file *own)
{
    own->unpaced = 0;
    if (own->pace_fd < 0)
        own->pace_fd = open(own->name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (own->pace_fd < 0 ||
        sync_file_range(own->pace_fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0)
        return SQLITE_OK;
    if (errno != ENOSYS && errno != EINVAL && errno != ESPIPE && errno != EOPNOTSUPP && errno != EPERM)
        return errno == ENOSPC ? SQLITE_FULL : SQLITE_IOERR_WRITE;
    own->is_paced = false;
    return SQLITE_OK;
}

void vfs_mark_and_pace(sqlite3_file *file)
{
    struct vfs_file *own = (struct vfs_file *)file;
    own->marks_pages = own->is_paced = true;
}

/* Writes a page with its checksum. A checkpoint writes its pages in ascending order, so the marked pages (vfs.h) come
 * first, and are synced before any other is written. */
static int vfs_write(sqlite3_file *file, const void *from, int len, sqlite3_int64 offset)
{
    struct vfs_file *own = (struct vfs_file *)file;
    sqlite3_file *real = own->real;
    const int paced = own->is_paced && own->unpaced >= VFS_PACE_BYTES ? vfs_pace(own) : SQLITE_OK;
    if (paced != SQLITE_OK)
        return paced;
    own->unpaced += (size_t)len;
    if (own->is_wal || !vfs_is_page(len, offset))
        return real->pMethods->xWrite(real, from, len, offset);
    const bool mark = own->marks_pages && own->in_checkpoint && offset / VFS_PAGE_BYTES < VFS_MARKED_PAGES;
    if (!mark && own->marked != 0 && !own->marked_are_synced) {
        const int rc = real->pMethods->xSync(real, SQLITE_SYNC_NORMAL);
        if (rc != SQLITE_OK)
            return rc;
    }
    if (mark)
        own->marked |= 1U << offset / VFS_PAGE_BYTES;
    own->marked_are_synced = !mark;
    uint8_t page[VFS_PAGE_BYTES];
    memcpy(page, from, VFS_PAGE_BYTES - VFS_SUM_BYTES);
    const uint64_t sum = vfs_sum(page, offset);
    store_le64(page + VFS_PAGE_BYTES - VFS_SUM_BYTES, mark ? ~sum : sum);
    return real->pMethods->xWrite(real, page, len, offset);
}

/* Rewrites an undamaged page with its checksum, or with none. It does so even if nothing changes, because an earlier
 * write may have been lost to a failed sync. */
int vfs_set_checked(sqlite3_file *file, uint32_t number, bool checked)
{
    sqlite3_file *real = vfs_real(file);
    const sqlite3_int64 offset = ((sqlite3_int64)number - 1) * VFS_PAGE_BYTES;
    uint8_t page[VFS_PAGE_BYTES];
    const int rc = real->pMethods->xRead(real, page, sizeof page, offset);
    if (rc != SQLITE_OK || vfs_verify_page(page, offset) == VFS_PAGE_DAMAGED)
        return rc;
    store_le64(page + VFS_PAGE_BYTES - VFS_SUM_BYTES, checked ? vfs_sum(page, offset) : 0);
    return real->pMethods->xWrite(real, page, sizeof page, offset);
}

/* Syncs a file, and then corrects the checksums of its marked pages. SQLite syncs at the end of a complete checkpoint,
 * and reuses the -wal file only if that succeeds. */
static int vfs_sync(sqlite3_file *file, int flags)
{
    struct vfs_file *own = (struct vfs_file *)file;
    sqlite3_file *real = own->real;
    int rc = real->pMethods->xSync(real, flags);
    own->unpaced = 0;
    if (own->marked == 0)
        return rc;
    for (uint32_t i = 0; i < VFS_MARKED_PAGES && rc == SQLITE_OK; i++)
        if ((own->marked >> i & 1) != 0)
            rc = vfs_set_checked(file, i + 1, true);
    if (rc == SQLITE_OK)
        rc = real->pMethods->xSync(real, flags);
    if (rc == SQLITE_OK)
        own->marked = 0;
    return rc;
}

static int vfs_close(sqlite3_file *file)
{
    const struct vfs_file *own = (struct vfs_file *)file;
    const int rc = own->real->pMethods->xClose(own->real);
    if (own->pace_fd >= 0)
        close(own->pace_fd);
    return rc;
}

static int vfs_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    return vfs_real(file)->pMethods->xTruncate(vfs_real(file), size);
}

static int vfs_size(sqlite3_file *file, sqlite3_int64 *size)
{
    return vfs_real(file)->pMethods->xFileSize(vfs_real(file), size);
}

static int vfs_lock(sqlite3_file *file, int level)
{
    return vfs_real(file)->pMethods->xLock(vfs_real(file), level);
}

static int vfs_unlock(sqlite3_file *file, int level)
{
    return vfs_real(file)->pMethods->xUnlock(vfs_real(file), level);
}

static int vfs_is_reserved(sqlite3_file *file, int *result)
{
    return vfs_real(file)->pMethods->xCheckReservedLock(vfs_real(file), result);
}

static int vfs_control(sqlite3_file *file, int operation, void *arg)
{
    if (operation == SQLITE_FCNTL_CKPT_START || operation == SQLITE_FCNTL_CKPT_DONE)
        ((struct vfs_file *)file)->in_checkpoint = operation == SQLITE_FCNTL_CKPT_START;
    return vfs_real(file)->pMethods->xFileControl(vfs_real(file), operation, arg);
}

static int vfs_sector(sqlite3_file *file)
{
    return vfs_real(file)->pMethods->xSectorSize(vfs_real(file));
}

static int vfs_device(sqlite3_file *file)
{
    return vfs_real(file)->pMethods->xDeviceCharacteristics(vfs_real(file));
}

static int vfs_shm_map(sqlite3_file *file, int region, int size, int extend, void volatile **at)
{
    return vfs_real(file)->pMethods->xShmMap(vfs_real(file), region, size, extend, at);
}

static int vfs_shm_lock(sqlite3_file *file, int offset, int n, int flags)
{
    return vfs_real(file)->pMethods->xShmLock(vfs_real(file), offset, n, flags);
}

static void vfs_shm_barrier(sqlite3_file *file)
{
    vfs_real(file)->pMethods->xShmBarrier(vfs_real(file));
}

static int vfs_shm_unmap(sqlite3_file *file, int delete)
{
    return vfs_real(file)->pMethods->xShmUnmap(vfs_real(file), delete);
}

static int vfs_open_file(const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    /* Version 2 of the methods has no mmap, which would bypass vfs_read. */
    static const sqlite3_io_methods methods = {
        2,          vfs_close,   vfs_read,     vfs_write,       vfs_truncate,  vfs_sync,
        vfs_size,   vfs_lock,    vfs_unlock,   vfs_is_reserved, vfs_control,   vfs_sector,
        vfs_device, vfs_shm_map, vfs_shm_lock, vfs_shm_barrier, vfs_shm_unmap, NULL,
        NULL};
    const bool is_paced_wal =
        (flags & SQLITE_OPEN_WAL) != 0 && ((struct vfs_file *)sqlite3_database_file_object(name))->is_paced;
    if ((flags & SQLITE_OPEN_MAIN_DB) == 0 && !is_paced_wal)
        return vfs_below->xOpen(vfs_below, name, file, flags, out_flags);
    struct vfs_file *own = (struct vfs_file *)file;
    *own = (struct vfs_file){.real = (sqlite3_file *)(own + 1),
                             .name = name,
                             .pace_fd = -1,
                             .is_wal = is_paced_wal,
                             .is_paced = is_paced_wal};
    const int rc = vfs_below->xOpen(vfs_below, name, own->real, flags, out_flags);
    if (own->real->pMethods != NULL)
        own->base.pMethods = &methods; /* with methods set, SQLite closes the file even after an error */
    return rc;
}

/* SQLite gives a new or empty log file the mode of its database, but not the group, so another group could gain access.
 * The file is therefore created here first. */
static int vfs_open(sqlite3_vfs *self, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    (void)self;
    struct stat database;
    const bool creates_log =
        (flags & (SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_JOURNAL)) != 0 && (flags & SQLITE_OPEN_CREATE) != 0;
    if (!creates_log || stat(sqlite3_filename_database(name), &database) != 0 || (database.st_mode & 0077) == 0)
        return vfs_open_file(name, file, flags, out_flags);
    (void)directory_create_file(name, &database, &(store_reason){0}); /* if this fails, the open fails too */
    const int rc = vfs_open_file(name, file, flags, out_flags);
    /* A mode that cannot be changed is reported when the store opens. */
    if (rc == SQLITE_OK)
        (void)directory_restrict_file(name, &database);
    return rc;
}

/* The other methods are those of the default VFS, and get its pAppData. */
int vfs_register_checksums(void)
{
    vfs_below = sqlite3_vfs_find(NULL);
    if (vfs_below == NULL)
        return SQLITE_ERROR;
    vfs = *vfs_below;
    vfs.iVersion = 1;
    vfs.szOsFile += (int)sizeof(struct vfs_file);
    vfs.zName = VFS_NAME;
    vfs.xOpen = vfs_open;
    return sqlite3_vfs_register(&vfs, 0);
}
