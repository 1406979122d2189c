
# The module is not linked with libmesh; the program that loads it provides the symbols. Hidden visibility and gcc's
# -fno-gnu-unique keep its static variables apart from those of other modules, and of its own other versions.
NO_UNIQUE := $(shell $(CXX) -fno-gnu-unique -E -x c++ /dev/null >/dev/null 2>&1 && echo -fno-gnu-unique)

@NAME@.so: @NAME@.cpp
	$(CXX) -std=c++17 $(CXXFLAGS) $(MESH_CFLAGS) -fvisibility=hidden $(NO_UNIQUE) -shared -fPIC $< -o $@

@NAME@_test: @NAME@_test.cpp @NAME@.cpp
	$(CXX) -std=c++17 $(CXXFLAGS) $(MESH_CFLAGS) $< -o $@ $(MESH_LIBS)
