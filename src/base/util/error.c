/* Names and descriptions of the error codes in mesh/error.h. */
#include <mesh/error.h>

#define ERROR_ROW(name, text) [MESH_##name] = {"MESH_" #name, text},
static const struct {
    const char *name, *text;
} error_rows[] = {ERROR_ROW(OK, "ok") MESH_ERRORS(ERROR_ROW)};

const char *mesh_strerror(int error)
{
    return (unsigned)error < sizeof error_rows / sizeof *error_rows ? error_rows[error].text : "unknown error";
}

const char *mesh_error_name(int error)
{
    return (unsigned)error < sizeof error_rows / sizeof *error_rows ? error_rows[error].name : "MESH_EUNKNOWN";
}
