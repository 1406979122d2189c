#!/bin/sh
# Runs the long form of one test, with ctest's files in $MESH_TEST_EVIDENCE. Exits with 77 if the test was skipped.
#   long_test.sh PRESET.LABEL.NAME
set -eu
cat >"$MESH_TEST_EVIDENCE/CTestTestfile.cmake" <<END
subdirs("$PWD/build/${1%%.*}")
# The job has its own deadline, whose signal lets a test keep its files.
set_tests_properties($1 PROPERTIES TIMEOUT 86400)
END
LONG_TESTS=1 ctest --test-dir "$MESH_TEST_EVIDENCE" --tests-regex "^$1\$" --no-tests=error --no-label-summary \
    --verbose --output-junit result.xml
! grep -q 'status="notrun"' "$MESH_TEST_EVIDENCE/result.xml" || exit 77
