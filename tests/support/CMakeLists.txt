# Every test program links this archive, and gets the files that it calls. A file that defines a function of libc or of
# the library must stay out of it, or every program would get that definition.
mesh_test_library(test_support STATIC
    agent.c
    database.c
    logged.c
    random_term.c
    scripted.c
    shelf.c
    fixtures/callbacks.c
    fixtures/files.c
    fixtures/setup.c
    fixtures/terms.c
    harness/cases.c
    kit/fibers.c
    kit/throttle.c
    net/beam.c
    net/certificates.c
    net/epmd_loop.c
    net/link.c
    net/memnet.c
    net/nodes.c
    net/pair.c
    net/party.c
    net/web_server.c
    store/fake.c
    store/folder.c
    store/server.c
    store/steps.c)

# A fault-injecting disk between SQLite and its files, and the history that such a store must keep.
mesh_test_library(faulty_disk OBJECT store/disk.c store/history.c)
target_link_libraries(faulty_disk PUBLIC PkgConfig::SQLITE3)
target_compile_options(faulty_disk PRIVATE -O2) # the long forms compute checksums of gigabytes

# scripts/test/reap.sh compiles its own copy. This one gets the project's warnings and clang-tidy.
add_library(reaper OBJECT reaper.c)
target_link_libraries(reaper PRIVATE mesh_flags)
