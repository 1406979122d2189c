/* Reads the pages of an SQLite database without SQLite's pager (see image.h).
 *
 * The main file is opened through SQLite's VFS all the same: closing a descriptor of our own would drop the locks of
 * any connection that this program has to the file. */
#include "store/file/rescue/image.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/load.h"
#include "store/file/sqlite/sqlite.h"

enum { IMAGE_RETRY_MS = 20 };

static int image_report_unreadable(const char *path, store_reason *why)
{
    return store_explain(why, "%s cannot be read: %s: check the permissions of the file and its directory", path,
                         strerror(errno));
}

/* Sets *exists, and refuses anything but a regular file, since opening a FIFO would block. Returns MESH_OK or
 * MESH_ESYSTEM. */
static int image_find_file(const char *path, bool *exists, store_reason *why)
{
    struct stat s;
    *exists = stat(path, &s) == 0;
    if (*exists)
        return S_ISREG(s.st_mode) ? MESH_OK : store_explain(why, "%s is not a regular file: move it away", path);
    return errno == ENOENT ? MESH_OK : image_report_unreadable(path, why);
}

static int image_open_main(struct image *image, int wait_ms, store_reason *why)
{
    bool exists;
    const int error = image_find_file(image->path, &exists, why);
    if (error || !exists)
        return error;
    sqlite3_vfs *plain = sqlite3_vfs_find(NULL);
    sqlite3_file *file = image->main = must_calloc(1, (size_t)plain->szOsFile);
    sqlite3_int64 size = 0;
    int rc = plain->xOpen(plain, image->path, file, SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_READONLY, &(int){0});
    if (rc == SQLITE_OK)
        rc = file->pMethods->xLock(file, SQLITE_LOCK_SHARED);
    for (; rc == SQLITE_BUSY && wait_ms > 0; wait_ms -= IMAGE_RETRY_MS) {
        plain->xSleep(plain, IMAGE_RETRY_MS * 1000);
        rc = file->pMethods->xLock(file, SQLITE_LOCK_SHARED);
    }
    if (rc == SQLITE_OK)
        rc = file->pMethods->xFileSize(file, &size);
    image->is_locked = rc == SQLITE_BUSY;
    if (image->is_locked)
        return store_explain(why, "%s: in use by another program: stop that program, or choose another file",
                             image->path);
    image->main_pages = (uint32_t)((size + VFS_PAGE_BYTES - 1) / VFS_PAGE_BYTES);
    image->ends_in_page = size % VFS_PAGE_BYTES != 0;
    return rc == SQLITE_OK ? MESH_OK : image_report_unreadable(image->path, why);
}

/* Opens the side file with this suffix. *file stays NULL if there is no such file. */
static int image_open_side(const struct image *image, const char *suffix, FILE **file, store_reason *why)
{
    char name[sizeof image->path + 16];
    bool exists;
    snprintf(name, sizeof name, "%s%s", image->path, suffix);
    const int error = image_find_file(name, &exists, why);
    if (error || !exists)
        return error;
    *file = fopen(name, "re");
    return *file != NULL ? MESH_OK : image_report_unreadable(name, why);
}

/* Reads the header of the -journal file, if any: https://www.sqlite.org/fileformat2.html#the_rollback_journal */
static int image_read_rollback(struct image *image, store_reason *why)
{
    static const uint8_t magic[] = {0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7};
    uint8_t head[20];
    FILE *file = NULL;
    const int error = image_open_side(image, "-journal", &file, why);
    if (file == NULL)
        return error;
    if (fread(head, sizeof head, 1, file) == 1 && memcmp(head, magic, sizeof magic) == 0) {
        image->rollback_pages = load_be32(head + 8);
        image->pages_after_rollback = load_be32(head + 16);
    }
    fclose(file);
    return MESH_OK;
}

int image_open(struct image *image, const char *path, int wait_ms, store_reason *why)
{
    *image = (struct image){.pages_after_rollback = -1};
    if (realpath(path, image->path) == NULL)
        snprintf(image->path, sizeof image->path, "%s", path);
    int error = image_open_main(image, wait_ms, why);
    if (error == MESH_OK)
        error = image_read_rollback(image, why);
    if (error == MESH_OK)
        error = image_open_side(image, "-wal", &image->wal, why);
    if (error == MESH_OK && image->wal != NULL && !wal_read_index(image->wal, &image->frames))
        error = store_explain(why, "%s-wal: out of memory", image->path);
    return error;
}

void image_close(struct image *image)
{
    if (image->main != NULL && image->main->pMethods != NULL)
        image->main->pMethods->xClose(image->main);
    free(image->main);
    if (image->wal != NULL)
        fclose(image->wal);
    free(image->frames.items);
}

/* ---- Pages ---- */

enum vfs_page image_read_frame(const struct image *image, size_t position, uint8_t page[VFS_PAGE_BYTES])
{
    const struct wal_frame *frame = &image->frames.items[position];
    if (pread(fileno(image->wal), page, VFS_PAGE_BYTES, (off_t)frame->offset) == VFS_PAGE_BYTES)
        return frame->is_valid ? VFS_PAGE_INTACT : VFS_PAGE_DAMAGED;
    memset(page, 0, VFS_PAGE_BYTES);
    return VFS_PAGE_DAMAGED;
}

/* Returns the position of a page's newest frame, or SIZE_MAX. */
static size_t image_find_frame(const struct image *image, uint32_t number)
{
    const size_t end = image->skips_wal ? 0 : wal_count_up_to(&image->frames, number);
    return end > 0 && image->frames.items[end - 1].page == number ? end - 1 : SIZE_MAX;
}

enum vfs_page image_read(const struct image *image, uint32_t number, uint8_t page[VFS_PAGE_BYTES])
{
    const size_t position = image_find_frame(image, number);
    if (position != SIZE_MAX)
        return image_read_frame(image, position, page);
    const int64_t offset = ((int64_t)number - 1) * VFS_PAGE_BYTES;
    const int rc = number > 0 && number <= image->main_pages
                       ? image->main->pMethods->xRead(image->main, page, VFS_PAGE_BYTES, offset)
                       : SQLITE_IOERR;
    if (rc == SQLITE_OK)
        return vfs_verify_page(page, offset);
    if (rc != SQLITE_IOERR_SHORT_READ)
        memset(page, 0, VFS_PAGE_BYTES);
    return VFS_PAGE_DAMAGED;
}

int image_read_record(const struct image *image, const struct btree_cell *cell, uint8_t **record)
{
    if (cell->len > INT_MAX || cell->len / VFS_PAGE_BYTES > image_slot_count(image))
        return MESH_EINVAL;
    uint8_t page[VFS_PAGE_BYTES], *bytes = malloc((size_t)cell->len + 1);
    if (bytes == NULL)
        return MESH_ENOMEM;
    memcpy(bytes, cell->local.data, cell->local.len);
    uint32_t next = cell->overflow;
    for (size_t at = cell->local.len, len; at < cell->len; at += len, next = load_be32(page)) {
        if (image_slot_of(image, next) == SIZE_MAX) {
            free(bytes);
            return MESH_EINVAL;
        }
        image_read(image, next, page); /* damage is ignored here: rows and commits have checksums of their own */
        len = cell->len - at < BTREE_USABLE_BYTES - 4 ? (size_t)(cell->len - at) : BTREE_USABLE_BYTES - 4;
        memcpy(bytes + at, page + 4, len);
    }
    *record = bytes;
    return MESH_OK;
}

size_t image_slot_count(const struct image *image)
{
    return image->main_pages + (image->skips_wal ? 0 : image->frames.count);
}

size_t image_slot_of(const struct image *image, uint32_t number)
{
    if (number <= image->main_pages)
        return number > 0 ? number - 1 : SIZE_MAX;
    const size_t position = image_find_frame(image, number);
    return position != SIZE_MAX ? image->main_pages + position : SIZE_MAX;
}

uint32_t image_page_at(const struct image *image, size_t slot)
{
    return slot < image->main_pages ? (uint32_t)slot + 1 : image->frames.items[slot - image->main_pages].page;
}
