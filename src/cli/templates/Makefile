# make         builds @NAME@.so and its test
# make test    runs the test
# make run     runs a node with the module until Ctrl-C; add ARGS="--name … --connect …" to join a cluster
# make clean   removes the build output
#
# Uses the installed Mesh by default. To use a source tree built with `make build`: make MESH=/path/to/mesh
CAPABILITY ?= @NAME@
@FLAGS@ ?= -O2 -g -Wall -Wextra

ifneq ($(MESH),)
    MESH_BUILD ?= $(abspath $(MESH))/build/release
    MESH_CFLAGS := -I$(MESH)/include
    MESH_LIBS := -L$(MESH_BUILD) -lmesh -Wl,-rpath,$(MESH_BUILD)
    MESH_PROGRAM := $(MESH_BUILD)/mesh
else ifeq ($(shell pkg-config --exists mesh && echo installed),installed)
    MESH_CFLAGS := $(shell pkg-config --cflags mesh)
    MESH_LIBS := $(shell pkg-config --libs mesh)
    MESH_PROGRAM := mesh
else ifneq ($(MAKECMDGOALS),clean)
    $(error Mesh is not installed: point to a built source tree with "make MESH=/path/to/mesh")
endif

.PHONY: all test run clean

all: @NAME@.so @NAME@_test

test: all
	./@NAME@_test

run: @NAME@.so
	$(MESH_PROGRAM) run --module ./@NAME@.so --capability $(CAPABILITY) $(ARGS)

clean:
	rm -f @NAME@.so @NAME@_test
