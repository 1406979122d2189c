/* Test client for the mesh_admin functions. */
#include "unit/node/admin/client.h"
#include "support/fixtures/terms.h"

static void answer(void *context, uint64_t token, enum spawn_outcome outcome, mesh_term result)
{
    struct admin_client *a = context;
    pthread_mutex_lock(&a->lock);
    a->deferred_outcome = token == 7 && outcome != SPAWN_LATER ? outcome : SPAWN_UNDEF;
    mesh_buf_clear(&a->deferred_result);
    if (mesh_put_term(&a->deferred_result, result) != MESH_OK)
        a->deferred_outcome = SPAWN_UNDEF;
    pthread_mutex_unlock(&a->lock);
    gate_add(&a->answers);
}

void admin_client_init(struct admin_client *a, mesh_node *node)
{
    *a = (struct admin_client){.answers = GATE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    mesh_buf_init(&a->deferred_result);
    mesh_buf_init(&a->result);
    mesh_buf_init(&a->text);
    a->functions = functions_create(node, answer, a);
}

void admin_client_fini(struct admin_client *a)
{
    functions_destroy(a->functions);
    mesh_buf_fini(&a->deferred_result);
    mesh_buf_fini(&a->result);
    mesh_buf_fini(&a->text);
}

static const struct spawn_function *find(struct admin_client *a, const char *function, uint32_t arity)
{
    size_t count;
    const struct spawn_function *table = functions_table(a->functions, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(table[i].module, "mesh_admin") == 0 && strcmp(table[i].function, function) == 0 &&
            table[i].arity == arity)
            return &table[i];
    fail_msg("there is no mesh_admin:%s/%u", function, arity);
    return NULL;
}

bool admin_call_begin(struct admin_client *a, const char *function, const char *args)
{
    mesh_buf list;
    mesh_reader r;
    uint32_t arity;
    parse_new(&list, args);
    r = mesh_reader_of(mesh_buf_term(&list));
    assert_int_equal(mesh_read_list(&r, &arity), MESH_OK);
    const struct spawn_function *f = find(a, function, arity);
    const struct spawn_call call = {.peer = mesh_str("asker@test"),
                                    .module = mesh_str(f->module),
                                    .function = mesh_str(function),
                                    .args = mesh_buf_term(&list),
                                    .arity = arity,
                                    .token = 7};
    mesh_buf now;
    mesh_buf_init(&now);
    pthread_mutex_lock(&a->answers.lock);
    a->answers.count = 0;
    pthread_mutex_unlock(&a->answers.lock);
    enum spawn_outcome outcome = f->run(f->context, &call, &now);
    if (outcome != SPAWN_LATER) {
        a->outcome = outcome;
        mesh_buf_clear(&a->result);
        assert_int_equal(mesh_put_term(&a->result, mesh_buf_term(&now)), MESH_OK);
    } else {
        assert_int_equal(now.len, 0);
    }
    mesh_buf_fini(&now);
    mesh_buf_fini(&list); /* The arguments are valid only during the call. */
    return outcome == SPAWN_LATER;
}

mesh_term admin_call_end(struct admin_client *a)
{
    gate_await(&a->answers, 1);
    mesh_buf_clear(&a->result);
    pthread_mutex_lock(&a->lock);
    a->outcome = a->deferred_outcome;
    const int rc = mesh_buf_append(&a->result, a->deferred_result.data, a->deferred_result.len);
    pthread_mutex_unlock(&a->lock);
    assert_int_equal(rc, MESH_OK);
    assert_int_equal(mesh_term_check(a->result.data, a->result.len, NULL, NULL), MESH_OK);
    return mesh_buf_term(&a->result);
}

mesh_term admin_call(struct admin_client *a, const char *function, const char *args)
{
    if (admin_call_begin(a, function, args))
        return admin_call_end(a);
    assert_int_equal(mesh_term_check(a->result.data, a->result.len, NULL, NULL), MESH_OK);
    return mesh_buf_term(&a->result);
}

void admin_call_expect(struct admin_client *a, const char *function, const char *args, const char *reply)
{
    assert_int_equal(mesh_inspect(admin_call(a, function, args), &a->text), MESH_OK);
    assert_int_equal(a->outcome, SPAWN_RETURN);
    assert_string_equal((const char *)a->text.data, reply);
}

void admin_call_refused(struct admin_client *a, const char *function, const char *args, const char *error)
{
    mesh_bytes name;
    mesh_term reply = admin_call(a, function, args);
    if (a->outcome == SPAWN_RETURN) {
        assert_int_equal(mesh_match(reply, "{:error, %{error: ~a, text: _, reason: _}}", &name), MESH_OK);
    } else {
        assert_int_equal(a->outcome, SPAWN_ERROR);
        assert_int_equal(mesh_match(reply, "~a", &name), MESH_OK);
    }
    assert_int_equal(name.len, strlen(error));
    assert_memory_equal(name.data, error, name.len);
}
