/* Tests when a deployment suggests `shared`, and when that key allows a second writer. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/compose/second_writer.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define M " task.container.mounts[0]."
#define VOLUME "task.container.image=site:1" M "type=VOLUME" M "target=/up" M "source=up "
#define AUTO VOLUME "update.order=ORDER_AUTO "
#define SERVER AUTO "endpoint.ports[0].published_port=80 "
#define PROJECT                                                                                    \
    "annotations.labels[0].key=com.docker.compose.project annotations.labels[0].value=app "        \
    "annotations.labels[1].key=com.docker.compose.service annotations.labels[1].value=web "

static struct fake k;
static struct ctl c;

static void setup(void)
{
    k = (struct fake){ 0 };
    fake_fill(&k);
    c = (struct ctl){ .client = fake_client(&k), .author = "me" };
}

static void teardown(void)
{
    client_close(c.client);
    arena_deinit(&c.arena);
    fake_deinit(&k);
}

FIXTURE(setup, teardown);

static const struct hint_case {
    const char *name, *spec;
    bool hints, anonymous, unchanged, piped, listens;
} cases[] = {
    { "app_web", SERVER, .hints = true },
    { "app_web", SERVER, .piped = true },
    { "app_web", SERVER, .unchanged = true },
    { "app_web", SERVER "update.order=ORDER_STOP_FIRST", .hints = false },
    { "app_web", AUTO, .hints = false },
    { "app_web", AUTO, .listens = true, .hints = true },
    { "app_db", SERVER, .hints = false },
    { "app_web", SERVER "task.container.image=hub:5000/surrealdb:2", .hints = false },
    { "app_web", SERVER "task.container.image=neo4j:5", .hints = false },
    { "app_web", SERVER "task.container.image=cockroachdb/cockroach", .hints = false },
    { "app_web", SERVER M "type=BIND" M "source=/srv/up", .hints = false },
    { "app_web", SERVER, .anonymous = true },
    { "app_web", SERVER PROJECT, .anonymous = true, .hints = true },
};

TEST_LOOP(the_key_is_suggested_only_where_it_helps, 0, ARRAY_LEN(cases))
{
    const struct hint_case *h = &cases[_i];
    Skep__Service *there = fake_service(&k, FAKE_WEB), *after = NULL;
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    struct err e = { 0 };
    char *text = NULL;
    size_t size = 0;

    for (size_t i = 0; h->listens && i < k.object_count; i++) {
        if (k.objects[i]->object_case == SKEP__OBJECT__OBJECT_TASK)
            spec_set_all(&k.objects[i]->base, &k.arena, "task.status.open_ports[0]=80");
    }
    body.id = there->id;
    body.spec = spec_service(&k.arena, h->name, h->spec);
    if (h->anonymous)
        body.spec->task->container->mounts[0]->source = (char *)"";
    if (h->unchanged)
        there->spec = body.spec;
    c.err = open_memstream(&text, &size);
    c.err_terminal = h->piped ? NULL : c.err;
    ck_assert_msg(deployment_send_update(&c, there, &body, &after, &e) == 0, "%s", e.message);
    ck_assert_int_eq(fclose(c.err), 0);
    ck_assert_int_eq(strstr(text, "plain files in /up") != NULL, h->hints);
    free(text);
}

TEST_LOOP(a_second_writer_needs_the_key_on_both_mounts, 0, 4)
{
    Skep__ServiceSpec *spec = spec_service(&k.arena, "app_new", VOLUME PROJECT);
    Skep__Service former = SKEP__SERVICE__INIT;
    struct deployment d = { .plan = { .stack.ctl = &c,
                                      .services = { .count = 1, .items = &spec } } };

    former.spec = spec_service(&k.arena, "app_old", VOLUME PROJECT);
    former.spec->task->container->mounts[0]->volume_shared = _i / 2;
    spec->task->container->mounts[0]->volume_shared = _i % 2;
    ck_assert_int_eq(second_writer_find(&d, &former, true) == NULL, _i == 3);
}
