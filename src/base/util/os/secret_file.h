/* A file with secrets, which is read once or periodically. A file that is being written may hold a part of a secret, so
 * new contents are used only once they stop changing. Changes are found by comparing the contents, which detects a
 * write in place, a rename and a replaced symbolic link. Not thread-safe. A failed allocation aborts. */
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

/* The result of reading a secret's file once. The text of each reason starts with the file's path. */
struct secret_reading {
    mesh_reason failure; /* why the file could not be read; "" if it is regular and was read completely */
    mesh_reason exposed; /* how the file's permissions violate the secret_access rule; "" if they do not */
    size_t len;
    char bytes[SECRET_FILE_MAX_BYTES + 1];
};

/* Returns the path of a secret's file for use in a message, or "(not shown)" if the text may be the secret itself,
 * given by mistake. That is assumed if neither the file nor its directory exists, the name has no usual suffix, and it
 * is not an absolute path of plain words. Preserves errno. */
const char *secret_shown_path(const char *path);

/* secret_read reads a secret's file once. secret_reading_destroy wipes and frees its result, and accepts NULL. */
struct secret_reading *secret_read(const char *path, enum secret_access rule);
void secret_reading_destroy(struct secret_reading *r);

/* Whether the file was read, and its permissions obey the access rule. Otherwise sets *reason. */
bool secret_reading_is_private(const struct secret_reading *r, mesh_reason *reason);

/* Rereads a secret's file on another thread (offload.h), so that the caller cannot hang. Initialize it to zero. */
struct secret_reader {
    struct secret_call *call; /* the read in progress, or NULL */
};

/* Reads a secret's file on another thread, under SECRET_OWNER_OR_MOUNTED. If the read takes more than wait_ms, it
 * returns NULL, and a later call returns the result. Once the read has stalled, it returns a failed reading. */
struct secret_reading *secret_reader_read(struct secret_reader *reader, const char *path, uint32_t wait_ms);
void secret_reader_fini(struct secret_reader *reader);

struct secret_file {
    char *path;
    struct secret_reader reader;
    struct secret_reading *last;
    uint64_t due_ms; /* when to try to adopt the contents in `last`; UINT64_MAX if they are already in use */
};

enum secret_change {
    SECRET_UNCHANGED,
    SECRET_RELOADED, /* the file has changed, and its contents are in use */
    SECRET_KEPT,     /* the file is unusable, so the old contents stay in use; *reason says why */
};

/* secret_file_init copies the path and reads the file (SECRET_OWNER_OR_MOUNTED). The _fini accepts a zeroed struct. */
void secret_file_init(struct secret_file *file, const char *path);
void secret_file_fini(struct secret_file *file);

/* Reads the file again; call it about once a second, with a monotonic time. Once new contents have stayed the same for
 * SECRET_SETTLE_MS, `adopt` puts file->last to use, or returns false with a reason. */
enum secret_change secret_file_refresh(struct secret_file *file, uint64_t now_ms,
                                       bool (*adopt)(struct secret_file *file, mesh_reason *reason),
                                       mesh_reason *reason);

#endif
