/* Which host is which node, where hosts are looked for, and what a removal does about the managers.
 * ctl/cmd/cluster/roster.c, removal.c */
#include <string.h>

#include "common/model/compose_rules.h"
#include "ctl/cmd/cluster/removal.h"
#include "test/lib/unit.h"

enum { NODES_MAX = 8 };

#define LOSS_OF(id) ((struct data_loss){ (char *[]){ (char *)(id) }, 1, NULL })

static struct arena arena;
static struct roster r;
static struct roster_node nodes[NODES_MAX];

static void setup(void)
{
    r = (struct roster){ .arena = &arena, .nodes = nodes };
}

static void teardown(void)
{
    arena_deinit(&arena);
}

FIXTURE(setup, teardown);

static const char *id_of(int number)
{
    return arena_printf(&arena, "%d000000000000000000000000", number);
}

/* Adds the nodes h1, h2, ... at 10.0.0.1, 10.0.0.2, ... Each letter stands for one: m is a manager
 * and w a worker, and capitals are down. */
static void add_nodes(const char *letters)
{
    for (int i = 0; letters[i] != '\0'; i++) {
        bool down = letters[i] < 'a';

        nodes[i] = (struct roster_node){ .id = id_from_str(id_of(i + 1)),
                                         .manager = strchr("mM", letters[i]) != NULL,
                                         .ready = !down,
                                         .down = down,
                                         .unreachable = letters[i] == 'M',
                                         .active = true,
                                         .created_at = i };
        (void)snprintf(nodes[i].name, sizeof(nodes[i].name), "h%d", i + 1);
        (void)snprintf(nodes[i].address, sizeof(nodes[i].address), "10.0.0.%d", i + 1);
    }
    r.node_count = strlen(letters);
}

/* Returns the output of a visit to the host at 10.0.0.NUMBER, whose last line ends with `state`. */
static const char *answer(int number, const char *state)
{
    return arena_printf(&arena,
                        "Welcome\nskep-login h%d bob 2222\nskep-addresses 10.0.0.%d \n"
                        "skep-managers 10.0.0.7:2377\nskep-node %s\n",
                        number, number, state);
}

static const char *member(int number)
{
    return answer(number, arena_printf(&arena, "active true %s", id_of(number)));
}

static struct roster_host *cached(const char *text, const char *output)
{
    struct roster_host *h = NULL;

    ck_assert_int_eq(roster_add(&r, text, &h, NULL), 0);
    h->cached = true;
    roster_note_answer(&arena, h, output);
    return h;
}

/* Returns the addresses that are tried if every login fails. */
static const char *guesses(void)
{
    struct strings tried = { 0 };

    for (struct roster_host *h; (h = roster_next_visit(&r)) != NULL;) {
        roster_note_answer(&arena, h, "");
        strings_add(&arena, &tried,
                    h->jump != NULL ? arena_printf(&arena, "%s<%s", h->url, h->jump) : h->url);
    }
    return strings_join(&arena, &tried, " ");
}

TEST(a_host_is_the_node_that_it_says_it_is)
{
    add_nodes("mmw");
    struct roster_host *moved = cached("a", member(2));

    moved->last_id = id_of(1);
    cached("10.0.0.3", answer(3, "inactive false"));
    ck_assert_ptr_null(roster_host_of(&r, &nodes[0]));
    ck_assert_ptr_eq(roster_host_of(&r, &nodes[1]), moved);
    ck_assert_ptr_null(roster_host_of(&r, &nodes[2]));
}

TEST(a_clone_does_not_replace_its_original)
{
    add_nodes("m");
    cached("clone", answer(5, arena_printf(&arena, "active true %s", id_of(1))));
    struct roster_host *original = cached("original", member(1));

    ck_assert_ptr_eq(roster_host_of(&r, &nodes[0]), original);
}

TEST(a_known_worker_cannot_pose_as_another_node)
{
    add_nodes("mw");
    cached("liar", member(1))->last_id = id_of(2);
    struct roster_host *real = cached("real", member(1));

    ck_assert_ptr_eq(roster_host_of(&r, &nodes[0]), real);
}

TEST(a_silent_host_is_taken_for_the_live_node_at_its_address)
{
    add_nodes("Ww");
    memcpy(nodes[0].address, nodes[1].address, sizeof(nodes[0].address));
    struct roster_host *h = cached("a", answer(2, ""));

    ck_assert_ptr_null(roster_host_of(&r, &nodes[0]));
    ck_assert_ptr_eq(roster_host_of(&r, &nodes[1]), h);
}

TEST(a_missing_node_is_looked_for_at_its_address)
{
    add_nodes("mw");
    r.guide = cached("10.0.0.1", member(1));
    ck_assert_str_eq(guesses(), "ssh://bob@10.0.0.2:2222 ssh://bob@10.0.0.2:2222<10.0.0.1");
}

TEST(another_account_and_the_jump_host_come_before_a_private_address)
{
    add_nodes("mw");
    r.guide = cached("bob@public", member(1));
    cached("ann@second", "");
    ck_assert_str_eq(guesses(),
                     "ssh://bob@second ssh://bob@10.0.0.2:2222<bob@public ssh://bob@10.0.0.2:2222");
}

TEST(a_dead_node_is_tried_once)
{
    add_nodes("mW");
    r.guide = cached("10.0.0.1", member(1));
    cached("ann@second", "")->last_id = id_of(2);
    ck_assert_str_eq(guesses(), "");
}

TEST(a_former_manager_leads_to_the_present_ones)
{
    cached("a", answer(1, arena_printf(&arena, "active false %s", id_of(1))));
    ck_assert_str_eq(guesses(), "ssh://bob@10.0.0.7:2222");
}

TEST(the_cache_follows_the_cluster)
{
    add_nodes("mMw");
    cached("first", member(1));
    cached("dead", "")->last_id = id_of(2);
    cached("worker", member(3));
    cached("left", answer(4, "inactive false"));
    cached("removed", member(5));
    cached("unknown", "")->in_context = true;
    struct roster_memory m = roster_remember(&r);

    ck_assert_str_eq(strings_join(&arena, &m.urls, " "), "ssh://first ssh://dead ssh://worker");
    ck_assert_str_eq(strings_join(&arena, &m.managers, " "), "ssh://first ssh://dead");
    add_nodes("mMwm"); /* "unknown" may be the fourth */
    m = roster_remember(&r);
    ck_assert(strings_has(&m.urls, "ssh://unknown") && strings_has(&m.managers, "ssh://unknown"));
}

static const char *resolved(const char *ref)
{
    struct roster_node *n = NULL;
    int rc = roster_resolve(&r, ref, &n, NULL);

    return rc == 0 ? n->id.s : rc == -ERR_CONFLICT ? "several" : "none";
}

TEST(a_name_must_fit_one_node)
{
    add_nodes("mWww");
    cached("ann@dead", "")->last_id = id_of(2);
    cached("h1", member(3));
    memcpy(nodes[3].name, nodes[2].name, sizeof(nodes[3].name));
    ck_assert_str_eq(resolved("bob@dead"), id_of(2));
    ck_assert_str_eq(resolved("10.0.0.4"), id_of(4));
    ck_assert_str_eq(resolved(id_of(3)), id_of(3));
    ck_assert_str_eq(resolved("h3"), "several");
    ck_assert_str_eq(resolved("h1"), "several");
    ck_assert_str_eq(resolved("1"), "none");
}

/* ---- removals ---- */

static const struct {
    const char *nodes, *outcome; /* of removing the first node */
} removals[] = {
    { "wmmm", "" },
    { "mmmww", "promote h5" },
    { "mmm", "demote h3" },
    { "Mmmw", "promote h4" },
    { "MmmW", "demote h3" },
    { "mmMw", "promote h4" },
    { "MMmmm", "demote h2" },
    { "mm", "" },
    { "mww", "last manager" },
    { "m", "only host" },
    { "mmM", "no majority" },
};

static const char *plan(void)
{
    struct removal_roles roles = { 0 };
    struct err e = { 0 };

    if (removal_plan_roles(&r, &nodes[0], &roles, &e) < 0)
        return arena_strdup(&arena, e.message);
    if (roles.promote != NULL)
        return arena_printf(&arena, "promote %s", roles.promote->name);
    return roles.demote != NULL ? arena_printf(&arena, "demote %s", roles.demote->name) : "";
}

TEST_LOOP(the_managers_stay_odd_and_keep_their_majority, 0, ARRAY_LEN(removals))
{
    add_nodes(removals[_i].nodes);
    for (int i = 1; i <= (int)r.node_count; i++)
        cached(nodes[i - 1].name, nodes[i - 1].down ? "" : member(i));
    ck_assert_msg(removals[_i].outcome[0] != '\0' ? strstr(plan(), removals[_i].outcome) != NULL
                                                  : plan()[0] == '\0',
                  "%s", plan());
}

TEST(the_context_keeps_a_manager_that_it_can_name)
{
    add_nodes("mmm");
    cached("h1", member(1));
    cached("h2", member(2))->jump = "h1";
    ck_assert_ptr_nonnull(strstr(plan(), "no other manager than h1"));
    cached("by-ansible", member(2))->needs_ansible = true;
    r.hosts[1]->answer = ROSTER_NO_LOGIN;
    ck_assert_ptr_nonnull(strstr(plan(), "no other manager than h1"));
    cached("h3", member(3));
    nodes[1].leader = true;
    ck_assert_str_eq(plan(), "demote h2");
}

static Skep__Object *add_object(struct objects *list, Skep__Object__ObjectCase kind)
{
    Skep__Object *o = MESSAGE_NEW(&arena, object);

    o->object_case = kind;
    LIST_ADD(&arena, list->count, list->items, o);
    return o;
}

static Skep__Annotations *named(const char *name)
{
    Skep__Annotations *a = MESSAGE_NEW(&arena, annotations);

    a->name = arena_strdup(&arena, name);
    return a;
}

static Skep__Object *add_volume(struct what_if *v, const char *name, const char *node)
{
    Skep__Object *o = add_object(&v->volumes, SKEP__OBJECT__OBJECT_VOLUME);

    o->volume = MESSAGE_NEW(&arena, volume);
    o->volume->spec = MESSAGE_NEW(&arena, volume_spec);
    o->volume->spec->annotations = named(name);
    o->volume->holder = MESSAGE_NEW(&arena, volume_host);
    o->volume->holder->node_id = arena_strdup(&arena, node);
    LIST_ADD(&arena, o->volume->n_claims, o->volume->claims, MESSAGE_NEW(&arena, volume_claim));
    return o;
}

TEST(only_the_data_of_former_services_is_moved_by_hand)
{
    struct what_if v = { .loss = LOSS_OF("here") };
    Skep__Object *former = add_volume(&v, "former", "here");
    Skep__Object *foreign = add_volume(&v, "foreign", "here");
    Skep__Object *everywhere = add_volume(&v, "logs", "here");

    add_volume(&v, "logs", "there");
    foreign->volume->n_claims = 0;
    ck_assert(removal_is_left_over(&v, former->volume));
    ck_assert(!removal_is_left_over(&v, foreign->volume));
    ck_assert(!removal_is_left_over(&v, everywhere->volume));
}

TEST(a_volume_that_the_drain_has_left_moves_unless_its_service_is_global)
{
    struct what_if v = { .loss = LOSS_OF("here") };
    Skep__Object *o = add_volume(&v, "data", "here");
    Skep__Service *s = MESSAGE_NEW(&arena, service);

    add_object(&v.view.services, SKEP__OBJECT__OBJECT_SERVICE)->service = s;
    s->spec = MESSAGE_NEW(&arena, service_spec);
    s->spec->annotations = named("db");
    s->update_status = MESSAGE_NEW(&arena, update_status);
    s->update_status->state = SKEP__UPDATE_STATUS__STATE__PAUSED;
    o->volume->claims[0]->service = (char *)"db";
    ck_assert(removal_is_left_over(&v, o->volume));
    s->spec->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
    ck_assert(!removal_is_left_over(&v, o->volume));
}

TEST(a_drained_node_is_needed_for_an_address_or_a_mirror_that_has_come_back)
{
    struct what_if v = { .loss = LOSS_OF("here") };
    Skep__Cluster *cluster = MESSAGE_NEW(&arena, cluster);
    Skep__FloatingAddress *f = MESSAGE_NEW(&arena, floating_address);
    Skep__Node *n = MESSAGE_NEW(&arena, node);

    add_object(&v.view.nodes, SKEP__OBJECT__OBJECT_NODE)->node = n;
    n->id = f->node_id = (char *)"here";
    n->spec = MESSAGE_NEW(&arena, node_spec);
    ck_assert_ptr_nonnull(removal_need(&arena, &v, cluster));
    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    ck_assert_ptr_null(removal_need(&arena, &v, cluster));
    LIST_ADD(&arena, cluster->n_floating, cluster->floating, f);
    ck_assert_ptr_nonnull(removal_need(&arena, &v, cluster));
    f->former_node_id = f->node_id;
    f->node_id = (char *)"there";
    ck_assert_ptr_nonnull(removal_need(&arena, &v, cluster));
    f->arrived = true;
    ck_assert_ptr_null(removal_need(&arena, &v, cluster));
    add_volume(&v, "data", "here")->volume->mirror_id = (char *)"shop";
    ck_assert_ptr_nonnull(removal_need(&arena, &v, cluster));
}

TEST(a_repository_is_on_the_host_that_its_address_names)
{
    ck_assert(removal_hosts_repository("sftp:bob@h1:/srv", "h1"));
    ck_assert(removal_hosts_repository("rest:http://10.0.0.1:8000/", "10.0.0.1"));
    ck_assert(removal_hosts_repository("s3:https://[fd00::1]/bucket", "fd00::1"));
    ck_assert(!removal_hosts_repository("sftp:h1@h10:/srv/h1", "h1"));
    ck_assert(!removal_hosts_repository("/mnt/a:h1", "h1"));
    ck_assert(!removal_hosts_repository("sftp:h1:/srv", ""));
}

TEST(the_last_copies_keep_a_node)
{
    struct what_if v = { .loss = LOSS_OF("here") };
    Skep__Volume *volume = add_volume(&v, "data", "gone")->volume;
    Skep__VolumeCopy *copy = MESSAGE_NEW(&arena, volume_copy);
    Skep__Mirror *m = MESSAGE_NEW(&arena, mirror);

    ck_assert_uint_eq(removal_last_copies(&arena, &v).count, 0);
    copy->host = MESSAGE_NEW(&arena, volume_host);
    copy->host->node_id = (char *)"here";
    LIST_ADD(&arena, volume->n_copies, volume->copies, copy);
    add_object(&v.view.mirrors, SKEP__OBJECT__OBJECT_MIRROR)->mirror = m;
    m->spec = MESSAGE_NEW(&arena, mirror_spec);
    m->spec->annotations = named("shop");
    m->formatted = true;
    LIST_ADD(&arena, m->n_sides, m->sides, MESSAGE_NEW(&arena, mirror_side));
    m->sides[0]->node_id = (char *)"here";
    ck_assert_uint_eq(removal_last_copies(&arena, &v).count, 2);
}

static Skep__Node *add_ready_node(struct what_if *v, const char *id)
{
    Skep__Node *n = MESSAGE_NEW(&arena, node);

    add_object(&v->view.nodes, SKEP__OBJECT__OBJECT_NODE)->node = n;
    n->id = arena_strdup(&arena, id);
    n->spec = MESSAGE_NEW(&arena, node_spec);
    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
    n->status = MESSAGE_NEW(&arena, node_status);
    n->status->state = SKEP__NODE_STATE__NODE_READY;
    return n;
}

/* Adds a mirror, and a service's volume with a standby copy, each on the nodes a and b. */
static void add_pairs(struct what_if *v)
{
    Skep__Volume *volume = add_volume(v, "data", "a")->volume;
    Skep__VolumeCopy *copy = MESSAGE_NEW(&arena, volume_copy);
    Skep__Service *s = MESSAGE_NEW(&arena, service);
    Skep__Mirror *m = MESSAGE_NEW(&arena, mirror);

    add_object(&v->view.services, SKEP__OBJECT__OBJECT_SERVICE)->service = s;
    s->spec = MESSAGE_NEW(&arena, service_spec);
    s->spec->annotations = named("db");
    s->update_status = MESSAGE_NEW(&arena, update_status);
    s->update_status->state = SKEP__UPDATE_STATUS__STATE__PAUSED;
    volume->claims[0]->service = (char *)"db";
    copy->role = SKEP__VOLUME_COPY__ROLE__STANDBY;
    copy->host = MESSAGE_NEW(&arena, volume_host);
    copy->host->node_id = (char *)"b";
    LIST_ADD(&arena, volume->n_copies, volume->copies, copy);
    add_object(&v->view.mirrors, SKEP__OBJECT__OBJECT_MIRROR)->mirror = m;
    m->spec = MESSAGE_NEW(&arena, mirror_spec);
    m->spec->annotations = named("shop");
    for (size_t i = 0; i < 2; i++) {
        LIST_ADD(&arena, m->n_sides, m->sides, MESSAGE_NEW(&arena, mirror_side));
        m->sides[i]->node_id = add_ready_node(v, i == 0 ? "a" : "b")->id;
    }
}

TEST_LOOP(a_second_copy_needs_a_third_node_that_is_ready_and_active, 0, 2)
{
    struct what_if v = { .loss = LOSS_OF(_i == 0 ? "a" : "b") };

    add_pairs(&v);
    const struct strings lone = removal_lone_copies(&arena, &v);

    ck_assert_uint_eq(lone.count, 2);
    ck_assert_ptr_nonnull(strstr(lone.items[0], "mirror shop will have no second copy"));
    ck_assert_ptr_nonnull(strstr(lone.items[1], "volume data will have no standby copy"));
    add_ready_node(&v, "down")->status->state = SKEP__NODE_STATE__NODE_DOWN;
    add_ready_node(&v, "drained")->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    ck_assert_uint_eq(removal_lone_copies(&arena, &v).count, 2);
    add_ready_node(&v, "spare");
    ck_assert_uint_eq(removal_lone_copies(&arena, &v).count, 0);
}

TEST(only_the_copies_of_the_leaving_node_that_are_in_use_count)
{
    struct what_if v = { .loss = LOSS_OF("other") };

    add_pairs(&v);
    ck_assert_uint_eq(removal_lone_copies(&arena, &v).count, 0);
    v.loss = LOSS_OF("b");
    v.view.services.count = 0;
    v.view.mirrors.items[0]->mirror->removing = true;
    ck_assert_uint_eq(removal_lone_copies(&arena, &v).count, 0);
}

TEST(a_bound_service_keeps_its_node_even_without_tasks)
{
    struct what_if v = { .loss = LOSS_OF("here") };
    Skep__Service *s = MESSAGE_NEW(&arena, service);
    Skep__Annotations *a = named("wiki");

    add_object(&v.view.services, SKEP__OBJECT__OBJECT_SERVICE)->service = s;
    s->spec = MESSAGE_NEW(&arena, service_spec);
    s->spec->annotations = a;
    kv_set(&arena, &a->n_labels, &a->labels, BINDS_LABEL_NODE, "there");
    ck_assert_uint_eq(removal_folders(&arena, &v).count, 0);
    v.loss = LOSS_OF("there");
    ck_assert_uint_eq(removal_folders(&arena, &v).count, 1);
}
