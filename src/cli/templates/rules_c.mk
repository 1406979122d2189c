
# The module is not linked with libmesh; the program that loads it provides the symbols.
@NAME@.so: @NAME@.c
	$(CC) -std=c11 $(CFLAGS) $(MESH_CFLAGS) -shared -fPIC $< -o $@

@NAME@_test: @NAME@_test.c
	$(CC) -std=c11 $(CFLAGS) $(MESH_CFLAGS) $< -o $@ $(MESH_LIBS)
