# System tests of complete programs, run as a user runs them.

# mesh_script_test(NAME SCRIPT TARGET… [ARGS WORD…] [OPTION…]): a script that takes the files of the targets, and then
# the words. The options are those of mesh_add_test.
function(mesh_script_test name script)
    cmake_parse_arguments(arg "QUICK" "" "ARGS;LABELS;SLOW_IN" ${ARGN})
    set(command ${CMAKE_CURRENT_SOURCE_DIR}/${script})
    if(script MATCHES "\\.py$")
        list(PREPEND command python3 -B)
    endif()
    list(TRANSFORM arg_UNPARSED_ARGUMENTS REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE files)
    set(switches ${ARGN})
    list(FILTER switches INCLUDE REGEX "^QUICK$")
    mesh_add_test(system ${name} ${command} ${files} ${arg_ARGS} ${switches} LABELS ${arg_LABELS} SLOW_IN ${arg_SLOW_IN})
    if(arg_QUICK)
        add_dependencies(quick_tests ${arg_UNPARSED_ARGUMENTS})
    endif()
endfunction()

mesh_script_test(smoke smoke_test.sh mesh account QUICK SLOW_IN tsan)
foreach(folder modules twins beam cli discovery examples frozen gateway node)
    add_subdirectory(${folder})
endforeach()
if(MESH_PRESET STREQUAL "release")
    add_subdirectory(monitoring)
    add_subdirectory(private) # its users could not write the files of a sanitizer or of a profile
endif()
