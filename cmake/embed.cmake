# mesh_embed(NAME PATTERN…): generates NAME.c in the build folder, with the table NAME of gateway/routes/embedded.h. It has
# the files that match the patterns. This runs at configure time, so the file also exists for tools that read an unbuilt
# tree, and again when an input changes. After adding a file, configure again, as scripts/build.sh does.
function(mesh_embed name)
    file(GLOB paths LIST_DIRECTORIES false ${ARGN})
    list(FILTER paths EXCLUDE REGEX "/[.#][^/]*$|~$") # an editor's files
    set(text "/* Made by cmake/embed.cmake. */\n#include \"gateway/routes/embedded.h\"\n")
    set(rows "")
    foreach(path ${paths})
        cmake_path(GET path FILENAME file)
        string(MAKE_C_IDENTIFIER ${name}_${file} array)
        file(READ ${path} bytes HEX)
        string(REGEX REPLACE "(................................)" "\\1\n" bytes "${bytes}")
        string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," bytes "${bytes}")
        string(APPEND text "\nstatic const unsigned char ${array}[] = {\n${bytes}};\n")
        string(APPEND rows "    {\"${file}\", ${array}, sizeof ${array}},\n")
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
    endforeach()
    file(GENERATE OUTPUT ${name}.c CONTENT "${text}\nconst struct embedded ${name}[] = {\n${rows}    {0}};\n")
endfunction()

# mesh_embed_sql(NAME FILE…): generates NAME.c in the build folder, at the same times as mesh_embed. It defines the
# string NAME, which has the statements of the files in that order.
# - @MACRO@ stands for a string macro of the PostgreSQL store's headers, so that SQL and C share one definition.
# - Comments are removed, because nodes search the text of stored functions. So no string may contain "--".
function(mesh_embed_sql name)
    set(sql "")
    foreach(path ${ARGN})
        file(READ ${path} text)
        string(APPEND sql "${text}")
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
    endforeach()
    string(REGEX REPLACE " *--[^\n]*" "" sql "${sql}")
    string(REGEX REPLACE "[\\\"]" "\\\\\\0" sql "${sql}")
    string(REGEX REPLACE "@(POSTGRES_[A-Z_()]+)@" "\" \\1 \"" sql "${sql}")
    string(REPLACE "\n" "\\n\"\n    \"" sql "${sql}")
    file(CONFIGURE OUTPUT ${name}.c @ONLY CONTENT [[
/* Made by cmake/embed.cmake. */
#include "store/postgres/postgres_schema.h"
#include "store/postgres/postgres_tables.h"

const char @name@[] =
    "@sql@";
]])
endfunction()
