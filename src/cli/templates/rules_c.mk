
COMPILE = $(CC) -std=c11 $(CFLAGS) $(MESH_CFLAGS) -MMD -MP

$(OUT)/%.o: %.c Makefile | $(OUT)
	$(COMPILE) -fPIC -fvisibility=hidden -c $< -o $@

# The test includes @NAME@.c, and is linked with the other sources.
@NAME@_test: @NAME@_test.c $(filter-out $(OUT)/@NAME@.o,$(OBJECTS)) Makefile | $(OUT)
	$(COMPILE) -MF $(OUT)/$@.d $< $(filter %.o,$^) -o $@ $(LDFLAGS) $(MESH_LIBS) $(LDLIBS)
