mesh_sources(callables.c name_list.c rights.c running_nodes.c)
