/* secret and config create, update and rm against a store, as the leader runs them:
 * managerd/requests/core/secret.c. Every test runs for both kinds: their requests have
 * the same fields, so a secret's, packed, is a config's too. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "managerd/model/control.h"
#include "test/lib/control_methods.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static const struct kind {
    const char *word;
    Skep__Kind kind;
    Skep__Method create, update, remove;
    size_t bytes_max;
    const char *reference; /* what makes a service use "key" */
} kinds[] = {
    { "secret", SKEP__KIND__KIND_SECRET, SKEP__METHOD__METHOD_SECRET_CREATE,
      SKEP__METHOD__METHOD_SECRET_UPDATE, SKEP__METHOD__METHOD_SECRET_REMOVE, 500 << 10,
      "task.container.secrets[0].secret_name=key" },
    { "config", SKEP__KIND__KIND_CONFIG, SKEP__METHOD__METHOD_CONFIG_CREATE,
      SKEP__METHOD__METHOD_CONFIG_UPDATE, SKEP__METHOD__METHOD_CONFIG_REMOVE, 1000 << 10,
      "task.container.configs[0].config_name=key" },
};

static struct fixture f;
static struct core_env core;
static struct control_env env;
static struct control_subject subject;
static struct err e;

static void setup(void)
{
    fixture_init(&f, 7);
    core = (struct core_env){ .store = f.s, .now_ms = 1000, .prng = &f.prng };
    env = (struct control_env){ .core = &core, .arena = &f.arena };
}

static void teardown(void)
{
    fixture_deinit(&f);
}

/* Decodes the request as the method's, validates, proposes and applies. */
static int call(Skep__Method method, const ProtobufCMessage *request)
{
    const struct control_method *m = control_method_find(method);
    ProtobufCAllocator allocator = message_arena_allocator(&f.arena);
    uint8_t *packed = arena_alloc(&f.arena, protobuf_c_message_get_packed_size(request) + 1);
    size_t size = protobuf_c_message_pack(request, packed);

    e = (struct err){ 0 };
    memset(&subject, 0, sizeof(subject));
    int rc =
        m->change(&env, protobuf_c_message_unpack(request->descriptor, &allocator, size, packed),
                  f.tx, &subject, &e);
    if (rc < 0) {
        ck_assert_uint_eq(store_tx_action_count(f.tx), 0);
        return rc;
    }
    return fixture_apply(&f, NULL, NULL);
}

static Skep__SecretSpec *spec_of(const char *set, const char *data, size_t size)
{
    Skep__SecretSpec *spec = ARENA_NEW(&f.arena, Skep__SecretSpec);

    skep__secret_spec__init(spec);
    spec_set_all(&spec->base, &f.arena, set);
    spec->data = (ProtobufCBinaryData){ size, (uint8_t *)(uintptr_t)data };
    return spec;
}

static int create(const struct kind *k, const char *name, const char *data)
{
    Skep__SecretCreateRequest r = SKEP__SECRET_CREATE_REQUEST__INIT;

    r.spec = spec_of(arena_printf(&f.arena, "annotations.name=%s", name), data, strlen(data));
    return call(k->create, &r.base);
}

static int update(const struct kind *k, const char *set, const char *data, uint64_t version)
{
    Skep__SecretUpdateRequest r = SKEP__SECRET_UPDATE_REQUEST__INIT;

    r.id = (char *)"key";
    r.spec = spec_of(set, data, strlen(data));
    r.spec_version = version;
    return call(k->update, &r.base);
}

static int rm(const struct kind *k, const char *ref)
{
    Skep__SecretRemoveRequest r = SKEP__SECRET_REMOVE_REQUEST__INIT;

    r.ref = (char *)(uintptr_t)ref;
    return call(k->remove, &r.base);
}

/* Also for configs: their specs begin alike. */
static ProtobufCBinaryData stored_data(const struct kind *k, const char *name)
{
    const ProtobufCMessage *o = store_find_name(f.s, k->kind, name);

    ck_assert_ptr_nonnull(o);
    return k->kind == SKEP__KIND__KIND_SECRET ? ((const Skep__Secret *)o)->spec->data
                                              : ((const Skep__Config *)o)->spec->data;
}

FIXTURE(setup, teardown);

/* Names are unique, without case, per kind. */
TEST_LOOP(create_takes_a_free_name, 0, ARRAY_LEN(kinds))
{
    const struct kind *k = &kinds[_i], *other = &kinds[1 - _i];

    ck_assert_msg(create(k, "key", "hunter2") == 0, "%s", e.message);
    ck_assert_str_eq(subject.id.s, object_id(store_find_name(f.s, k->kind, "key")));
    ck_assert_int_eq(memcmp(stored_data(k, "key").data, "hunter2", 7), 0);
    ck_assert_int_eq(create(k, "Key", "x"), -ERR_EXISTS);
    ck_assert_ptr_nonnull(strstr(e.message, k->word));
    ck_assert_ptr_nonnull(strstr(e.message, "Key already exists"));
    ck_assert_int_eq(create(other, "key", "x"), 0);
}

/* No call returns a secret's data; a config's is no secret. */
TEST_LOOP(answer_has_no_secret, 0, ARRAY_LEN(kinds))
{
    const struct control_method *m = control_method_find(kinds[_i].create);
    Skep__ObjectGetRequest get = SKEP__OBJECT_GET_REQUEST__INIT;
    ProtobufCMessage *answers[2] = { NULL };

    ck_assert_int_eq(create(&kinds[_i], "key", "hunter2"), 0);
    ck_assert_int_eq(m->answer(&env, NULL, &subject, &answers[0], &e), 0);
    get.kind = kinds[_i].kind;
    get.ref = (char *)"key";
    ck_assert_int_eq(control_object_get(&env, &get.base, &subject, &answers[1], &e), 0);
    for (size_t i = 0; i < ARRAY_LEN(answers); i++) {
        uint8_t packed[512];
        size_t size = protobuf_c_message_get_packed_size(answers[i]);

        ck_assert_uint_lt(size, sizeof(packed));
        (void)protobuf_c_message_pack(answers[i], packed);
        ck_assert_ptr_nonnull(memmem(packed, size, "key", 3));
        ck_assert((memmem(packed, size, "hunter2", 7) != NULL) ==
                  (get.kind == SKEP__KIND__KIND_CONFIG));
    }
}

TEST_LOOP(size_is_limited, 0, ARRAY_LEN(kinds))
{
    const struct kind *k = &kinds[_i];
    Skep__SecretCreateRequest r = SKEP__SECRET_CREATE_REQUEST__INIT;
    char *data = arena_alloc(&f.arena, k->bytes_max + 1);

    ck_assert_int_eq(create(k, "key", ""), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, k->word));
    r.spec = spec_of("annotations.name=key", data, k->bytes_max + 1);
    ck_assert_int_eq(call(k->create, &r.base), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, k->word));
    r.spec->data.len--;
    ck_assert_msg(call(k->create, &r.base) == 0, "%s", e.message);
}

static const struct update_case {
    const char *why, *set, *data;
    const char *want; /* NULL: allowed */
} updates[] = {
    { "labels", "annotations.name=key annotations.labels[0].key=a", "", NULL },
    { "labels, and the data as it is", "annotations.name=key annotations.labels[0].key=a", "old",
      NULL },
    { "data", "annotations.name=key", "new", "only updates to Labels are allowed" },
    { "longer data", "annotations.name=key", "older", "only updates to Labels are allowed" },
    { "name", "annotations.name=lock", "", "only updates to Labels are allowed" },
    { "no name", "annotations.labels[0].key=a", "", "invalid name" },
    { "how the data is understood", "annotations.name=key template_driver=golang", "old",
      "only updates to Labels are allowed" },
    { "the same, without the data", "annotations.name=key template_driver=golang", "",
      "only updates to Labels are allowed" },
};

/* Whoever has the old data in a running container would not see new data: there is none. */
TEST_LOOP(update_changes_labels_only, 0, 2 * (int)ARRAY_LEN(updates))
{
    const struct update_case *c = &updates[_i / 2];
    const struct kind *k = &kinds[_i % 2];

    ck_assert_int_eq(create(k, "key", "old"), 0);
    uint64_t version = object_meta(store_find_name(f.s, k->kind, "key"))->spec_version;
    int rc = update(k, c->set, c->data, version);
    ck_assert_msg(rc == (c->want == NULL ? 0 : -ERR_INVALID), "%s: %d %s", c->why, rc, e.message);
    ck_assert_int_eq(memcmp(stored_data(k, "key").data, "old", 3), 0);
    if (c->want != NULL)
        ck_assert_msg(strstr(e.message, c->want) != NULL, "%s: %s", c->why, e.message);
    else
        ck_assert_int_eq(update(k, c->set, "", version), -ERR_CONFLICT);
}

/* A template stays one, whether the update repeats that or not. */
TEST_LOOP(labels_of_templates_change, 0, ARRAY_LEN(kinds))
{
    const struct kind *k = &kinds[_i];
    Skep__SecretCreateRequest r = SKEP__SECRET_CREATE_REQUEST__INIT;

    r.spec = spec_of("annotations.name=key template_driver=golang", "{{env `A`}}", 11);
    ck_assert_msg(call(k->create, &r.base) == 0, "%s", e.message);
    ck_assert_int_eq(update(k, "annotations.name=key annotations.labels[0].key=a", "", 0), 0);
    ck_assert_int_eq(update(k, "annotations.name=key template_driver=golang", "{{env `A`}}", 0), 0);
    ck_assert_int_eq(update(k, "annotations.name=key", "{{env `A`}}", 0), -ERR_INVALID);
}

static void add_service(const char *name, const char *set)
{
    Skep__ServiceCreateRequest r = SKEP__SERVICE_CREATE_REQUEST__INIT;

    r.spec = spec_service(&f.arena, name, set);
    ck_assert_msg(call(SKEP__METHOD__METHOD_SERVICE_CREATE, &r.base) == 0, "%s", e.message);
}

static void set_update_state(const char *name, Skep__UpdateStatus__State state)
{
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;
    Skep__Service *s = (Skep__Service *)fixture_edit(
        &f, SKEP__KIND__KIND_SERVICE,
        object_id(store_find_name(f.s, SKEP__KIND__KIND_SERVICE, name)));

    status.state = state;
    s->update_status = &status;
    ck_assert_int_eq(fixture_update(&f, s), 0);
}

TEST_LOOP(remove_names_the_services, 0, ARRAY_LEN(kinds))
{
    const struct kind *k = &kinds[_i];
    Skep__ServiceUpdateRequest r = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    ck_assert_int_eq(create(k, "key", "x"), 0);
    add_service("web", k->reference);
    add_service("api", k->reference);
    add_service("other", "");
    ck_assert_int_eq(rm(k, "key"), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(e.message, "'key' is in use by the following services: "));
    ck_assert(strstr(e.message, "web") != NULL && strstr(e.message, "api") != NULL);
    ck_assert_ptr_null(strstr(e.message, "other"));

    /* api is gone, web is updated to do without: its tasks may still go back. */
    Skep__ServiceRemoveRequest removal = SKEP__SERVICE_REMOVE_REQUEST__INIT;
    removal.ref = (char *)"api";
    ck_assert_int_eq(call(SKEP__METHOD__METHOD_SERVICE_REMOVE, &removal.base), 0);
    r.id = (char *)"web";
    r.spec = spec_service(&f.arena, "web", "");
    ck_assert_msg(call(SKEP__METHOD__METHOD_SERVICE_UPDATE, &r.base) == 0, "%s", e.message);
    ck_assert_int_eq(rm(k, "key"), -ERR_PRECONDITION); /* before the orchestrator looks */
    set_update_state("web", SKEP__UPDATE_STATUS__STATE__PAUSED);
    ck_assert_int_eq(rm(k, "key"), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(e.message, "following service: web"));
    set_update_state("web", SKEP__UPDATE_STATUS__STATE__COMPLETED);
    ck_assert_msg(rm(k, "key") == 0, "%s", e.message);
    ck_assert_int_eq(rm(k, "key"), -ERR_NOT_FOUND);
}

TEST_LOOP(service_needs_what_it_names, 0, ARRAY_LEN(kinds))
{
    Skep__ServiceCreateRequest r = SKEP__SERVICE_CREATE_REQUEST__INIT;

    r.spec = spec_service(&f.arena, "web", kinds[_i].reference);
    ck_assert_int_eq(call(SKEP__METHOD__METHOD_SERVICE_CREATE, &r.base), -ERR_INVALID);
    ck_assert_str_eq(e.message,
                     arena_printf(&f.arena, "%s not found: key; make it with ctl %s create",
                                  kinds[_i].word, kinds[_i].word));
}
