# Targets for external programs: mesh_archive is the static library, and mesh_headers is for shared objects with
# modules.
set(made ${PROJECT_BINARY_DIR}/installed)

# The static library is one object, in which only the public functions are visible: none of its internal names can meet
# one of the program it is linked with. In that of the build, which tests link, all are.
add_custom_command(OUTPUT ${made}/mesh.o
    COMMAND ${CMAKE_COMMAND} -E make_directory ${made}
    COMMAND ${CMAKE_C_COMPILER} -r -nostdlib $<TARGET_OBJECTS:mesh_objects> -o ${made}/mesh.o
    COMMAND ${CMAKE_OBJCOPY} --localize-hidden --strip-debug ${made}/mesh.o
    DEPENDS mesh_objects $<TARGET_OBJECTS:mesh_objects>
    COMMENT "Linking libmesh.a into one object" COMMAND_EXPAND_LISTS VERBATIM)
add_library(mesh_archive STATIC ${made}/mesh.o)
set_target_properties(mesh_archive PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME mesh ARCHIVE_OUTPUT_DIRECTORY ${made})

# By name: whoever links it need not have what this build has found them by.
target_link_libraries(mesh_archive INTERFACE uv ssl crypto cares sqlite3 pthread ${CMAKE_DL_LIBS} m)
add_library(mesh_headers INTERFACE)

# A handler's large frame must touch its pages in order, so that it cannot step over the guard of its stack.
foreach(target mesh_shared mesh_archive mesh_headers)
    target_compile_options(${target} INTERFACE $<$<COMPILE_LANGUAGE:C,CXX>:-fstack-clash-protection>)
endforeach()
