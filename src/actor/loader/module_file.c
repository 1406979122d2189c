/* Reads a plugin's file into memory and checks it: see module_file.h. A mapping would fault if the file shrank. */
#include "actor/loader/module_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh/version.h>

#include "base/util/os/os_file.h"
#include "base/util/reason.h"
#include "base/util/siphash.h"

#define MODULE_FILE_MAX_BYTES (INT64_C(4) << 30)

int plugin_reject(struct plugin_fault *fault, mesh_plugin_problem problem, const char *format, ...)
{
    REASON_FORMAT(fault->reason.text, format);
    fault->problem = problem;
    return MESH_EPLUGIN;
}

int plugin_check_version(uint32_t version, struct plugin_fault *fault)
{
    if (version == MESH_PLUGIN_VERSION)
        return MESH_OK;
    const bool is_later = version > MESH_PLUGIN_VERSION;
    return plugin_reject(fault, MESH_PLUGIN_OTHER_VERSION,
                         "it was built with %s version of Mesh; rebuild it with Mesh " MESH_VERSION_STRING "%s",
                         is_later ? "a later" : "an earlier", is_later ? ", or upgrade this program" : "");
}

/* Reads as many bytes as `before` announces, or up to the end of the file. Returns 0 or an errno. */
static int module_file_fill(struct module_file *file, int fd, const struct stat *before)
{
    if (!S_ISREG(before->st_mode))
        return S_ISDIR(before->st_mode) ? EISDIR : ENOEXEC;
    if (before->st_size > MODULE_FILE_MAX_BYTES)
        return EFBIG;
    const size_t size = (size_t)before->st_size;
    file->bytes = calloc(size + 1, 1);
    if (file->bytes == NULL)
        return ENOMEM;
    const ssize_t len = os_file_read_fd(fd, (char *)file->bytes, size);
    if (len < 0)
        return errno;
    file->len = (size_t)len;
    return 0;
}

static int module_file_read_open(struct module_file *file, int fd, struct plugin_fault *fault)
{
    struct stat before, after;
    const int error = fstat(fd, &before) != 0 ? errno : module_file_fill(file, fd, &before);
    if (error != 0)
        return plugin_reject(fault, MESH_PLUGIN_NOT_FOUND, "%s", strerror(error));
    if (fstat(fd, &after) != 0 || after.st_size != before.st_size || after.st_mtim.tv_sec != before.st_mtim.tv_sec ||
        after.st_mtim.tv_nsec != before.st_mtim.tv_nsec)
        return plugin_reject(fault, MESH_PLUGIN_TRUNCATED, "the file changed while it was read");
    const uint64_t hash = siphash13((struct siphash_key){0, 0}, file->bytes, file->len);
    file->id = (struct module_file_id){before.st_dev, before.st_ino, hash};
    return MESH_OK;
}

int module_file_read(struct module_file *file, const char *path, struct plugin_fault *fault)
{
    *file = (struct module_file){.bytes = NULL};
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* do not block on a FIFO, which is rejected */
    if (fd < 0)
        return plugin_reject(fault, MESH_PLUGIN_NOT_FOUND, "%s", strerror(errno));
    const int rc = module_file_read_open(file, fd, fault);
    close(fd);
    if (rc != MESH_OK)
        return rc;
    const mesh_plugin_problem problem = elf_read((mesh_bytes){file->bytes, file->len}, &file->elf);
    switch (problem) {
    case MESH_PLUGIN_FINE:
        return MESH_OK;
    case MESH_PLUGIN_NOT_ELF:
        return plugin_reject(fault, problem, "not an ELF file: %s",
                             file->len == 0 ? "it is empty" : "expected a shared object, built with -shared");
    case MESH_PLUGIN_TRUNCATED:
        return plugin_reject(fault, problem, "the file is truncated: it has %zu bytes, fewer than its headers say",
                             file->len);
    default:
        return plugin_reject(fault, problem, "not a shared object for this kind of machine");
    }
}

int module_file_check_version(const struct module_file *file, struct plugin_fault *fault)
{
    return file->elf.is_library ? MESH_OK : plugin_check_version(file->elf.version, fault);
}

void module_file_fini(struct module_file *file)
{
    free(file->bytes);
}
