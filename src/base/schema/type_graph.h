/* The types that a module or a method contains, from the field tables of C and the shapes of C++, in one form. A graph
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
    TYPE_GRAPH_ARRAY,   /* a field table's row, taken as a list */
    TYPE_GRAPH_ELEMENT, /* a field table's row, or one element if it is an array */
    TYPE_GRAPH_ROW,     /* two pointers to shapes: a table's key and value */
};

/* A flag beside those of a mesh_shape_details: a field table has a conversion for terms that are not maps. */
enum { TYPE_GRAPH_CONVERTS_WHOLE = 1 << 30 };

struct type_graph_node {
    struct catalog_type type; /* must be first; each of its parts points to the type of another node */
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

/* Builds the graph, without recursion. It must not move, and needs type_graph_fini even if it has a problem. A failed
 * allocation aborts. */
void type_graph_init(struct type_graph *g, enum type_graph_form form, const void *data);

/* Like type_graph_init, for a schema. Shapes must have details. Types have flags and qualified names, and methods have
 * no result. A struct also has a part for each name that it only reads, which is void for a dropped field. */
void type_graph_init_schema(struct type_graph *g, enum type_graph_form form, const void *data);

void type_graph_fini(struct type_graph *g);

/* Replaces the content of out with the tuple of a method's arguments, which it reads from the payload of a live client
 * as a typed route would. Errors: MESH_ENOMATCH, which sets `why`; MESH_ENOMEM. */
int type_graph_convert_payload(enum type_graph_form form, const void *method, mesh_term payload, mesh_buf *out,
                               mesh_reason *why);

#endif
