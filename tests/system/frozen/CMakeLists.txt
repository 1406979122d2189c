# The stored data of each release, in tests/support/vectors/store. freeze.sh writes it, and no test runs that.
mesh_module(frozen_keeper keeper.c)
mesh_module(frozen_ledger ledger.c)
mesh_module(frozen_sample sample.cpp)
mesh_module(frozen_finer sample.cpp DEFINE FINER_KEY)
foreach(kind file export postgres)
    mesh_script_test(frozen_${kind} frozen_test.sh mesh frozen_keeper frozen_ledger frozen_sample frozen_finer
        ARGS ${kind} SLOW_IN tsan)
endforeach()
