/* Checks how commands treat a protected project when nobody says yes. */
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/message.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define ANONYMOUS(name)                                                                            \
    "volume.anonymous=true volume.holder.node_id=n volume.id=" name                                \
    " volume.spec.annotations.name=" name

static struct fake k;
static struct result r;

static void add(const char *text)
{
    Skep__Object *o = MESSAGE_NEW(&k.arena, object);

    spec_set_all(&o->base, &k.arena, text);
    k.objects[k.object_count++] = o;
}

static void setup(void)
{
    k = (struct fake){ .harm = (char *)"harm" };
    add("cluster.feature_level=7 cluster.spec.annotations.name=c");
    add("project.id=p project.name=shop");
}

static void teardown(void)
{
    result_free(&r);
    fake_deinit(&k);
}

FIXTURE(setup, teardown);

TEST(a_prune_lists_all_volumes_before_its_one_question)
{
    add(ANONYMOUS("a"));
    add(ANONYMOUS("b"));
    r = fake_run(&k, (const char *[]){ "volume", "prune", "-f", "--anonymous", NULL });
    ck_assert_msg(strstr(r.err, "harm\nharm\nthis was not done") != NULL, "%s", r.err);
    ck_assert_int_eq(r.status, 1);
}

TEST(a_prune_leaves_its_networks)
{
    add("network.id=n network.meta.version=1 network.spec.annotations.name=shop_default");
    r = fake_run(&k, (const char *[]){ "network", "prune", "-f", NULL });
    ck_assert_str_eq(r.err, "");
    ck_assert_str_eq(r.out, "");
    ck_assert_int_eq(r.status, 0);
}

#define ASIDE " volume.copies[0].role=SUPERSEDED volume.copies[0].host.node_id=n"

TEST(an_ordinary_prune_lists_all_volumes_too)
{
    add(ANONYMOUS("a") ASIDE);
    add(ANONYMOUS("b") ASIDE);
    r = fake_run(&k, (const char *[]){ "volume", "prune", "-f", NULL });
    ck_assert_msg(strstr(r.err, "harm\nharm\nthis was not done") != NULL, "%s", r.err);
}

TEST(every_copy_with_a_deadline_is_listed)
{
    add(ANONYMOUS("a") ASIDE " volume.stack=shop volume.copies[0].kept_until=24h");
    add(ANONYMOUS("b") ASIDE);
    r = fake_run(&k, (const char *[]){ "volume", "ls", "--deleted", "--format",
                                       "{{.Name}} {{.Project}} {{.Removed}} {{.Until}}", NULL });
    ck_assert_str_eq(r.out, "a shop (earlier copy) 1970-01-02T00:00:00Z\n");
}

TEST(undelete_does_not_follow_another_project)
{
    k.harm = NULL;
    add(ANONYMOUS("a") ASIDE " volume.copies[0].id=c volume.copies[0].deletion.stack=other"
                             " volume.operation.copy_id=c");
    r = fake_run(&k, (const char *[]){ "volume", "undelete", "shop", NULL });
    ck_assert_msg(r.status == 0, "%s", r.err);
    ck_assert_str_eq(r.out, "If the project is down, deploy it again.\n");
}

TEST_LOOP(a_deployment_mentions_deleted_data_when_it_creates_a_service, 0, 2)
{
    int fd = memfd_create("stack", MFD_CLOEXEC);

    ck_assert_int_gt(dprintf(fd, "x-skep: {protect: true}\nservices: %s\n",
                             _i == 0 ? "{web: {image: web}}" : "{}"),
                     0);
    k.harm = NULL;
    add(ANONYMOUS("a") ASIDE " volume.copies[0].deletion.stack=shop");
    r = fake_run(&k, (const char *[]){ "stack", "deploy", "--yes", "--resolve-image=never", "-c",
                                       arena_printf(&k.arena, "/dev/fd/%d", fd), "shop", NULL });
    close(fd);
    ck_assert_msg((strstr(r.out, "ctl volume undelete shop") != NULL) == (_i == 0), "%s%s", r.out,
                  r.err);
    ck_assert(_i != 0 || strstr(r.out, "That sets aside newer data of a.\n") != NULL);
}
