/* The edits of a journal, and its check against the history: see journals.h. */
#include "simulated/property/product/journals.h"

#include "base/term/local_buf.h"
#include "base/util/bytes.h"

enum { PAGE_ENTRIES = 6, TEXT_SIZE = 16 };

static bool is_typed[KINDS];

void journals_begin(void)
{
    for (enum kind kind = 0; kind < KINDS; kind++)
        is_typed[kind] = run.has[USES_TYPED_ACTORS] && kind != KIND_STATELESS && !run_one_in(4);
}

bool journals_is_typed(int process)
{
    return is_typed[process / IDS];
}

void journals_draw_form(struct op *op)
{
    op->is_typed = journals_is_typed(op->process) && !op_is_public(op) && !run_one_in(3);
    if (!op->is_typed)
        return;
    op->script.reply = REPLY_LAST; /* A method can reply only by returning. */
    /* Any other op of a durable process refuses through step_roll_back instead. */
    op->script.refuses = op->via >= VIA_POST ? run_one_in(2) : !is_durable(op->process) && run_one_in(6);
}

struct op *journals_op_in(mesh_term message)
{
    uint32_t number = 0;
    if (mesh_match(message, "~u", &number) != MESH_OK)
        EXPECT_OK(mesh_match(message, "{:run, ~u, _}", &number));
    return op_at(number);
}

/* Afterwards the journal points into the old state, the handler's memory and, for the note, the handler's message. The
 * library must copy from all three. */
void journals_add(struct journal *j, const struct version *v)
{
    if (j->page.count > 0)
        j->previous = mesh_str(j->page.items[j->page.count - 1].text);
    if (j->page.count == PAGE_ENTRIES)
        j->page.count = 0;
    mesh_push(&j->page, (struct entry){v->number, mesh_textf("v%u", v->number)});
    j->slots[v->depth % JOURNAL_SLOTS] = v->number;
}

/* ---- Comparison with the history ---- */

static bool is_text_of(mesh_bytes text, uint32_t version)
{
    char wanted[TEXT_SIZE] = "";
    if (version != 0)
        snprintf(wanted, sizeof wanted, "v%u", version);
    return bytes_equal_text(text, wanted);
}

static bool has_page_of(const struct journal *j, const struct version *v)
{
    if (j->page.count != (v->depth > 0 ? (v->depth - 1) % PAGE_ENTRIES + 1 : 0))
        return false;
    for (size_t i = j->page.count; i-- > 0; v = version_at(v->parent)) {
        const struct entry *e = &j->page.items[i];
        if (e->version != v->number || e->text == NULL || !is_text_of(mesh_str(e->text), v->number))
            return false;
    }
    return true;
}

static bool has_slots_of(const struct journal *j, const struct version *v)
{
    uint32_t slots[JOURNAL_SLOTS] = {0};
    for (int i = 0; i < JOURNAL_SLOTS && v->number != 0; i++, v = version_at(v->parent))
        slots[v->depth % JOURNAL_SLOTS] = v->number;
    return memcmp(slots, j->slots, sizeof slots) == 0;
}

void journals_check(const struct journal *j)
{
    if (run.phase == PHASE_OVER)
        return;
    const struct version *v = version_at(j->version);
    const char id = letter_of(v->process);
    EXPECT(has_page_of(j, v), "%c has another list than that of v%u", id, v->number);
    EXPECT(has_slots_of(j, v), "%c has another array than that of v%u", id, v->number);
    EXPECT(is_text_of(j->previous, v->parent), "%c has other bytes than those of v%u", id, v->number);
    EXPECT(strcmp(j->note != NULL ? j->note : "", v->noted != NULL ? v->noted->name : "") == 0,
           "%c has another string than that of v%u", id, v->number);
}

/* ---- Calls ---- */

static int make_call(mesh_node *node, const mesh_request *to, const struct op *op, mesh_result *result,
                     struct journal *answer)
{
    const mesh_bytes key = mesh_str(op->name);
    if (op->via == VIA_KEY)
        return op->is_typed ? mesh_invoke_once(node, to, key, result, journal_run, op->number, op->name, answer)
                            : mesh_call_oncef(node, to, key, result, "~u", op->number);
    return op->is_typed ? mesh_invoke(node, to, result, journal_run, op->number, op->name, answer)
                        : mesh_callf(node, to, result, "~u", op->number);
}

int journals_call(mesh_node *node, const mesh_request *to, struct op *op, mesh_result *result)
{
    struct journal answer;
    LOCAL_BUF(refusal);
    op->calls++;
    int rc = make_call(node, to, op, result, &answer);
    mesh_result reply = *result;
    EXPECT(!op->is_typed || rc != MESH_ENOMATCH, "%c answers op%u with another type", letter_of(op->process),
           op->number);
    if (op->is_typed && rc == MESH_OK)
        journals_check(&answer);
    if (op->is_typed && rc == MESH_EREFUSED) { /* Converts the refusal into the reply that an untyped call would get. */
        rc = mesh_build(&refusal, "{:error, ~t}", result->value);
        reply.value = mesh_buf_term(&refusal);
    }
    history_on_outcome(op, rc, &reply);
    return rc;
}
