/* The faults of the product test that come from outside the handlers. */
#ifndef TESTS_PROPERTY_PRODUCT_FAULTS_H
#define TESTS_PROPERTY_PRODUCT_FAULTS_H

#include <stdbool.h>
#include <stdint.h>

struct node;

void faults_begin(void);

/* Subjects a new node's connection to the store to the faults. */
void faults_attach(struct node *node);

/* Whether the node's store is unavailable now. A custom store that fails then records it with the second function. */
bool faults_store_is_away(const struct node *node);
void faults_on_store_error(void);

/* Injects one of the seed's faults, or ends one. */
void faults_inject(void);

/* Cuts a node from the other side of the partition. */
void faults_cut_off(const struct node *one);

/* Records that a node has taken shards without a grant. A long pause of their holder can cause that. */
void faults_on_forced_claim(void);

void faults_end_shortage(void);

/* Ends all faults but those of links. */
void faults_end(void);

void faults_heal_links(void);

/* Sets all wall clocks ms ahead of the fastest one that a fault can cause. */
void faults_skip_time(uint32_t ms);

#endif
