mesh_sources(
    canary.c
    elf.c
    module_file.c
    plugin_image.c
    plugin_set.c
    symbols.c)
