/* ctl secret and ctl config: what is sent, what is printed, and with which status they end. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

static struct fake k;

static void setup(void)
{
    fake_fill(&k);
}

static void teardown(void)
{
    fake_deinit(&k);
    k = (struct fake){ 0 };
}

static void expect(struct result r, int status, const char *out, const char *err)
{
    ck_assert_msg(r.status == status, "%d: %s", r.status, r.err);
    if (out != NULL)
        ck_assert_str_eq(r.out, out);
    ck_assert_msg(strstr(r.err, err) != NULL, "%s", r.err);
    result_free(&r);
}

FIXTURE(setup, teardown);

TEST(create_sends_the_files_content)
{
    char path[] = "/tmp/skep-secret-XXXXXX";
    int fd = mkstemp(path);

    ck_assert_int_eq(write(fd, "a\0b", 3), 3);
    (void)close(fd);
    expect(RUN(&k, "secret", "create", "-l", "env=prod", "key", path), 0, FAKE_SECRET "\n", "");
    const Skep__SecretSpec *spec = ((const Skep__SecretCreateRequest *)k.sent_file_request)->spec;
    ck_assert_str_eq(spec->annotations->name, "key");
    ck_assert_str_eq(spec->annotations->labels[0]->key, "env");
    ck_assert(spec->data.len == 3 && memcmp(spec->data.data, "a\0b", 3) == 0);

    ck_assert_ptr_nonnull(freopen(path, "r", stdin));
    expect(RUN(&k, "config", "create", "conf", "-"), 0, FAKE_CONFIG "\n", "");
    ck_assert_int_eq(k.sent_file, SKEP__METHOD__METHOD_CONFIG_CREATE);
    ck_assert_uint_eq(((const Skep__ConfigCreateRequest *)k.sent_file_request)->spec->data.len, 3);
    (void)unlink(path);
    expect(RUN(&k, "secret", "create", "key", path), 1, "", path);
    expect(RUN(&k, "secret", "create", "key"), 1, "", "requires 2 arguments");
}

/* Managers know the drivers: any name is sent. */
TEST(template_drivers_are_sent_and_shown)
{
    expect(RUN(&k, "secret", "create", "--template-driver", "x", "key", __FILE__), 0, NULL, "");
    ck_assert_str_eq(
        ((const Skep__SecretCreateRequest *)k.sent_file_request)->spec->template_driver, "x");
    expect(RUN(&k, "config", "create", "--template-driver=golang", "conf", __FILE__), 0, NULL, "");
    ck_assert_str_eq(
        ((const Skep__ConfigCreateRequest *)k.sent_file_request)->spec->template_driver, "golang");

    k.config->spec->template_driver = k.secret->spec->template_driver = (char *)"golang";
    expect(RUN(&k, "config", "inspect", "--format", "{{json .Spec}}", "conf"), 0,
           "{\"Name\":\"conf\",\"Labels\":{},\"Data\":\"YT1iCg==\",\"Templating\":{\"Name\":"
           "\"golang\"}}\n",
           "");
    struct result r = RUN(&k, "secret", "inspect", "--pretty", "key");

    ck_assert_msg(strstr(r.out, "\nTemplate driver: golang\n") != NULL, "%s", r.out);
    result_free(&r);
}

TEST(ls_has_dockers_columns)
{
    expect(RUN(&k, "secret", "ls"), 0,
           "ID                           NAME      DRIVER    CREATED         UPDATED\n" FAKE_SECRET
           "   key                 5 minutes ago   5 minutes ago\n",
           "");
    expect(RUN(&k, "config", "ls"), 0,
           "ID                           NAME      CREATED         UPDATED\n" FAKE_CONFIG
           "   conf      5 minutes ago   5 minutes ago\n",
           "");
    expect(RUN(&k, "config", "ls", "-q", "--filter", "names=conf"), 0, FAKE_CONFIG "\n", "");
    expect(RUN(&k, "secret", "ls", "--filter", "driver=x"), 1, "", "invalid filter 'driver'");
}

TEST(inspect_shows_data_of_configs_only)
{
    expect(RUN(&k, "secret", "inspect", "--format", "{{json .Spec}}", "key"), 0,
           "{\"Name\":\"key\",\"Labels\":{}}\n", "");
    expect(RUN(&k, "config", "inspect", "--format", "{{json .Spec}}", "conf"), 0,
           "{\"Name\":\"conf\",\"Labels\":{},\"Data\":\"YT1iCg==\"}\n", "");
    expect(RUN(&k, "config", "inspect", "-f", "{{printf \"%s %q\" .Spec.Data .Spec.Name}}", "conf"),
           0, "a=b\n \"conf\"\n", "");
    expect(RUN(&k, "config", "inspect", "--pretty", "conf"), 0,
           "ID:              " FAKE_CONFIG "\n"
           "Name:            conf\n"
           "Created at:      2026-01-02 14:59:05 +0000 utc\n"
           "Updated at:      2026-01-02 14:59:05 +0000 utc\n"
           "Data:\na=b\n\n",
           "");
    expect(RUN(&k, "secret", "inspect", "conf"), 1, "[]\n", "no such secret: conf");
}

TEST(rm_prints_what_is_gone)
{
    expect(RUN(&k, "secret", "rm", "key"), 0, "key\n", "");
    ck_assert_int_eq(k.sent_file, SKEP__METHOD__METHOD_SECRET_REMOVE);
    expect(RUN(&k, "config", "rm", "conf"), 0, "conf\n", "");
    ck_assert_int_eq(k.sent_file, SKEP__METHOD__METHOD_CONFIG_REMOVE);
    ck_assert_str_eq(((const Skep__ConfigRemoveRequest *)k.sent_file_request)->ref, "conf");
}
