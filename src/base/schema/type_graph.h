/* A graph of the types in a module or a method, with one form for the field tables of C and the shapes of C++. A graph
 * belongs to the thread that builds it, and points into its source. */
#ifndef BASE_SCHEMA_TYPE_GRAPH_H
#define BASE_SCHEMA_TYPE_GRAPH_H

#include "base/json/catalog_type.h"

/* The kind of description that a node's `data` points to. */
enum type_graph_form {
    TYPE_GRAPH_SHAPE,   /* a mesh_shape */
    TYPE_GRAPH_MODULE,  /* a mesh_module of C */
    TYPE_GRAPH_METHOD,  /* a mesh_method */
    TYPE_GRAPH_TABLE,   /* a field table */
    TYPE_GRAPH_ARRAY,   /* a row of a field table, described as a list */
    TYPE_GRAPH_ELEMENT, /* a row of a field table; for an array, the type of one element */
    TYPE_GRAPH_ROW,     /* two pointers to shapes: a table's key and value */
};

/* Extra flags for catalog_type.flags. Stores hold these numbers, so they never change. */
enum {
    TYPE_GRAPH_BYTES = 1 << 29,          /* a mesh_bytes, which unlike the other strings of C may contain a NUL */
    TYPE_GRAPH_CONVERTS_WHOLE = 1 << 30, /* the field table has a MESH_CONVERT for terms that are not maps */
};

struct type_graph_node {
    struct catalog_type type; /* must be the first field; each of its parts points to another node's type */
    struct type_graph_node *next;
    uint32_t index, capacity; /* the node's position in the list; the capacity of type.parts */
    enum type_graph_form form;
    const void *data;
};

struct type_graph {
    struct type_graph_node root; /* begins the list of all nodes, in breadth-first order */
    struct type_graph_node *current;
    bool is_schema;
    const char *problem; /* why the graph is incomplete and must not be used, or NULL */
};

/* Builds the graph of the types in `data`, without recursion. The graph must not move, and needs type_graph_fini even
 * if g->problem is set. A failed allocation aborts. */
void type_graph_init(struct type_graph *g, enum type_graph_form form, const void *data);

/* Builds the graph for a schema, from shapes that have details. Its types have flags and qualified names, and its
 * methods have no result. A struct also gets a part for each name that it only reads (void for a dropped field). */
void type_graph_init_schema(struct type_graph *g, enum type_graph_form form, const void *data);

void type_graph_fini(struct type_graph *g);

/* Converts a live client's payload to the tuple of a method's arguments, as a typed route would, and replaces the
 * content of out with it. Errors: MESH_ENOMATCH, which sets `why`; MESH_ENOMEM. */
int type_graph_convert_payload(enum type_graph_form form, const void *method, mesh_term payload, mesh_buf *out,
                               mesh_reason *why);

#endif
