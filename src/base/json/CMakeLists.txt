mesh_helper_sources(
    convert_exact.c
    convert_plain.c
    convert_read.c
    convert_sort.c
    convert_typed_read.c
    convert_write.c
    print.c)
