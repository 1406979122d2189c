/* The version of Mesh. The build, the program and the packages take their number from this file. */
#ifndef MESH_VERSION_H
#define MESH_VERSION_H

#include <mesh/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The release that these headers belong to. */
#define MESH_VERSION_MAJOR 0
#define MESH_VERSION_MINOR 7
#define MESH_VERSION_PATCH 0

/* The release as one number for #if: release 1.2.3 would be 1002003. */
#define MESH_VERSION_NUMBER (MESH_VERSION_MAJOR * 1000000 + MESH_VERSION_MINOR * 1000 + MESH_VERSION_PATCH)

/* The release as a string literal, "MAJOR.MINOR.PATCH". */
#define MESH_VERSION_STRING MESH_VERSION_EXPAND_(MESH_VERSION_MAJOR, MESH_VERSION_MINOR, MESH_VERSION_PATCH)
#define MESH_VERSION_EXPAND_(major, minor, patch) MESH_VERSION_QUOTE_(major, minor, patch)
#define MESH_VERSION_QUOTE_(major, minor, patch) #major "." #minor "." #patch

/* Returns the MESH_VERSION_STRING of the library that the program runs with, as a static string. A shared library may
 * be a later patch release than the headers that the program was compiled with. Thread-safe. */
MESH_API const char *mesh_version(void);

#ifdef __cplusplus
}
#endif

#endif
