mesh_sources(
    exports.c
    live.c
    name_list.c
    rights.c)
