# mesh_embed(OUT HEADER NAME=PATH…): generates a C file that embeds the given files. It runs at configure time, so the
# file also exists for tools that read an unbuilt tree, and again when an input changes. HEADER declares each NAME as a
# `const struct embedded`.
function(mesh_embed out header)
    set(text "/* Made by cmake/embed.cmake. */\n#include \"${header}\"\n")
    foreach(pair ${ARGN})
        string(REGEX REPLACE "=.*" "" name ${pair})
        string(REGEX REPLACE "^[^=]*=" "" path ${pair})
        file(READ ${path} bytes HEX)
        string(REGEX REPLACE "(................................)" "\\1\n" bytes "${bytes}")
        string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," bytes "${bytes}")
        string(APPEND text "\nstatic const unsigned char ${name}_bytes[] = {\n${bytes}};\n"
            "const struct embedded ${name} = {${name}_bytes, sizeof ${name}_bytes};\n")
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
    endforeach()
    file(GENERATE OUTPUT ${out} CONTENT "${text}")
endfunction()
