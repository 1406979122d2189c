# The matrix of changes. It runs in release only, because a sanitizer would double the time to compile it.
mesh_test(sim changes changes_test.cpp build.cpp c_types.c judge.cpp type.cpp ../kit/retire_records.c
    RELEASE_ONLY)
target_compile_options(sim_changes PRIVATE -g0)
