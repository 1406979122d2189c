/* The Savina workloads in which processes share a resource: a buffer, accounts, forks and a dictionary. */
#include "savina.h"

/* ---- buffer: each producer passes the numbers up to N through a bounded buffer to the consumers ---- */

/* No queue of the buffer has more entries than it has places. */
struct queue {
    int64_t entries[BUFFER_PLACES];
    size_t first, count;
};
MESH_FIELDS(queue, entries, first, count);

struct buffer {
    struct queue items, paused_producers, idle_consumers;
    int64_t finished_producers, consumed_sum;
};
MESH_FIELDS(buffer, (struct queue, items), (struct queue, paused_producers), (struct queue, idle_consumers),
            finished_producers, consumed_sum);
MESH_METHODS(buffer, "Buffer", (void, put, (int64_t, int64_t)), (void, consumed, (int64_t, int64_t)),
             (void, finished, (void)));

struct producer {
    int64_t number, produced;
};
MESH_FIELDS(producer, number, produced);
MESH_METHODS(producer, "Producer", (void, start, (int64_t)), (void, produce, (void)));

struct consumer {
    int64_t number;
};
MESH_FIELDS(consumer, number);
MESH_METHODS(consumer, "Consumer", (void, consume, (int64_t)));

static void queue_push(struct queue *queue, int64_t entry)
{
    queue->entries[(queue->first + queue->count++) % BUFFER_PLACES] = entry;
}

static int64_t queue_pop(struct queue *queue)
{
    queue->count--;
    return queue->entries[queue->first++ % BUFFER_PLACES];
}

static int buffer_init(mesh_process *self, struct buffer *b, mesh_term init_arg)
{
    (void)self, (void)init_arg;
    for (int64_t consumer = 0; consumer < BUFFER_CONSUMERS; consumer++)
        queue_push(&b->idle_consumers, consumer);
    return MESH_OK;
}

static int buffer_report_end(const struct buffer *b)
{
    const bool ended = b->finished_producers == BUFFER_PRODUCERS && b->idle_consumers.count == BUFFER_CONSUMERS;
    return ended ? savina_done(b->consumed_sum) : MESH_OK;
}

int buffer_put(struct buffer *b, int64_t item, int64_t producer)
{
    if (b->idle_consumers.count > 0) {
        const int64_t consumer = queue_pop(&b->idle_consumers);
        SAVINA_CAST(consumer, consumer_consume, item);
    } else {
        queue_push(&b->items, item);
    }
    if (b->items.count < BUFFER_PLACES - BUFFER_PRODUCERS) /* each producer may have an item on its way */
        return SAVINA_CAST(producer, producer_produce);
    queue_push(&b->paused_producers, producer);
    return MESH_OK;
}

int buffer_consumed(struct buffer *b, int64_t item, int64_t consumer)
{
    b->consumed_sum += item;
    if (b->items.count == 0) {
        queue_push(&b->idle_consumers, consumer);
        return buffer_report_end(b);
    }
    const int64_t next = queue_pop(&b->items);
    SAVINA_CAST(consumer, consumer_consume, next);
    if (b->paused_producers.count == 0)
        return MESH_OK;
    const int64_t producer = queue_pop(&b->paused_producers);
    return SAVINA_CAST(producer, producer_produce);
}

int buffer_finished(struct buffer *b)
{
    b->finished_producers++;
    return buffer_report_end(b);
}

int producer_start(struct producer *p, int64_t number)
{
    p->number = number;
    return producer_produce(p);
}

int producer_produce(struct producer *p)
{
    if (p->produced == savina_n)
        return SAVINA_CAST(0, buffer_finished);
    p->produced++;
    return SAVINA_CAST(0, buffer_put, p->produced, p->number);
}

static int consumer_init(mesh_process *self, struct consumer *c, mesh_term init_arg)
{
    (void)init_arg;
    c->number = savina_number(self);
    return MESH_OK;
}

int consumer_consume(struct consumer *c, int64_t item)
{
    return SAVINA_CAST(0, buffer_consumed, item, c->number);
}

MESH_ACTOR(buffer, .init = buffer_init);
MESH_ACTOR(producer);
MESH_ACTOR(consumer, .init = consumer_init);

static void buffer_start(void)
{
    for (int64_t producer = 0; producer < BUFFER_PRODUCERS; producer++)
        SAVINA_CAST(producer, producer_start, producer);
}

/* ---- bank: a teller orders N transfers; the paying account calls the other one, and then confirms ---- */

struct account {
    int64_t balance;
};
MESH_FIELDS(account, balance);
MESH_METHODS(account, "Account", (void, transfer, (int64_t, int64_t)), (void, deposit, (int64_t)));

struct teller {
    int64_t seed, confirmed, sum;
};
MESH_FIELDS(teller, seed, confirmed, sum);
MESH_METHODS(teller, "Teller", (void, start, (void)), (void, confirm, (int64_t)));

int account_transfer(struct account *a, int64_t amount, int64_t payee)
{
    a->balance -= amount;
    SAVINA_CALL(payee, account_deposit, amount);
    return SAVINA_CAST(0, teller_confirm, amount);
}

int account_deposit(struct account *a, int64_t amount)
{
    a->balance += amount;
    return MESH_OK;
}

int teller_start(struct teller *t)
{
    t->seed = 1;
    for (int64_t i = 0; i < savina_n; i++) {
        const struct savina_transfer transfer = savina_draw_transfer(&t->seed);
        SAVINA_CAST(transfer.from, account_transfer, transfer.amount, transfer.to);
    }
    return MESH_OK;
}

int teller_confirm(struct teller *t, int64_t amount)
{
    t->sum += amount;
    return ++t->confirmed == savina_n ? savina_done(t->sum) : MESH_OK;
}

MESH_ACTOR(account);
MESH_ACTOR(teller, .max_mailbox = SAVINA_LARGE_MAILBOX);

static void bank_start(void)
{
    SAVINA_CAST(0, teller_start);
}

/* ---- philosophers: each eats N times, and asks the arbitrator again whenever a fork is taken ---- */

struct arbitrator {
    bool taken[PHILOSOPHERS];
    int64_t meals;
};
MESH_FIELDS(arbitrator, taken, meals);
MESH_METHODS(arbitrator, "Arbitrator", (void, hungry, (int64_t)), (void, done, (int64_t)), (void, leave, (void)));

struct philosopher {
    int64_t seat, meals;
};
MESH_FIELDS(philosopher, seat, meals);
MESH_METHODS(philosopher, "Philosopher", (void, sit, (int64_t)), (void, eat, (void)), (void, ask, (void)));

int arbitrator_hungry(struct arbitrator *a, int64_t seat)
{
    if (a->taken[seat] || a->taken[(seat + 1) % PHILOSOPHERS])
        return SAVINA_CAST(seat, philosopher_ask);
    a->taken[seat] = a->taken[(seat + 1) % PHILOSOPHERS] = true;
    return SAVINA_CAST(seat, philosopher_eat);
}

int arbitrator_done(struct arbitrator *a, int64_t seat)
{
    a->taken[seat] = a->taken[(seat + 1) % PHILOSOPHERS] = false;
    a->meals++;
    return MESH_OK;
}

int arbitrator_leave(struct arbitrator *a)
{
    savina_report(a->meals);
    a->meals = 0;
    return MESH_OK;
}

int philosopher_sit(struct philosopher *p, int64_t seat)
{
    p->seat = seat;
    return philosopher_ask(p);
}

int philosopher_eat(struct philosopher *p)
{
    SAVINA_CAST(0, arbitrator_done, p->seat);
    return ++p->meals == savina_n ? SAVINA_CAST(0, arbitrator_leave) : philosopher_ask(p);
}

int philosopher_ask(struct philosopher *p)
{
    return SAVINA_CAST(0, arbitrator_hungry, p->seat);
}

MESH_ACTOR(arbitrator);
MESH_ACTOR(philosopher);

static void philosophers_start(void)
{
    savina_expect(PHILOSOPHERS);
    for (int64_t seat = 0; seat < PHILOSOPHERS; seat++)
        SAVINA_CAST(seat, philosopher_sit, seat);
}

/* ---- dictionary: each client calls one dictionary N times, and adds up the values in the replies ---- */

struct dictionary {
    int64_t values[DICTIONARY_CLIENTS * DICTIONARY_KEYS_EACH];
};
MESH_FIELDS(dictionary, values);
MESH_METHODS(dictionary, "Dictionary", (int64_t, read, (int64_t), const), (int64_t, write, (int64_t, int64_t)));

struct client {
    int64_t sum;
};
MESH_FIELDS(client, sum);
MESH_METHODS(client, "Client", (void, start, (int64_t)));

int dictionary_read(const struct dictionary *d, int64_t key, int64_t *value)
{
    *value = d->values[key];
    return MESH_OK;
}

int dictionary_write(struct dictionary *d, int64_t key, int64_t value, int64_t *written)
{
    *written = d->values[key] = value;
    return MESH_OK;
}

int client_start(struct client *c, int64_t number)
{
    int64_t seed = number, value = 0;
    for (int64_t i = 0; i < savina_n; i++) {
        const struct savina_access access = savina_draw_access(number, &seed);
        if (access.writes)
            SAVINA_CALL(0, dictionary_write, access.key, i, &value);
        else
            SAVINA_CALL(0, dictionary_read, access.key, &value);
        c->sum += value;
    }
    return savina_done(c->sum);
}

MESH_ACTOR(dictionary);
MESH_ACTOR(client);

static void dictionary_start(void)
{
    savina_expect(DICTIONARY_CLIENTS);
    for (int64_t client = 0; client < DICTIONARY_CLIENTS; client++)
        SAVINA_CAST(client, client_start, client);
}

const struct savina_workload savina_coordination[] = {
    {"buffer", buffer_start, {&buffer_module, &producer_module, &consumer_module}},
    {"bank", bank_start, {&account_module, &teller_module}},
    {"philosophers", philosophers_start, {&arbitrator_module, &philosopher_module}},
    {"dictionary", dictionary_start, {&dictionary_module, &client_module}},
    {0},
};
