# One file a line.
mesh_sources(
    collector.c
    exporter.c
    otlp.c
    spans.c
    traceparent.c)
