# Every public function at every ending. tests/stress/ plays the same cases on real threads.
mesh_test_library(ending_cases STATIC cases.c functions.c nodes.c oracle.c play.c processes.c)
mesh_test(property endings endings_test.c DETERMINISTIC RELEASE_TOO LIBRARIES ending_cases)
