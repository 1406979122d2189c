mesh_sources(
    compare.c
    compare_names.c
    fit.c
    part.c
    schema.c
    type_graph.c
    unlisted.c)
