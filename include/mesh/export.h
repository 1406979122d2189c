/* Defines MESH_API, which marks the symbols that the shared library exports. All other symbols are hidden. */
#ifndef MESH_EXPORT_H
#define MESH_EXPORT_H

#if defined(__GNUC__)
#define MESH_API __attribute__((visibility("default")))
#else
#define MESH_API
#endif

#endif
