/* What a deployer of the stack shop may change: managerd/access/core/changes.h and specs.h.
 * Requests go through managerd/requests/core, as on the leader. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/grants.h"
#include "managerd/access/core/changes.h"
#include "managerd/access/core/reads.h"
#include "managerd/access/core/specs.h"
#include "managerd/model/protected.h"
#include "managerd/model/volume_use.h"
#include "managerd/plans/core/dry_run.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/mover.h"
#include "test/lib/control_methods.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "managerd/model/validation/validate.h"

#define METHOD(name) SKEP__METHOD__METHOD_##name
#define C " task.container."
#define MOUNT C "mounts[0]."
#define VOLUME MOUNT "type=VOLUME" MOUNT "target=/data" MOUNT "source="
#define BIND MOUNT "target=/data" MOUNT "source="
#define OPTION(n, key, value)                                                                      \
    MOUNT "volume_driver.options[" #n "].key=" key MOUNT "volume_driver.options[" #n               \
          "].value=" value
#define LABEL(n, key, value)                                                                       \
    " annotations.labels[" #n "].key=" key " annotations.labels[" #n "].value=" value
#define PORT " endpoint.ports[0].target_port=80 endpoint.ports[0].published_port="
#define NETWORK " task.networks[0].target="
#define SECRET C "secrets[0].secret_name="
#define HEX "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define SHOP_IMAGE "skep.internal/shop-app:latest@sha256:a" HEX
#define BLOG_IMAGE "skep.internal/blog-app:latest@sha256:b" HEX

#define ALLOWED(call) ck_assert_msg((call) == 0, "%s", e.message)
#define REFUSED(call, text)                                                                        \
    ck_assert_msg((call) == -ERR_PERMISSION && strstr(e.message, text) != NULL,                    \
                  "expected '%s', got '%s'", text, e.message)

static struct fixture f;
static struct core_env core;
static struct err e;
static Skep__Grants grants;
static const Skep__Grants *const deployer = &grants;
static const Skep__Grants *const admin = NULL;

static void *make(const ProtobufCMessageDescriptor *type, const char *text)
{
    ProtobufCMessage *m = arena_alloc(&f.arena, type->sizeof_message);

    protobuf_c_message_init(type, m);
    spec_set_all(m, &f.arena, text);
    return m;
}

static void *request_of(Skep__Method method, const char *text)
{
    return make(control_method_find(method)->request, text);
}

static int submit(const Skep__Grants *who, Skep__Method method, const ProtobufCMessage *request)
{
    const struct control_env env = { .core = &core, .arena = &f.arena };
    struct control_subject subject = { .warning_count = 0 };

    e = (struct err){ 0 };
    store_tx_clear(f.tx);
    int rc = access_check_request(f.s, who, request, &e);

    if (rc == 0)
        rc = control_method_find(method)->change(&env, request, f.tx, &subject, &e);
    if (rc == 0)
        rc = access_check_transaction(f.s, who, f.tx, &e);
    if (rc == 0)
        return fixture_apply(&f, NULL, NULL);
    store_tx_clear(f.tx);
    return rc;
}

static int call(const Skep__Grants *who, Skep__Method method, const char *text)
{
    return submit(who, method, request_of(method, text));
}

/* In the next two functions, the stack is what precedes the last underscore of the name. */
static Skep__ServiceSpec *spec_of(const char *name, const char *text)
{
    int size = (int)(strrchr(name, '_') - name);

    return spec_service(
        &f.arena, name,
        arena_printf(&f.arena, LABEL(0, STACK_LABEL, "%.*s") " %s", size, name, text));
}

static int add(const Skep__Grants *who, Skep__Method method, const char *name, const char *text)
{
    const char *end = strrchr(name, '_');

    if (end != NULL)
        text = arena_printf(&f.arena,
                            "spec.annotations.labels[0].key=" STACK_LABEL
                            " spec.annotations.labels[0].value=%.*s %s",
                            (int)(end - name), name, text);
    return call(who, method, arena_printf(&f.arena, "spec.annotations.name=%s %s", name, text));
}

static Skep__ServiceCreateRequest *creation(const char *name, const char *text)
{
    Skep__ServiceCreateRequest *request = request_of(METHOD(SERVICE_CREATE), "");

    request->spec = spec_of(name, text);
    return request;
}

static int create(const Skep__Grants *who, const char *name, const char *text)
{
    return submit(who, METHOD(SERVICE_CREATE), &creation(name, text)->base);
}

static int update(const Skep__Grants *who, const char *text)
{
    Skep__ServiceUpdateRequest *request =
        request_of(METHOD(SERVICE_UPDATE), "id=shop_web keep_registry_auth=true");

    request->spec = spec_of("shop_web", text);
    return submit(who, METHOD(SERVICE_UPDATE), &request->base);
}

static int enter(const char *name)
{
    const Skep__Service *service =
        (const Skep__Service *)store_find_name(f.s, SKEP__KIND__KIND_SERVICE, name);

    return access_check_enter(f.s, deployer, service->spec, &e);
}

static void add_volume(const char *name, const char *text)
{
    const struct id id = volume_new_id(name, &f.prng);

    text = arena_printf(&f.arena, "id=%s spec.annotations.name=%s holder.node_id=n1 %s", id.s, name,
                        text);
    ALLOWED(fixture_add(&f, make(&skep__volume__descriptor, text)));
}

static void setup(void)
{
    fixture_init(&f, 7);
    core = (struct core_env){ .store = f.s, .now_ms = 1000, .prng = &f.prng };
    skep__grants__init(&grants);
    spec_set_all(
        &grants.base, &f.arena,
        "stacks[0]=shop domains[0]=shop.example.com domains[1]=*.shop.example.org "
        "ports[0]=8000-8010 ports[1]=53/udp paths[0]=/srv/shop paths[1]=/var/run/docker.sock "
        "repositories[0]=registry.example.com/shop");
    Skep__Cluster *cluster = fixture_cluster(&f, "c1");

    spec_set_all(
        &cluster->base, &f.arena,
        "registry_logins[0].registry=registry.example.com registry_logins[1].registry=docker.io "
        "users[0].name=other users[0].deployer.stacks[0]=shop_later");
    ALLOWED(fixture_add(&f, cluster));
    store_tx_raise(f.tx, LEVEL_5);
    ALLOWED(fixture_apply(&f, NULL, NULL));
    ALLOWED(fixture_add(&f, fixture_node(&f, "n1", "m1")));
    ALLOWED(fixture_add(&f, make(&skep__network__descriptor,
                                 "id=h spec.annotations.name=host spec.driver.name=host")));
    ALLOWED(fixture_add(&f, make(&skep__network__descriptor,
                                 "id=n spec.annotations.name=none spec.driver.name=null")));
    ALLOWED(fixture_add(&f, make(&skep__image__descriptor,
                                 "id=i1 name=shop-app:latest stack=shop reference=" SHOP_IMAGE)));
    ALLOWED(fixture_add(&f, make(&skep__image__descriptor,
                                 "id=i2 name=blog-app:latest stack=blog reference=" BLOG_IMAGE)));
    ALLOWED(add(admin, METHOD(NETWORK_CREATE), "ingress", "spec.ingress=true"));
    static const char *const names[] = { "shop_one", "blog_one", "shared" };

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        ALLOWED(add(admin, METHOD(NETWORK_CREATE), names[i], ""));
        ALLOWED(add(admin, METHOD(SECRET_CREATE), names[i], "spec.data=x"));
        ALLOWED(add(admin, METHOD(CONFIG_CREATE), names[i], "spec.data=x"));
    }
    ALLOWED(create(admin, "blog_web",
                   VOLUME "shop_pending" LABEL(1, "io.skep.container-name", "blog") C
                   "image=registry.example.com/blog@sha256:c" HEX));
    ALLOWED(create(admin, "shop_x_web", ""));
    ALLOWED(create(admin, "shop_host", NETWORK "host"));
    add_volume("pgdata", "stack=shop");
    add_volume("shop_taken7", "stack=blog");
    add_volume("shop_unclaimed", "");
    add_volume("shop_remote", "stack=shop remote=true");
}

static void teardown(void)
{
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static const struct {
    const char *spec;
    const char *error;
} escapes[] = {
    /* Host paths. */
    { BIND "/etc", "the path /etc is not granted; an admin can" },
    { BIND "/srv/shop2", "not granted" },
    { BIND "/srv/shop/link", "below a granted path" },
    { BIND "/srv/{{.Task.Slot}}/../shop", "template" },
    { BIND "/etc/localtime", "not granted" },
    { BIND "/srv/shop" MOUNT "propagation=RSHARED", "task.container.mounts[0].propagation:" },
    { BIND "/var/run//docker.sock", "socket" },
    { VOLUME "shop_v" OPTION(0, "device", "/etc") OPTION(1, "o", "bind"), "not granted" },
    { VOLUME "" OPTION(0, "o", "lowerdir=/etc"), "volume options" },
    { VOLUME "shop_v" MOUNT "volume_driver.name=sshfs", "driver" },
    /* Privileges. */
    { C "privileged=true", "task.container.privileged: a deployer may not" },
    { C "cap_add[0]=sys_admin", "CAP_SYS_ADMIN" },
    { C "cap_add[0]=ALL", "cap_add" },
    { C "seccomp=SECCOMP_UNCONFINED", "seccomp" },
    { C "apparmor=APPARMOR_DISABLED", "apparmor" },
    { C "selinux_disable=true", "selinux_disable" },
    { C "devices[0]=/dev/sda", "devices" },
    { C "pid_mode=host", "pid_mode" },
    { C "cgroup_parent=system.slice", "cgroup_parent" },
    { C "oom_score_adj=-1000", "oom_score_adj" },
    { C "ulimits[0]=rtprio=99:99", "rtprio" },
    { C "sysctls[0].key=kernel.shmmax" C "sysctls[0].value=1", "sysctls" },
    { "task.log_driver.name=syslog", "log_driver" },
    { NETWORK "host", "overlay" },
    { "task.network_of=shop_host", "network_of" },
    /* Objects of others. */
    { SECRET "blog_one", "secret blog_one" },
    { SECRET "shared", "secret shared" },
    { C "configs[0].config_name=blog_one", "config blog_one" },
    { NETWORK "blog_one", "network blog_one" },
    { "task.network_of=blog_web", "service blog_web" },
    { "depends_on[0].service=blog_web", "depends_on" },
    { "depends_on[0].service=wiki_db", "must begin with shop_" },
    { VOLUME "shop_taken7", "does not belong" },
    { VOLUME "shop_taken{{.Task.Slot}}", "does not belong" },
    { VOLUME "shop_{{print`taken7`}}", "templates" },
    { VOLUME "shop_unclaimed", "does not belong" },
    { VOLUME "shop_folder.data.01234567" MOUNT "volume_subpath=sub/", "inside another" },
    { VOLUME "shop_file.db.01234567", "stored file" },
    { VOLUME "shop_file.db.0123456{{.Task.Slot}}", "stored file" },
    { VOLUME "shop_remote", "has options" },
    { VOLUME "shop_pending", "mounted outside" },
    { VOLUME "a" HEX, "must begin with shop_" },
    /* Names and labels. */
    { VOLUME "wiki_data", "must begin with shop_" },
    { VOLUME "shop_later_data", "reserved" },
    { "annotations.name=shop_X_db", "reserved" },
    { "annotations.name=shopping_db", "must begin with shop_" },
    { LABEL(0, STACK_LABEL, "blog"), "the stack blog is not granted" },
    { LABEL(0, "team", "shop"), "add --label" },
    { LABEL(1, PROJECT_LABEL, "blog"), "must be shop" },
    { LABEL(1, "io.skep.https", "blog.example.com:80"), "differs" },
    { LABEL(1, "io.skep.https-certificate", "blog_one"), "differs" },
    { LABEL(1, "io.skep.container-name", "blog"), "container_name" },
    { C "labels[0].key=io.skep.attached", "io.skep.attached" },
    { VOLUME "shop_v" MOUNT "volume_labels[0].key=" STACK_LABEL, "must be shop" },
    /* Images and logins. */
    { C "image=" BLOG_IMAGE, "does not belong" },
    { C "image=blog-app", "does not belong" },
    { C "image=skep.internal/shop-app:latest@sha256:b" HEX, "does not belong" },
    { C "image=skep.internal/blog-app:b" HEX, "does not belong" },
    { C "image=nginx@sha256:c" HEX, "does not belong" },
    { C "image=0123456789ab", "does not belong" },
    { C "image=registry.example.com/shopping:1", "login" },
    { C "image=team/private", "docker.io/team/private" },
    /* Domains, ports and placement. */
    { "https.routes[0]=blog.example.com:80", "the domain blog.example.com" },
    { "https.routes[0]=myshop.example.org:80", "domain" },
    { "https.redirects[0]=example.com=shop.example.com", "domain" },
    { PORT "8011", "8011/tcp" },
    { PORT "53", "53/tcp" },
    { PORT "0", "without a number" },
    { "task.placement.affinities[0]=service!=blog_web", "affinities" },
    { "task.placement.affinities[0]=image!=nginx", "affinities" },
    { "task.resources.reservations.generic[0].kind=gpu "
      "task.resources.reservations.generic[0].value=1",
      "generic" },
};

TEST_LOOP(only_an_admin_may_leave_the_stack, 0, ARRAY_LEN(escapes))
{
    REFUSED(create(deployer, "shop_web", escapes[_i].spec), escapes[_i].error);
    ALLOWED(create(admin, "shop_web", escapes[_i].spec));
}

static const char *const ordinary[] = {
    SECRET "shop_one" NETWORK "shop_one" C "configs[0].config_name=shop_one" C "image=" SHOP_IMAGE,
    BIND "/srv/shop/",
    BIND "/etc/localtime" MOUNT "read_only=true",
    VOLUME "",
    VOLUME "shop_data",
    VOLUME "pgdata",
    VOLUME "{{.Service.Name}}-{{.Task.Slot}}",
    VOLUME "shop_v" OPTION(0, "device", "/srv/shop") OPTION(1, "o", "bind")
        OPTION(2, "type", "none"),
    C "cap_drop[0]=ALL" C "cap_add[0]=chown task.log_driver.name=json-file",
    C "image=registry.example.com/shop/api:2" NETWORK "none",
    PORT "8010 depends_on[0].service=shop_db",
    PORT "53 endpoint.ports[0].protocol=PROTOCOL_UDP",
    "https.routes[0]=a.shop.example.org:80" LABEL(1, "io.skep.https", "a.shop.example.org:80"),
    "https.routes[0]=a.shop.example.org:80 https.sticky=true https.strip_prefix=true "
    "https.task_tls=true https.headers[0]=a:b" LABEL(1, "io.skep.https-header", "a:b"),
    "https.routes[0]=a.shop.example.org:80 https.compress=true https.http2=HTTP2_NEVER" LABEL(
        1, "io.skep.https-compress", "true") LABEL(2, "io.skep.https-http2", "false"),
    "https.routes[0]=a.shop.example.org:80 https.hide_password=true" LABEL(
        1, "io.skep.https-hide-password", "true"),
    "https.routes[0]=a.shop.example.org:80 https.wait=WAIT_NEVER" LABEL(1, "io.skep.https-wait",
                                                                        "false"),
};

TEST_LOOP(an_ordinary_service_passes, 0, ARRAY_LEN(ordinary))
{
    ALLOWED(create(deployer, "shop_web", ordinary[_i]));
    ALLOWED(enter("shop_web"));
    ALLOWED(update(deployer, ""));
    ALLOWED(call(deployer, METHOD(SERVICE_UPDATE), "id=shop_web rollback=true"));
    ALLOWED(call(deployer, METHOD(SERVICE_REMOVE), "ref=shop_web"));
}

TEST(an_image_that_another_project_has_built_again_stays_usable)
{
    Skep__Image *image = fixture_edit(&f, SKEP__KIND__KIND_IMAGE, "i1");

    spec_set_all(&image->base, &f.arena, "stack=blog projects[0]=blog projects[1]=shop");
    ALLOWED(fixture_update(&f, image));
    ALLOWED(create(deployer, "shop_web", C "image=" SHOP_IMAGE));
    ck_assert(access_sees(&(struct access){ .role = ACCESS_DEPLOYER, .grants = deployer }, f.s,
                          &image->base));
}

TEST(only_the_own_names_are_renewed)
{
    Skep__Certificate *record =
        make(&skep__certificate__descriptor, "id=c name=a.shop.example.org");

    ck_assert_int_eq(fixture_add(&f, record), 0);
    REFUSED(call(deployer, METHOD(ROUTE_RENEW), "name=a.shop.example.org"), "ask an admin");
    ALLOWED(create(admin, "blog_site", "https.routes[0]=b.shop.example.org:80"));
    REFUSED(call(deployer, METHOD(ROUTE_RENEW), "name=b.shop.example.org"), "ask an admin");
    ALLOWED(create(deployer, "shop_web", "https.routes[0]=a.shop.example.org:80"));
    ALLOWED(call(deployer, METHOD(ROUTE_RENEW), "name=a.shop.example.org"));
}

TEST(only_the_own_names_are_paused)
{
    ALLOWED(create(admin, "blog_site", "https.routes[0]=b.shop.example.org:80"));
    ALLOWED(create(deployer, "shop_web", "https.routes[0]=a.shop.example.org:80"));
    REFUSED(call(deployer, METHOD(ROUTE_PAUSE),
                 "names[0]=a.shop.example.org names[1]=b.shop.example.org"),
            "ask an admin");
    ALLOWED(call(deployer, METHOD(ROUTE_PAUSE), "names[0]=a.shop.example.org"));
    ALLOWED(call(admin, METHOD(ROUTE_PAUSE), "names[0]=b.shop.example.org"));
    ALLOWED(call(admin, METHOD(SERVICE_REMOVE), "ref=blog_site"));
    ALLOWED(call(admin, METHOD(SERVICE_REMOVE), "ref=shop_web"));
    REFUSED(call(deployer, METHOD(ROUTE_PAUSE), "names[0]=b.shop.example.org resume=true"),
            "ask an admin");
    ALLOWED(call(deployer, METHOD(ROUTE_PAUSE), "names[0]=a.shop.example.org resume=true"));
}

TEST(only_the_own_configs_are_pages)
{
#define ROUTED "https.routes[0]=a.shop.example.org:80 "
    ALLOWED(add(admin, METHOD(CONFIG_CREATE), "blog_page", "spec.data=x"));
    ALLOWED(add(deployer, METHOD(CONFIG_CREATE), "shop_page", "spec.data=x"));
    REFUSED(create(deployer, "shop_web", ROUTED "https.error_page=blog_page"), "does not belong");
    REFUSED(create(deployer, "shop_web", ROUTED "https.maintenance_page=blog_page"),
            "does not belong");
    REFUSED(create(deployer, "shop_web", ROUTED LABEL(1, "io.skep.https-error-page", "blog_page")),
            "differs");
    ALLOWED(create(deployer, "shop_web", ROUTED "https.error_page=shop_page"));
    ALLOWED(create(admin, "blog_site", "https.routes[0]=b.test:80 https.error_page=shop_page"));
    REFUSED(call(deployer, METHOD(FILE_VERSION_PUT), "kind=KIND_CONFIG ref=shop_page data=y"),
            "also used outside");
}

TEST(an_unknown_field_is_refused)
{
    ProtobufCMessageUnknownField field = { .tag = 999 };
    Skep__ServiceSpec *spec = spec_of("shop_web", "");

    spec->task->container->base.unknown_fields = &field;
    spec->task->container->base.n_unknown_fields = 1;
    REFUSED(access_check_spec(f.s, deployer, spec, NULL, &e), "task.container.(unknown field 999)");
}

TEST(an_id_does_not_hide_the_owner)
{
    const char *network = object_id(store_find_name(f.s, SKEP__KIND__KIND_NETWORK, "blog_one"));
    const char *secret = object_id(store_find_name(f.s, SKEP__KIND__KIND_SECRET, "blog_one"));

    REFUSED(create(deployer, "shop_web", arena_printf(&f.arena, NETWORK "%s", network)),
            "does not belong");
    ck_assert_int_eq(
        create(deployer, "shop_web",
               arena_printf(&f.arena, SECRET "shop_one" C "secrets[0].secret_id=%s", secret)),
        -ERR_INVALID);
}

TEST(the_ingress_network_cannot_be_joined_or_removed)
{
    ck_assert_int_eq(create(deployer, "shop_web", NETWORK "ingress"), -ERR_INVALID);
    ck_assert_int_eq(call(deployer, METHOD(NETWORK_REMOVE), "ref=ingress"), -ERR_NOT_FOUND);
    ALLOWED(call(admin, METHOD(NETWORK_REMOVE), "ref=ingress"));
    REFUSED(add(deployer, METHOD(NETWORK_CREATE), "shop_in", "spec.ingress=true"), "ingress");
}

TEST(new_objects_stay_in_the_stack)
{
    ALLOWED(add(deployer, METHOD(NETWORK_CREATE), "shop_a", "spec.attachable=true"));
    REFUSED(add(deployer, METHOD(NETWORK_CREATE), "shop_b", "spec.driver.name=bridge"), "overlay");
    REFUSED(add(deployer, METHOD(NETWORK_CREATE), "shop_b", "spec.ipam[0].subnet=172.16.0.0/15"),
            "subnet");
    REFUSED(add(deployer, METHOD(SECRET_CREATE), "blog_a", "spec.data=x"), "not granted");
    ALLOWED(add(deployer, METHOD(CONFIG_CREATE), "shop_a",
                "spec.data=x spec.annotations.name=shop.pulled"));
}

TEST(objects_of_others_are_not_found)
{
    ck_assert_int_eq(call(deployer, METHOD(SERVICE_REMOVE), "ref=shop_x_web"), -ERR_NOT_FOUND);
    ck_assert_str_eq(e.message, "service shop_x_web not found");
    ck_assert_int_eq(call(deployer, METHOD(SECRET_REMOVE), "ref=blog_one@1"), -ERR_NOT_FOUND);
    ck_assert_int_eq(
        call(deployer, METHOD(FILE_VERSION_PUT), "kind=KIND_SECRET ref=blog_one data=x"),
        -ERR_NOT_FOUND);
    ck_assert_int_eq(call(deployer, METHOD(VOLUME_REMOVE), "ref=shop_taken7 check_only=true"),
                     -ERR_NOT_FOUND);
    ck_assert_int_eq(call(deployer, METHOD(STACK_ROLLBACK), "stack=blog number=1"), -ERR_NOT_FOUND);
    ck_assert_int_lt(call(deployer, METHOD(SERVICE_REMOVE), ""), 0);
    REFUSED(call(deployer, METHOD(NODE_REMOVE), "ref=m1"), "ask an admin");
    ALLOWED(call(deployer, METHOD(VOLUME_REMOVE), "ref=pgdata"));
}

#define GIVEN SECRET "shared" NETWORK "shared" VOLUME "shop_unclaimed" C "image=team/private"

TEST(what_an_admin_has_deployed_may_stay)
{
    ALLOWED(create(admin, "shop_web", GIVEN PORT "9000 https.routes[0]=example.net:80"));
    ALLOWED(update(deployer, GIVEN PORT "9000 https.routes[0]=example.net:80" C "env[0]=A=1"));
    REFUSED(update(deployer, GIVEN " task.networks[0].aliases[0]=blog"), "network shared");
    REFUSED(update(deployer, LABEL(0, STACK_LABEL, "blog")), "only an admin may change");
    REFUSED(create(deployer, "shop_run", GIVEN), "shared");
    ALLOWED(create(deployer, "shop_run",
                   GIVEN LABEL(1, COMPOSE_LABEL_ONE_OFF, "True")
                       LABEL(2, PROJECT_LABEL_SERVICE, "web")));
}

TEST(a_run_finds_a_service_whose_name_has_a_dot)
{
    ALLOWED(create(admin, "shop_web-test", GIVEN));
    ALLOWED(create(deployer, "shop_run",
                   GIVEN LABEL(1, COMPOSE_LABEL_ONE_OFF, "True")
                       LABEL(2, PROJECT_LABEL_SERVICE, "web.test")));
}

TEST(a_hostname_takes_no_name_in_a_shared_network)
{
    ALLOWED(create(admin, "shop_web", NETWORK "shared" C "hostname=web"));
    REFUSED(update(deployer, NETWORK "shared" C "hostname=blog_web"), "hostname");
    ALLOWED(update(deployer, NETWORK "shared" C "hostname=web" C "env[0]=A=1"));
    ALLOWED(update(admin,
                   NETWORK "shared" C "hostname={{.Service.Labels.host}}" LABEL(1, "host", "web")));
    ALLOWED(enter("shop_web"));
    REFUSED(update(deployer, NETWORK
                   "shared" C "hostname={{.Service.Labels.host}}" LABEL(1, "host", "blog_web")),
            "hostname");
    ALLOWED(update(deployer, NETWORK "shop_one" C "hostname=blog_web"));
}

TEST(a_stack_without_services_keeps_its_names)
{
    add_volume("shop_test_data", "stack=shop_test");
    REFUSED(add(deployer, METHOD(SECRET_CREATE), "shop_a",
                "spec.data=x spec.annotations.name=shop_test_password"),
            "reserved");
}

/* A plan has no other check than this one. */
TEST(the_check_of_a_request_covers_images)
{
    REFUSED(call(deployer, METHOD(IMAGE_PRUNE), ""), "ask an admin");
    REFUSED(call(deployer, METHOD(IMAGE_PUT),
                 "image.name=blog-app:latest image.stack=shop image.reference=" BLOG_IMAGE),
            "not one of stack shop");
}

TEST(the_login_of_a_service_stays_with_its_repository)
{
    ALLOWED(create(admin, "shop_web", C "image=example.net/a:1" C "registry_auth=e30="));
    ALLOWED(update(deployer, C "image=example.net/a:2"));
    REFUSED(update(deployer, C "image=example.net/b:1"), "login");
}

TEST(a_privileged_spec_is_not_entered_changed_or_restored)
{
    ALLOWED(create(admin, "shop_web", C "privileged=true"));
    REFUSED(enter("shop_web"), "privileged");
    REFUSED(update(deployer, ""), "privileged");
    ALLOWED(update(deployer, C "privileged=true"));
    ALLOWED(update(admin, ""));
    ALLOWED(enter("shop_web"));
    REFUSED(call(deployer, METHOD(SERVICE_UPDATE), "id=shop_web rollback=true"), "privileged");
    REFUSED(call(deployer, METHOD(SERVICE_UPDATE), "id=shop_web rollback=true to_revision=1"),
            "privileged");
    REFUSED(call(deployer, METHOD(STACK_ROLLBACK), "stack=shop number=2"), "privileged");
}

TEST(a_new_version_reaches_only_services_that_may_be_entered)
{
    static const char put[] = "kind=KIND_SECRET ref=shop_one data=z stack=shop";

    ALLOWED(create(deployer, "shop_web", SECRET "shop_one"));
    ALLOWED(call(deployer, METHOD(FILE_VERSION_PUT), "kind=KIND_SECRET ref=shop_one data=y"));
    ALLOWED(create(admin, "shop_root", SECRET "shop_one" C "privileged=true"));
    REFUSED(call(deployer, METHOD(FILE_VERSION_PUT), put), "privileged");
    ALLOWED(call(deployer, METHOD(SERVICE_REMOVE), "ref=shop_root"));
    ALLOWED(create(admin, "blog_api", SECRET "shop_one"));
    REFUSED(call(deployer, METHOD(FILE_VERSION_PUT), put), "outside this stack");
}

TEST(an_anonymous_volume_is_not_taken_over)
{
    Skep__ServiceCreateRequest *request = creation(
        "shop_web", LABEL(1, PROJECT_LABEL, "shop") LABEL(2, PROJECT_LABEL_SERVICE, "web"));

    spec_set_all(
        &request->base, &f.arena,
        "volumes[0].slot=1 volumes[0].node_id=n1 volumes[0].target=/d volumes[0].name=a" HEX);
    REFUSED(submit(deployer, METHOD(SERVICE_CREATE), &request->base), "volumes");
    ALLOWED(submit(admin, METHOD(SERVICE_CREATE), &request->base));
}

TEST(a_volume_stays_with_its_stack_when_the_services_are_gone)
{
    struct mover *mover = mover_new();

    ALLOWED(create(admin, "shop_web", VOLUME "old"));
    add_volume("old", "claims[0].service=shop_web claims[0].slot=1");
    mover_ops.start(mover, &core);
    (void)mover_ops.run(mover, &core, f.tx);
    mover_free(mover);
    ALLOWED(fixture_apply(&f, NULL, NULL));
    ALLOWED(call(deployer, METHOD(SERVICE_REMOVE), "ref=shop_web"));
    ALLOWED(create(deployer, "shop_web", VOLUME "old"));
}

static bool never_stop(void *ctx, bool playing)
{
    (void)ctx;
    (void)playing;
    return false;
}

/* The new service of the shop lets a service of another stack start. */
TEST(a_plan_is_checked_and_shows_only_the_stack)
{
    ALLOWED(create(admin, "blog_api", "depends_on[0].service=shop_web"));
    const struct dry_run_change changes[] = {
        { control_method_find(METHOD(SERVICE_CREATE)), &creation("shop_web", "")->base, "" },
        { control_method_find(METHOD(SERVICE_CREATE)), &creation("shop_etc", BIND "/etc")->base,
          "" },
        { control_method_find(METHOD(SERVICE_REMOVE)),
          request_of(METHOD(SERVICE_REMOVE), "ref=blog_web"), "" },
    };
    struct store_snapshot *snapshot = store_snapshot_take(f.s);
    struct dry_run run = { .sandbox = { snapshot, f.wall_ns, 1, never_stop, NULL, NULL },
                           .changes = changes,
                           .change_count = ARRAY_LEN(changes),
                           .grants = deployer };
    char *node = fixture_str(&f, "n1");
    Skep__PlanResponse plan;

    ALLOWED(dry_run(&run, &f.arena, &plan, &e));
    ck_assert_uint_eq(plan.results[0]->code, 0);
    ck_assert_uint_eq(plan.results[1]->code, ERR_PERMISSION);
    ck_assert_uint_eq(plan.results[2]->code, ERR_NOT_FOUND);
    ck_assert_uint_gt(plan.n_services, 0);
    for (size_t i = 0; i < plan.n_services; i++)
        ck_assert_ptr_null(strstr(plan.services[i]->name, "blog"));
    run.lost_nodes = &node;
    run.lost_count = 1;
    REFUSED(dry_run(&run, &f.arena, &plan, &e), "loss of nodes");
    store_snapshot_free(snapshot);
}

TEST(a_plan_lists_all_missing_grants)
{
    const struct dry_run_change changes[] = {
        { control_method_find(METHOD(SERVICE_CREATE)),
          &creation("shop_a",
                    C "privileged=true" BIND "/etc/it's" PORT "9000"
                      " https.routes[0]=a.example.net:80 https.routes[1]=b.example.net:80")
               ->base,
          "" },
        { control_method_find(METHOD(SERVICE_CREATE)),
          &creation("shop_b",
                    C "image=team/private" PORT "9001 endpoint.ports[0].protocol=PROTOCOL_UDP")
               ->base,
          "" },
        { control_method_find(METHOD(SERVICE_CREATE)),
          &creation("new_c", NETWORK "absent" PORT "9002")->base, "" },
    };
    struct store_snapshot *snapshot = store_snapshot_take(f.s);
    const struct dry_run run = { .sandbox = { snapshot, f.wall_ns, 1, never_stop, NULL, NULL },
                                 .changes = changes,
                                 .change_count = ARRAY_LEN(changes),
                                 .grants = deployer };
    Skep__PlanResponse plan;

    ALLOWED(dry_run(&run, &f.arena, &plan, &e));
    ck_assert_str_eq(
        grants_as_options(&f.arena, plan.missing_grants),
        " --stack new --domain a.example.net --domain b.example.net --port 9000 --port "
        "9001/udp --port 9002 --path '/etc/it'\\''s' --image-repository docker.io/team/private");
    store_snapshot_free(snapshot);
}

#define SHARES LABEL(1, "io.skep.shared-objects", "true")
#define MEDIA VOLUME "media" MOUNT "read_only=true"

static const char *const of_blog[] = { NETWORK "blog_one", SECRET "blog_one",
                                       C "configs[0].config_name=blog_one", MEDIA };

TEST_LOOP(an_object_of_another_stack_stays_only_while_an_admin_shares_it, 0, ARRAY_LEN(of_blog))
{
    const char *shared = arena_printf(&f.arena, SHARES "%s", of_blog[_i]);
    const char *changed = arena_printf(&f.arena, "%s" C "env[0]=A=1", shared);

    add_volume("media", "stack=blog");
    ALLOWED(create(admin, "blog_api", VOLUME "media"));
    ALLOWED(create(admin, "shop_web", of_blog[_i]));
    REFUSED(enter("shop_web"), "io.skep.shared-objects=true");
    REFUSED(update(deployer, changed), "only an admin may change");
    ALLOWED(update(deployer, of_blog[_i]));

    ALLOWED(update(admin, shared));
    ALLOWED(update(deployer, changed));
    REFUSED(update(deployer, of_blog[_i]), "does not belong");
    REFUSED(create(deployer, "shop_b", of_blog[_i]), "does not belong");
    REFUSED(create(deployer, "shop_b", SHARES), "io.skep.shared-objects");
    REFUSED(create(deployer, "shop_web-run-1",
                   arena_printf(&f.arena,
                                "%s" LABEL(2, PROJECT_LABEL_SERVICE, "web")
                                    LABEL(3, COMPOSE_LABEL_ONE_OFF, "True"),
                                shared)),
            "does not belong");

    ALLOWED(update(admin, SHARES));
    REFUSED(call(deployer, METHOD(SERVICE_UPDATE), "id=shop_web rollback=true"), "does not belong");
}

TEST(a_shared_object_stays_only_as_it_was_attached)
{
#define SHARED SHARES NETWORK "blog_one" SECRET "blog_one" MEDIA
    add_volume("media", "stack=blog");
    ALLOWED(create(admin, "shop_web", SHARED));
    ALLOWED(update(deployer, SHARED C "env[0]=A=1"));
    REFUSED(update(deployer, SHARES VOLUME "media"), "volume media");
    REFUSED(update(deployer, SHARED " task.networks[0].aliases[0]=blog"), "network blog_one");
    REFUSED(update(deployer, SHARED C "secrets[0].file.name=other"), "secret blog_one");
}

TEST(a_pasted_grant_is_text_in_every_shell)
{
    Skep__Grants g = SKEP__GRANTS__INIT;

    grants_add(&f.arena, &g, GRANT_PATH, "/$(a) `b`;\n\\'c");
    ck_assert_str_eq(grants_as_options(&f.arena, &g), " --path '/$(a) `b`;?'\\\\''\\''c'");
}

TEST(an_attached_config_shows_only_its_name)
{
    const struct access who = { ACCESS_DEPLOYER, "ci", deployer };
    const ProtobufCMessage *config =
        access_find_hidden(&who, f.s, SKEP__KIND__KIND_CONFIG, "blog_one");

    ck_assert_ptr_null(access_outline(&who, f.s, &f.arena, config));
    ALLOWED(create(admin, "shop_web", C "configs[0].config_name=blog_one"));
    const Skep__Config *shown = (const Skep__Config *)access_outline(&who, f.s, &f.arena, config);

    ck_assert_str_eq(shown->spec->annotations->name, "blog_one");
    ck_assert_uint_eq(shown->spec->data.len + shown->spec->annotations->n_labels, 0);
}

TEST(a_deployer_has_only_the_mirror_of_its_stack)
{
    Skep__ServiceSpec *spec = NULL;
    const struct access who = { .role = ACCESS_DEPLOYER, .name = "", .grants = deployer };

    ALLOWED(control_validate_service(
        spec_service(&f.arena, "shop_db",
                     LABEL(0, STACK_LABEL, "shop") VOLUME
                     "shop_v" MOUNT
                     "volume_unmirrored=true mirror.size_bytes=1000000000 mirror.name=shop"),
        &f.arena, &spec, &e));
    ALLOWED(access_check_spec(f.s, deployer, spec, NULL, &e));
    spec->mirror->name = (char *)"blog";
    REFUSED(access_check_spec(f.s, deployer, spec, NULL, &e), "mirror.name");
    ck_assert(access_sees(&who, f.s, make(&skep__mirror__descriptor, "stack=shop")));
    ck_assert(!access_sees(&who, f.s, make(&skep__mirror__descriptor, "stack=blog")));
}

#define TIE(path)                                                                                  \
    "spec.data=[{\"Path\":\"" path                                                                 \
    "\",\"NodeID\":\"n1\",\"Hostname\":\"m1\",\"Directory\":\"/opt\"}]"
#define RECORD                                                                                     \
    "spec.annotations.labels[0].key=" STACK_LABEL " spec.annotations.labels[0].value=shop "

TEST_LOOP(the_record_of_folders_takes_only_granted_or_deployed_paths, 0, 2)
{
    REFUSED(add(deployer, METHOD(CONFIG_CREATE), "shop.mounts", RECORD TIE("/opt/data")),
            "/opt/data is not granted");
    ALLOWED(create(admin, "shop_tied",
                   BIND "/opt/data" LABEL(1, BINDS_LABEL_NODE, "n1")
                       LABEL(2, BINDS_LABEL_HOSTNAME, "m1") LABEL(3, BINDS_LABEL_DIR, "/opt")));
    ALLOWED(add(deployer, METHOD(CONFIG_CREATE), "shop.mounts",
                _i == 0 ? RECORD TIE("/opt/data") : RECORD TIE("/srv/shop")));
}

static bool sees_protection(const char *text)
{
    const struct access who = { .role = ACCESS_DEPLOYER, .name = "ci", .grants = deployer };
    const struct control_env env = { .core = &core, .who = &who, .arena = &f.arena };
    const Skep__ProjectGetRequest *request = request_of(METHOD(PROJECT_GET), text);
    ProtobufCMessage *answer = NULL;

    ALLOWED(control_project_get(&env, &request->base, NULL, &answer, &e));
    bool sees = ((Skep__ProjectGetResponse *)answer)->project != NULL;

    ck_assert(sees == access_sees(&who, f.s, &protected_project(f.s, request->name)->base));
    return sees;
}

TEST(a_deployer_protects_and_sees_only_its_own_stacks)
{
    if (level_of_cluster(f.s) < LEVEL_7) {
        store_tx_raise(f.tx, LEVEL_7);
        ALLOWED(fixture_apply(&f, NULL, NULL));
    }
    ALLOWED(call(admin, METHOD(PROJECT_PROTECT), "name=blog protect=true"));
    ALLOWED(call(deployer, METHOD(PROJECT_PROTECT), "name=shop protect=true"));
    ck_assert(sees_protection("name=shop") && !sees_protection("name=blog"));
    REFUSED(call(deployer, METHOD(PROJECT_PROTECT), "name=blog"), "ask an admin");
    ALLOWED(call(deployer, METHOD(PROJECT_PROTECT), "name=shop"));
}
