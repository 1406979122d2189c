# make         builds @NAME@.so and its test
# make test    runs the test
# make run     runs a node with the module until Ctrl-C; `mesh call` and other nodes reach it only with
#              ARGS="--name c@127.0.0.1"
# make clean   removes the build output
#
# All .@EXTENSION@ files of this folder, apart from tests, are linked into the module.
# Uses the installed Mesh by default. To use a source tree built with `make build`: make MESH=/path/to/mesh
CAPABILITY ?= @NAME@
OPTIMIZE = -O2
@FLAGS@ ?= $(OPTIMIZE) -g -Wall -Wextra
OUT = build
TESTS := $(filter-out @NAME@.@EXTENSION@,$(wildcard *_test.@EXTENSION@))
OBJECTS := $(patsubst %.@EXTENSION@,$(OUT)/%.o,$(filter-out $(TESTS),$(wildcard *.@EXTENSION@)))

ifneq ($(MESH),)
    MESH_BUILD ?= $(abspath $(MESH))/build/release
    MESH_CFLAGS := -I$(MESH)/include -fstack-clash-protection
    MESH_LIBS := -L$(MESH_BUILD) -lmesh -Wl,-rpath,$(MESH_BUILD)
    MESH_PROGRAM := $(MESH_BUILD)/mesh
else ifeq ($(shell pkg-config --exists mesh && echo installed),installed)
    MESH_CFLAGS := $(shell pkg-config --cflags mesh)
    MESH_LIBS := $(shell pkg-config --libs mesh)
    MESH_PROGRAM := mesh
else ifneq ($(MAKECMDGOALS),clean)
    $(error Mesh is not installed: point to a built source tree with "make MESH=/path/to/mesh", or to a prefix with PKG_CONFIG_PATH)
endif

.PHONY: all test run clean mesh-dev

all: @NAME@.so @NAME@_test

test: all
	./@NAME@_test

run: @NAME@.so
	$(MESH_PROGRAM) run --module ./@NAME@.so --capability $(CAPABILITY)@RUN@ $(ARGS)

clean:
	rm -rf @NAME@.so @NAME@_test $(OUT)

# `mesh dev` builds this target with an OUT of its own, and loads the modules that it finds there.
mesh-dev: OPTIMIZE = -O0
mesh-dev: $(OUT)/@NAME@.so

$(OUT):
	mkdir -p $@

# The module is not linked with libmesh; the program that loads it provides the symbols. The rename keeps a node from
# reading a partial file.
@NAME@.so $(OUT)/@NAME@.so: $(OBJECTS)
	$(@COMPILER@) $(@FLAGS@) -shared $^ -o $(OUT)/module.tmp $(LDFLAGS) $(LDLIBS)
	mv $(OUT)/module.tmp $@

-include $(wildcard $(OUT)/*.d)
