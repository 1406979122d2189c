/* A file with secrets, which is read once or again and again. A file that is being written may hold a part of a secret,
 * so new contents are used only once they stop changing. Comparing the contents notices a write in place, a rename and
 * a replaced symbolic link alike. Not thread-safe. A failed allocation aborts. */
#ifndef BASE_UTIL_OS_SECRET_FILE_H
#define BASE_UTIL_OS_SECRET_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <mesh/error.h>

enum {
    SECRET_FILE_MAX_BYTES = 65536,
    SECRET_WAIT_MS = 2000,    /* the longest that secret_file_refresh waits for a read */
    SECRET_SETTLE_MS = 500,   /* a changed file is used once it has stayed the same for this time */
    SECRET_REMIND_MS = 60000, /* interval at which the same unusable file is reported again */
};

/* Who may access a secret's file. SECRET_OWNER_OR_MOUNTED also lets the group read a file that root owns, as in a
 * Kubernetes secret, unless this process runs as root. */
enum secret_access { SECRET_OWNER, SECRET_OWNER_OR_MOUNTED };

/* The result of one read. The reasons start with the path. */
struct secret_reading {
    mesh_reason failure; /* "" if the file is regular, and was read completely */
    mesh_reason exposed; /* "" unless the file's permissions violate the secret_access rule */
    size_t len;
    char bytes[SECRET_FILE_MAX_BYTES + 1];
};

/* Returns the path of a secret's file for a message, or "(not shown)" if it may be the secret itself, given by mistake:
 * neither the file nor its directory exists, it has no usual suffix, and it is no absolute path of plain words. Keeps
 * errno. */
const char *secret_shown_path(const char *path);

/* secret_reading_destroy wipes and frees the result of secret_read, or does nothing for NULL. */
struct secret_reading *secret_read(const char *path, enum secret_access rule);
void secret_reading_destroy(struct secret_reading *r);

/* Whether the file was read, and its permissions obey the access rule. Otherwise sets *reason. */
bool secret_reading_is_private(const struct secret_reading *r, mesh_reason *reason);

/* Reads a file again on another thread (offload.h). A zeroed struct is ready. */
struct secret_reader {
    struct secret_call *call; /* the read in progress, or NULL */
};

/* Like secret_read with SECRET_OWNER_OR_MOUNTED, but waits at most wait_ms. Until a slower read ends, calls return
 * NULL, or a failure once the read has stalled; a later call gets its result. */
struct secret_reading *secret_reader_read(struct secret_reader *reader, const char *path, uint32_t wait_ms);
void secret_reader_fini(struct secret_reader *reader);

struct secret_file {
    char *path;
    struct secret_reader reader;
    struct secret_reading *last;
    uint64_t due_ms; /* when `last` is to be adopted or reported; UINT64_MAX: it is adopted already */
};

enum secret_change {
    SECRET_UNCHANGED,
    SECRET_RELOADED, /* the file has changed, and its contents are in use */
    SECRET_KEPT,     /* the file is unusable, so the old contents stay in use; *reason says why */
};

/* Copies the path, and reads the file with SECRET_OWNER_OR_MOUNTED. A zeroed struct may be finalized too. */
void secret_file_init(struct secret_file *file, const char *path);
void secret_file_fini(struct secret_file *file);

/* Reads the file again; call it about once a second, with a monotonic time. Once new contents have stayed the same for
 * SECRET_SETTLE_MS, `adopt` puts file->last to use, or returns false with a reason. */
enum secret_change secret_file_refresh(struct secret_file *file, uint64_t now_ms,
                                       bool (*adopt)(struct secret_file *file, mesh_reason *reason),
                                       mesh_reason *reason);

#endif
