# The units in which the library's sources are compiled, and how much each is optimised.
#
# Compiled as one unit, the path of a message is a sixth faster than file by file. Every other file in that unit only
# delays the first build, and gcc needs almost twice as long at -O2 as at -O1. So the level follows the profiles of the
# benchmarks, and several units let several cores work. A new file gets -O1 unless a pattern below matches it.
set(MESH_UNITS "")

# mesh_define_unit(NAME LEVEL PATTERN…): the files whose path below src/, without `.c`, starts with a match of one of
# these regular expressions, unless an earlier unit has them. LEVEL is the option of release builds.
macro(mesh_define_unit name level)
    list(APPEND MESH_UNITS ${name})
    set(MESH_UNIT_LEVEL_${name} ${level})
    set(MESH_UNIT_PATTERNS_${name} ${ARGN})
endmacro()

# What a call, a cast, a timer or an activation runs, on one node or between two.
mesh_define_unit(path -O3
    "base/util/(clock|hash_table|utf8|threads/simulation|threads/wait)$"
    "base/placement/phash2"
    "base/containers/(arena|backoff|buffers|context|id_table|pids|runq|wheel)"
    "base/term/(block|build|check|hash|head|match|pattern|quick|read|structure|write)$" "base/term/frame/(native_copy|signature|values)"
    "actor/runtime/(classes|runtime|crash/crash_drain|crash/quarantine|hazards/losses)$"
    "actor/runtime/call/(call|cast|deferred_reply|dispatch|incoming|lobby|offer|queue|result|ticket)"
    "actor/runtime/handler/(check_arguments|reply|self)"
    "actor/runtime/message/(backlog|fanout|inset|message|pack|signals|timers)"
    "actor/runtime/metrics/(handler_samples|stats|tracing)"
    "actor/runtime/process/(callback|discard|ending|overload|overtake|process|state_pins|wait_group)"
    "actor/runtime/reload/reload_timers" "actor/runtime/ties/ties$"
    "actor/runtime/routing/(absent|closing|route|shard)"
    "actor/runtime/scheduler/(coroutine|task|thread_slot|worker)"
    "actor/runtime/typed/(methods|scratch|typed_state)" "base/term/fields/kept"
    "node/core/(links|calls/(peer_types|pending_calls|relay|reply_batch|request_routing|route_cache))"
    "node/core/wire/(compact|envelope$)"
    "node/api/(actor|call|cast|check|cpp_frames|invoke/invoke|messages|process)$")

# What some programs run for each message: typed values, JSON, topics, a durable step, a client's push, a link's I/O.
mesh_define_unit(values -O2
    "base/util/(array|tree)" "base/placement/" "base/containers/" "base/json/"
    "base/term/(canonical|digest|fields/|frame/|items|key|order|sort|text/(decimal|format|number))"
    "actor/runtime/(handler/|message/|typed/|process/(guard|lru|registered|sweep))" "net/groups/(publish|topics)"
    "node/api/(clients|cpp_|durable|groups|invoke/|table)")
mesh_define_unit(steps -O2
    "actor/state/(release|snapshots|state|stored/load_slots|stored/unsaved)"
    "actor/durable/(durable|gate|load|pending_output|rejections|rows|step$|undo)"
    "actor/durable/tables/(overlay|tables$)" "actor/live/")
mesh_define_unit(io -O2
    "store/(edit|lanes|store$|store_reads|file/(file_commit|file_list|journal$|record|unmerged|sqlite/vfs))"
    "store/file/(database/database_(load|merge|write)|sqlite/query)" "store/postgres/(params|postgres_commit)"
    "cluster/shards/(route|query|capabilities/table)"
    "net/distribution/(codec/(atom|control|frame)|net_(read|send|write)_io|outbox)"
    "net/remote/remote_(client|send|server)" "node/core/calls/requests" "node/transport/links" "node/beam/")

# Everything else: setup, membership, recovery, maintenance and tools.
mesh_define_unit(base -O1 "base/" "store/")
mesh_define_unit(cluster -O1 "cluster/" "net/")
mesh_define_unit(actor -O1 "actor/")
mesh_define_unit(node -O1 "node/")

# mesh_unit_of(OUT FILE): the unit of a source file, which is named by its absolute path or from the current folder.
function(mesh_unit_of out file)
    get_filename_component(file ${file} ABSOLUTE)
    cmake_path(IS_PREFIX CMAKE_CURRENT_BINARY_DIR "${file}" is_generated)
    if(is_generated)
        file(RELATIVE_PATH file ${PROJECT_BINARY_DIR}/src ${file})
    else()
        file(RELATIVE_PATH file ${PROJECT_SOURCE_DIR}/src ${file})
    endif()
    cmake_path(REMOVE_EXTENSION file)
    foreach(unit ${MESH_UNITS})
        foreach(pattern ${MESH_UNIT_PATTERNS_${unit}})
            if(file MATCHES "^${pattern}")
                set(${out} ${unit} PARENT_SCOPE)
                return()
            endif()
        endforeach()
    endforeach()
    message(FATAL_ERROR "No unit of cmake/units.cmake has ${file}.c")
endfunction()

# mesh_level(OUT LEVEL): the option for code that release builds compile at LEVEL; empty where that of
# cmake/flags.cmake applies. Under ThreadSanitizer, only the busy units repay the time to optimise them.
function(mesh_level out level)
    if(NOT PROJECT_IS_TOP_LEVEL OR NOT CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" OR MESH_FUZZ)
        set(level "")
    elseif(MESH_SANITIZE STREQUAL "thread" AND NOT level STREQUAL "-O1")
        set(level -O1)
    elseif(MESH_SANITIZE)
        set(level "")
    endif()
    set(${out} "${level}" PARENT_SCOPE)
endfunction()
