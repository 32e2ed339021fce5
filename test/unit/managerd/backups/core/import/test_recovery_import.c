/* Tests managerd/backups/core/import: a former state comes back in another store. */
#include "managerd/model/dns_names.h"
#include "managerd/model/restores.h"
#include "managerd/model/spec.h"
#include "test/lib/recovery_rig.h"

FIXTURE(setup, teardown);

TEST_LOOP(the_log_limit_comes_back_if_there_was_one, 0, 2)
{
    store_tx_raise(now->tx, LEVEL_7);
    ck_assert_int_eq(fixture_apply(now, NULL, NULL), 0);
    edit(&old, KIND(CLUSTER), "former", _i == 0 ? "spec.log_limit=0" : "spec.log_limit=3000000");
    edit(now, KIND(CLUSTER), "present", "spec.log_limit=2000000");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_int_eq(store_cluster(now->s)->spec->log_limit, _i == 0 ? 2000000 : 3000000);
}

TEST(settings_come_back_under_the_new_ca)
{
    edit(&old, KIND(CLUSTER), "former",
         "spec.task_history_limit=9 spec.autolock=true acme_account.thumbprint=t "
         "registry_logins[0].registry=r.example users[0].name=ci users[0].created_at=1");
    Skep__Certificate *certificate = MESSAGE_NEW(&old.arena, certificate);

    certificate->chain_pem = (ProtobufCBinaryData){ 1, (uint8_t *)"x" };
    add(&old, certificate, "id=c name=shop.example");
    add(&old, MESSAGE_NEW(&old.arena, receiver), "id=h name=hook");
    back_up(NULL);
    recover_fully(NULL);
    const Skep__Cluster *c = store_cluster(now->s);

    ck_assert_str_eq(c->root_ca->digest, "present");
    ck_assert_str_eq(c->acme_account->thumbprint, "t");
    ck_assert(c->spec->task_history_limit == 9 && !c->spec->autolock);
    ck_assert(c->n_registry_logins == 1 && has_note("User ci"));
    ck_assert_uint_eq(store_count(now->s, KIND(NODE)), 1);
    ck_assert_uint_eq(store_count(now->s, KIND(CERTIFICATE)), 1);
    ck_assert_uint_eq(store_count(now->s, KIND(RECEIVER)), 1);
    ck_assert_str_eq(backup_repository(now->s)->access->password, "p");
}

TEST(protection_comes_back_without_its_release)
{
    store_tx_raise(now->tx, LEVEL_7);
    ck_assert_int_eq(fixture_apply(now, NULL, NULL), 0);
    add(&old, MESSAGE_NEW(&old.arena, project),
        "id=p name=shop seen_number=3 seen_changed=9 release.number=3");
    back_up(NULL);
    recover_fully(NULL);
    const Skep__Project *p = (const Skep__Project *)store_get(now->s, KIND(PROJECT), "p");

    ck_assert(p != NULL && p->release == NULL && p->seen_number == 0 && p->seen_changed == 0);
}

TEST(dns_records_come_back_paused)
{
    store_tx_raise(now->tx, LEVEL_6);
    ck_assert_int_eq(fixture_apply(now, NULL, NULL), 0);
    edit(&old, KIND(CLUSTER), "former", "dns.provider=ddns");
    add(&old, MESSAGE_NEW(&old.arena, dns_name), "id=n name=shop.example addresses[0]=192.0.2.1");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert(dns_settings_paused(now->s) && has_note("--take-over"));
    ck_assert_uint_eq(store_count(now->s, KIND(DNS_NAME)), 1);
}

TEST(former_addresses_are_the_records_but_not_the_new_hosts)
{
    store_tx_raise(now->tx, LEVEL_6);
    ck_assert_int_eq(fixture_apply(now, NULL, NULL), 0);
    edit(&old, KIND(CLUSTER), "former", "dns.provider=ddns spec.floating.addresses[0]=192.0.2.9");
    add(&old, fixture_node(&old, "home", "home"),
        "spec.annotations.labels[0].key=public-address spec.annotations.labels[0].value=192.0.2.2");
    add(&old, MESSAGE_NEW(&old.arena, dns_name), "id=n name=shop.example addresses[0]=192.0.2.1");
    add(&old, MESSAGE_NEW(&old.arena, dns_name), "id=f name=mail.example state=FOREIGN");
    back_up(NULL);
    recover_fully(NULL);
    const Skep__DnsName *n = (const Skep__DnsName *)store_get(now->s, KIND(DNS_NAME), "n");

    ck_assert_uint_eq(n->n_addresses, 3);
    ck_assert_str_eq(n->addresses[1], "192.0.2.9");
    ck_assert_str_eq(n->addresses[2], "192.0.2.2");
    ck_assert_uint_eq(((const Skep__DnsName *)store_get(now->s, KIND(DNS_NAME), "f"))->n_addresses,
                      0);
    ck_assert(!dns_address_is_of_cluster(now->s, "192.0.2.2"));
}

TEST(users_come_back_expired_with_their_rights)
{
    edit(&old, KIND(CLUSTER), "former",
         "users[0].name=ci users[0].created_at=1 users[0].expires_at=9000000000000000000 "
         "users[0].deployer.stacks[0]=shop users[1].name=gone users[1].created_at=1 "
         "users[1].refused_until=2 users[2].name=both users[2].created_at=1");
    edit(now, KIND(CLUSTER), store_cluster(now->s)->id,
         "users[0].name=both users[0].created_at=1 users[0].read_only=true");
    back_up(NULL);
    recover_fully(NULL);
    const Skep__Cluster *c = store_cluster(now->s);

    ck_assert_uint_eq(c->n_users, 2);
    ck_assert(c->users[0]->read_only);
    ck_assert_str_eq(c->users[1]->deployer->stacks[0], "shop");
    ck_assert_int_lt(c->users[1]->expires_at, INT64_C(9000000000000000000));
    ck_assert(has_note("'ctl user renew ci'") && has_note("User both exists"));
}

TEST_LOOP(a_binding_is_only_replaced_by_one_with_the_same_ca, 0, 3)
{
    static const char *const former[] = {
        "acme_account.thumbprint=former",
        "acme_account.thumbprint=former acme_account.binding.directory=https://other.test",
        "acme_account.thumbprint=former acme_account.binding.directory=https://ca.test",
    };

    edit(&old, KIND(CLUSTER), "former", former[_i]);
    edit(now, KIND(CLUSTER), store_cluster(now->s)->id,
         "spec.https.acme_directory=https://ca.test acme_account.thumbprint=own "
         "acme_account.binding.directory=https://ca.test");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(store_cluster(now->s)->acme_account->thumbprint, _i == 2 ? "former" : "own");
}

TEST(a_rehearsal_has_no_receivers)
{
    add(&old, MESSAGE_NEW(&old.arena, receiver), "id=h name=hook");
    request->rehearsal = true;
    back_up(NULL);
    recover_fully(NULL);
    ck_assert(backup_is_rehearsal(now->s));
    ck_assert_uint_eq(store_count(now->s, KIND(RECEIVER)), 0);
}

TEST_LOOP(restored_routes_are_said_to_have_their_former_guards, 0, 2)
{
    add_service(&old, "web", _i == 1 ? "https.routes[0]=a.test:80" : "");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_int_eq(has_note("passwords and allowed addresses"), _i);
}

TEST(services_wait_for_their_data)
{
    add_two_databases();
    back_up(NULL);
    ck_assert_int_gt(recover(ALL), 0);
    ck_assert(!is_started("db"));
    ck_assert(volume_is_missing(volume_on_node(now->s, "orders", "id-x")));
    ck_assert_ptr_nonnull(recovery_under_way(now->s, request));
}

TEST(a_repeated_command_restores_only_what_has_failed)
{
    add_two_databases();
    add_service(&old, "idle", MOUNT("archive"));
    add_volume("archive", "a", "idle", 1);
    edit(&old, KIND(SERVICE), "idle", "run_state=RUN_STOPPED");
    back_up(NULL);
    recover_fully("pages");
    ck_assert(is_started("db") && !is_started("wiki"));
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "pages@id-x ");
    ck_assert(is_started("wiki") && !is_started("idle"));
    ck_assert_int_eq(recover(ALL), -ERR_PRECONDITION);
}

TEST(only_a_volume_that_has_opted_out_starts_empty)
{
    add_two_databases();
    add_service(&old, "cache", MOUNT("tmp") "backup.schedule=off");
    add_volume("tmp", "a", "cache", 1);
    add_service(&old, "files", MOUNT("nfs"));
    add_volume("nfs", "a", "gone", 1);
    edit(&old, KIND(VOLUME), volume_first_named(old.s, "nfs")->id, "remote=true");
    /* The last inventory may be older than the files. */
    edit(&old, KIND(VOLUME), volume_first_named(old.s, "orders")->id, "mark.filled=false");
    back_up("orders");
    recover_fully(NULL);
    ck_assert(!is_started("db") && !is_started("files") && is_started("wiki"));
    ck_assert_str_ne(run->error, "");
    ck_assert(is_started("cache") && has_note("Volume tmp"));
    ck_assert_ptr_null(volume_first_named(now->s, "tmp"));
}

#define HOME "aaaaaaaaaaaaaaaaaaaaaaaaa"

TEST(labels_constraints_and_folders_follow_their_host)
{
    add_node(now, "y");
    add(&old, fixture_node(&old, HOME, "home"),
        "spec.annotations.labels[0].key=disk spec.annotations.labels[0].value=ssd");
    add_service(
        &old, "web",
        "annotations.labels[0].key=" BINDS_LABEL_NODE " annotations.labels[0].value=" HOME
        " annotations.labels[1].key=" BINDS_LABEL_HOSTNAME
        " annotations.labels[1].value=home task.placement.constraints[0].key=node.id "
        "task.placement.constraints[0].value=" HOME
        " task.container.mounts[0].source=/srv/shop/up task.container.mounts[0].target=/up");
    back_up(NULL);
    for (size_t i = 0; i < snapshot_count; i++)
        snapshots[i]->item->name = (char *)"/wrong"; /* the tags do not choose the path */
    spec_set_all(&request->base, &old.arena, "hosts[0].key=c hosts[0].value=y");
    ck_assert_int_eq(recover(ALL), -ERR_INVALID);
    spec_set_all(&request->base, &old.arena, "hosts[0].key=home");
    recover_fully(NULL);
    const Skep__ServiceSpec *spec = store_service(now->s, "web")->spec;

    ck_assert_str_eq(fetched(), "/srv/shop/up@id-y ");
    ck_assert_str_eq(spec->task->placement->constraints[0]->value, "id-y");
    ck_assert_str_eq(compose_label(spec, BINDS_LABEL_NODE), "id-y");
    ck_assert_str_eq(compose_label(spec, BINDS_LABEL_HOSTNAME), "y");
    ck_assert_str_eq(store_node(now->s, "id-y")->spec->annotations->labels[0]->value, "ssd");
}

static void add_tied_service(const char *name, const char *host, const char *folder)
{
    add_service(
        &old, name,
        arena_printf(&old.arena,
                     "annotations.labels[0].key=" BINDS_LABEL_NODE
                     " annotations.labels[0].value=id-%s task.container.mounts[0].target=/f "
                     "task.container.mounts[0].source=%s",
                     host, folder));
}

static bool may_start(const char *name)
{
    return restore_check_start(now->s, store_service(now->s, name), &error) == 0;
}

TEST(a_service_does_not_start_on_the_folder_of_another_host)
{
    add_tied_service("one", "a", "/srv/files");
    add_tied_service("two", "b", "/srv/files/two");
    back_up(NULL);
    for (int i = 0; i < 2; i++) {
        recover_fully(NULL);
        ck_assert(is_started("one") && !is_started("two"));
        ck_assert(!may_start("two"));
    }
}

TEST(hosts_with_the_same_folder_get_different_nodes)
{
    add_node(&old, "c");
    add_node(now, "y");
    add_tied_service("s1", "a", "/srv/files");
    add_tied_service("s2", "b", "/srv/other");
    add_tied_service("s3", "c", "/srv/files");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(run->error, "");
}

TEST(only_a_folder_without_a_backup_is_left_to_the_operator)
{
    add_tied_service("one", "a", "/srv/damaged");
    add_tied_service("two", "a", "/srv/new");
    back_up("/srv/new");
    recover_fully("/srv/damaged");
    ck_assert(!may_start("one") && may_start("two"));
}

TEST(a_shared_folder_comes_back_after_one_of_its_services_was_removed)
{
    add_tied_service("one", "a", "/srv/files");
    add_tied_service("two", "a", "/srv/files");
    back_up(NULL);
    recover_fully("/srv/files");
    ck_assert_int_eq(fixture_remove(now, KIND(SERVICE), "two"), 0);
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "/srv/files@id-x ");
}

TEST(a_volume_brings_along_what_its_recovery_has_left_out)
{
    Skep__BackupRestoreRequest of_volume = SKEP__BACKUP_RESTORE_REQUEST__INIT;

    add_service(
        &old, "db",
        MOUNT("orders") "annotations.labels[0].key=" BINDS_LABEL_NODE
                        " annotations.labels[0].value=id-a task.container.mounts[1].target=/f "
                        "task.container.mounts[1].source=/srv/conf "
                        "task.container.mounts[1].read_only=true");
    add_volume("orders", "a", "db", 1);
    back_up(NULL);
    recover_fully("orders");
    const struct restore_query q = { .request = &of_volume,
                                     .catalog = catalog_of(&old.arena, snapshots, snapshot_count) };
    const struct core_env env = present_env();

    of_volume.volume = (char *)"orders";
    ck_assert_int_eq(restore_plan_request(&env, &now->arena, &q, &run, &error), 0);
    ck_assert_str_eq(fetched(), "orders@id-x /srv/conf@id-x ");
}

/* The records in a state name the backup before it, which retention may have removed. */
TEST(no_check_samples_a_snapshot_of_the_former_records)
{
    edit(&old, KIND(BACKUP_REPOSITORY), "r",
         "records[0].item.path=/skep/volumes/orders records[0].snapshot_id=forgotten");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(backup_repository(now->s)->records[0]->snapshot_id, "");
}

TEST(fewer_hosts_name_what_does_not_fit)
{
    add_service(&old, "db",
                MOUNT("data") "replicated.replicas=2 task.placement.max_replicas=1 "
                              "volume_policy=VOLUME_POLICY_WAIT");
    add_volume("data", "a", "db", 1);
    add_volume("data", "b", "db", 2);
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "data@id-x ");
    ck_assert(has_note("another volume of that name") && has_note("1 of the 2 replicas"));
}

TEST(a_service_does_not_start_on_the_data_of_another)
{
    add_service(&old, "one", MOUNT("data"));
    add_service(&old, "two", MOUNT("data"));
    add_volume("data", "a", "one", 1);
    add_volume("data", "b", "two", 1);
    back_up(NULL);
    recover_fully(NULL);
    ck_assert(is_started("one") != is_started("two"));
}

TEST(completed_jobs_and_missed_times_do_not_run)
{
    add_service(&old, "done", JOB);
    add_service(&old, "open", JOB);
    add_service(&old, "yearly", "schedule.expression=@yearly replicated_job.max_concurrent=1");
    add(&old, fixture_task(&old, "t", "done", 0),
        "node_id=id-a desired_state=TASK_COMPLETE status.state=TASK_COMPLETE");
    Skep__Service *yearly = fixture_edit(&old, KIND(SERVICE), "yearly");

    spec_set(&yearly->base, &old.arena, "schedule_status.planned=@yearly ");
    ck_assert_int_eq(fixture_update(&old, yearly), 0);
    back_up(NULL);
    recover_fully(NULL);
    orchestrator_ops.stop(rig.core);
    core_rig_start(&rig);
    (void)core_rig_run(&rig);
    ck_assert_ptr_nonnull(store_task(now->s, "t"));
    ck_assert_uint_eq(store_service_task_count(now->s, "done"), 1);
    ck_assert_uint_eq(store_service_task_count(now->s, "open"), 1);
    ck_assert_uint_eq(store_service_task_count(now->s, "yearly"), 0);
}

/* The data is of the time 100. The migration reaches it in the first two cases, and ended later in
 * the last two. */
TEST_LOOP(a_migration_runs_again_on_data_from_before_it, 0, 3)
{
    add_two_databases();
    add_service(&old, "migrate", _i < 2 ? JOB " depends_on[0].service=db" : JOB);
    add_service(&old, "web", "depends_on[0].service=migrate depends_on[0].condition=COMPLETED");
    add(&old, fixture_task(&old, "t", "migrate", 0),
        arena_printf(&old.arena, "status.state=TASK_COMPLETE status.applied_at=%d",
                     _i == 0 ? 99 : 101));
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_int_eq(store_task(now->s, "t") == NULL, _i == 1);
    ck_assert_int_eq(has_note("migrate runs again"), _i == 1);
}

TEST_LOOP(a_large_import_continues_after_any_transaction, 1, 6)
{
    enum { SECRETS = 6, SECRET_BYTES = 400000 };

    for (int i = 0; i < SECRETS; i++) {
        const char *name = arena_printf(&old.arena, "s%d", i);
        Skep__Secret *secret = fixture_secret(&old, name, name);

        secret->spec->data =
            (ProtobufCBinaryData){ SECRET_BYTES, arena_alloc(&old.arena, SECRET_BYTES) };
        add(&old, secret, "");
    }
    add_two_databases();
    add_service(&old, "done", JOB USES_SECRET("s5"));
    add(&old, fixture_task(&old, "t", "done", 0), "status.state=TASK_COMPLETE");
    back_up(NULL);
    ck_assert_int_eq(recover(_i), _i);
    add_node(now, "A"); /* a namesake does not change the first choice */
    recover_fully(NULL);
    ck_assert_str_eq(run->error, "");
    ck_assert_uint_eq(store_count(now->s, KIND(SECRET)), SECRETS);
    ck_assert_uint_eq(store_count(now->s, KIND(TASK)), 1);
    ck_assert_ptr_nonnull(strstr(fetched(), "orders@id-x"));
    ck_assert(is_started("db") && is_started("wiki"));
}

TEST(a_removed_stack_comes_back_alone)
{
    add_two_databases();
    add(&old, fixture_secret(&old, "s1", "used"), "");
    add(&old, fixture_secret(&old, "s2", "unused"), "");
    add_service(&old, "web",
                IN_STACK("shop") USES_SECRET(
                    "used") "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=81");
    add_service(now, "rival",
                "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=81");
    add_repository(now);
    back_up(NULL);
    request->access = NULL;
    request->stack = (char *)"shop";
    ck_assert_int_lt(recover(ALL), 0);
    ck_assert_ptr_nonnull(strstr(error.message, "rival"));
    ck_assert_int_eq(fixture_remove(now, KIND(SERVICE), "rival"), 0);
    ck_assert_int_eq(recover(1), 1);
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "orders@id-x ");
    ck_assert_uint_eq(store_count(now->s, KIND(SERVICE)), 2);
    ck_assert_uint_eq(store_count(now->s, KIND(SECRET)), 1);
    ck_assert(is_started("db") && !recovery_is_needed(now->s, request));
}

TEST(a_failed_update_does_not_spread)
{
    add_service(&old, "web", "");
    Skep__Service *web = fixture_edit(&old, KIND(SERVICE), "web");

    web->previous_spec = store_service(old.s, "web")->spec;
    web->previous_spec_version = web->meta->spec_version;
    spec_set_all(&web->base, &old.arena,
                 "spec.task.container.image=bad update_status.state=PAUSED");
    web->update_status->started_at = old.wall_ns;
    ck_assert_int_eq(fixture_update(&old, web), 0);
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(store_service(now->s, "web")->spec->task->container->image, "nginx:1");
}

TEST_LOOP(an_update_comes_back_once_it_has_run_a_task, 0, 2)
{
    add_service(&old, "web", "");
    Skep__Service *web = fixture_edit(&old, KIND(SERVICE), "web");

    web->previous_spec = store_service(old.s, "web")->spec;
    web->previous_spec_version = web->meta->spec_version;
    spec_set_all(&web->base, &old.arena,
                 "spec.task.container.image=new update_status.state=UPDATING");
    web->update_status->started_at = old.wall_ns;
    ck_assert_int_eq(fixture_update(&old, web), 0);
    add(&old, fixture_task(&old, "t", "web", 1), _i == 0 ? "" : "status.state=TASK_RUNNING");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(store_service(now->s, "web")->spec->task->container->image,
                     _i == 0 ? "nginx:1" : "new");
}

TEST(a_repeated_command_ignores_backups_of_the_new_cluster)
{
    add_two_databases();
    back_up(NULL);
    recover_fully("pages");
    Skep__BackupSnapshot later = *snapshots[0];

    spec_set_all(&later.base, &old.arena, "run_id=later taken_at=200");
    snapshots[snapshot_count++] = snapshots[0];
    snapshots[0] = &later;
    recover_fully(NULL);
    ck_assert(has_note("those of backup first"));
    snapshots[0] = NULL;
}

TEST(a_volume_brings_along_the_incomplete_data_of_another_replica)
{
    Skep__BackupRestoreRequest of_volume = SKEP__BACKUP_RESTORE_REQUEST__INIT;

    add_node(now, "y");
    add_service(&old, "db", MOUNT("data") "replicated.replicas=2 volume_policy=VOLUME_POLICY_WAIT");
    add_volume("data", "a", "db", 1);
    add_volume("data", "b", "db", 2);
    back_up(NULL);
    recover_fully("data");
    const struct restore_query q = { .request = &of_volume,
                                     .catalog = catalog_of(&old.arena, snapshots, snapshot_count) };
    const struct core_env env = present_env();

    of_volume.volume = (char *)"data@x";
    ck_assert_int_eq(restore_plan_request(&env, &now->arena, &q, &run, &error), 0);
    ck_assert_str_eq(fetched(), "data@id-x data@id-y ");
}

TEST(dependents_and_their_schedules_stay_stopped_with_a_service)
{
    add_two_databases();
    add_service(&old, "web", "depends_on[0].service=db");
    add_service(&old, "bill",
                "depends_on[0].service=web schedule.expression=@yearly "
                "replicated_job.max_concurrent=1");
    add_service(&old, "loose", "depends_on[0].service=db depends_on[0].optional=true");
    back_up(NULL);
    recover_fully("orders");
    ck_assert(!is_started("web") && !is_started("bill"));
    ck_assert(is_started("loose") && may_start("web"));
    recover_fully(NULL);
    ck_assert(is_started("web") && is_started("bill"));
}

TEST_LOOP(a_half_activated_group_is_continued_only_as_a_whole, 0, 2)
{
    add_service(
        &old, "db",
        MOUNT("orders") "annotations.labels[0].key=" BINDS_LABEL_NODE
                        " annotations.labels[0].value=id-a task.container.mounts[1].target=/f "
                        "task.container.mounts[1].source=/srv/wal");
    add_volume("orders", "a", "db", 1);
    back_up(NULL);
    recover_failing_at(SKEP__BACKUP_STEP__ACTION__ACTIVATE, "/srv/wal");
    ck_assert(!volume_is_missing(volume_first_named(now->s, "orders")));
    back_up(_i == 0 ? NULL : "orders");
    for (size_t i = 0; i < snapshot_count; i++)
        spec_set_all(&snapshots[i]->base, &old.arena, "run_id=earlier taken_at=50");
    request->at = 50;
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), _i == 0 ? "orders@id-x /srv/wal@id-x " : "/srv/wal@id-x ");
    ck_assert(is_started("db") == (_i == 0));
}

TEST_LOOP(the_new_cluster_decides_whether_all_networks_are_encrypted, 0, 2)
{
    bool encrypts = _i == 1;

    edit(encrypts ? now : &old, KIND(CLUSTER), encrypts ? "present" : "former",
         "spec.encrypt_networks=true");
    add(&old, MESSAGE_NEW(&old.arena, network),
        "id=back spec.annotations.name=back spec.driver.name=overlay");
    back_up(NULL);
    ck_assert_msg(recover(ALL) > 0, "%s", error.message);
    const Skep__Network *back = (const Skep__Network *)store_get(now->s, KIND(NETWORK), "back");

    ck_assert(store_cluster(now->s)->spec->encrypt_networks == encrypts);
    ck_assert(network_encrypted(back->spec) == encrypts);
    ck_assert(has_note("encrypted all networks") != encrypts);
}

/* ---- data that is missing ---- */

#define FOLDER "task.container.mounts[0].target=/f task.container.mounts[0].source=/srv/pg "

TEST_LOOP(a_service_without_files_waits_for_its_operator, 0, 3)
{
    static const char *const errors[] = { "ctl backup fetch db db.dump --at ", "neither",
                                          "provide the folder" };

    add_service(&old, "db", _i < 2 ? DUMP_ONLY : FOLDER);
    add_service(&old, "web", "depends_on[0].service=db");
    back_up(_i == 1 ? "db" : NULL);
    for (int i = 0; i < 2; i++) {
        recover_fully(NULL);
        ck_assert_msg(strstr(run->error, errors[_i]) != NULL, "%s", run->error);
        ck_assert(!is_started("db") && !is_started("web") && may_start("db"));
    }
    edit(now, KIND(SERVICE), "db", "run_state=RUN_ACTIVE start_count=1");
    recover_fully(NULL);
    ck_assert(is_started("web") && run->error[0] == '\0');
}

/* Once all of its services run, the same command would replace their data again. */
TEST(a_stack_is_restored_again_only_for_services_that_stay_stopped)
{
    add_service(&old, "db", DUMP_ONLY);
    add_repository(now);
    back_up(NULL);
    request->access = NULL;
    request->stack = (char *)"shop";
    recover_fully(NULL);
    ck_assert_ptr_nonnull(strstr(run->error, "repeat this command if other services"));
    edit(now, KIND(SERVICE), "db", "run_state=RUN_ACTIVE start_count=1");
    ck_assert(!recovery_is_needed(now->s, request));
}

static void add_left_over_folder(void)
{
    add_service(&old, "web", "");
    edit(&old, KIND(BACKUP_REPOSITORY), "r",
         "records[0].node_id=id-a records[0].item.type=FOLDER records[0].item.name=/srv/pg "
         "records[0].item.path=/skep/folders/shop/srv/pg records[0].item.service=db "
         "records[0].item.hostname=a");
}

TEST_LOOP(a_repeated_command_brings_the_folder_of_a_project_that_is_still_down, 0, 2)
{
    add_left_over_folder();
    back_up(NULL);
    recover_fully("/srv/pg");
    ck_assert_str_eq(backup_repository(now->s)->records[0]->node_id, "id-x");
    if (_i == 1)
        add_service(now, "db", FOLDER);
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), _i == 0 ? "/srv/pg@id-x " : "");
}

TEST(a_folder_without_a_service_and_a_backup_is_only_named)
{
    add_left_over_folder();
    back_up("/srv/pg");
    recover_fully(NULL);
    ck_assert(run->error[0] == '\0' && has_note("/srv/pg"));
}

TEST_LOOP(a_service_is_tied_to_the_node_that_gets_its_folder, 0, 2)
{
    add_node(now, "y");
    edit(&old, KIND(NODE), "id-a",
         "spec.annotations.labels[0].key=db spec.annotations.labels[0].value=yes");
    if (_i == 0)
        edit(now, KIND(NODE), "id-y",
             "spec.annotations.labels[0].key=db spec.annotations.labels[0].value=yes");
    else
        edit(&old, KIND(NODE), "id-a", "role=ROLE_MANAGER");
    edit(now, KIND(NODE), "id-y", "role=ROLE_MANAGER");
    add_service(&old, "db",
                _i == 0 ? FOLDER "task.placement.constraints[0].key=node.labels.db "
                                 "task.placement.constraints[0].value=yes"
                        : FOLDER "task.placement.constraints[0].key=node.role "
                                 "task.placement.constraints[0].value=manager");
    spec_set_all(&request->base, &old.arena, "hosts[0].key=a hosts[0].value=x");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "/srv/pg@id-x ");
    ck_assert(has_note("gets the constraint node.hostname==x"));
    ck_assert_int_eq(has_note("No node meets"), _i == 1);
}

TEST_LOOP(a_half_recovered_state_does_not_start_a_service_without_its_volumes, 0, 2)
{
    add_service(&old, "db", MOUNT("data") "replicated.replicas=2");
    add_volume("data", "a", "db", 1);
    back_up(_i == 0 ? NULL : "data");
    edit(&old, KIND(VOLUME), volume_first_named(old.s, "data")->id, "missing=true");
    edit(&old, KIND(SERVICE), "db", "run_state=RUN_STOPPED");
    add(&old, MESSAGE_NEW(&old.arena, backup_run),
        "id=r type=RECOVERY ended_at=1 steps[0].action=START steps[0].service_ids[0]=db");
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), _i == 0 ? "data@id-x " : "");
    ck_assert_int_eq(is_started("db"), _i == 0);
}

TEST_LOOP(the_volume_of_a_host_that_was_lost_earlier_displaces_no_living_one, 0, 2)
{
    const char *gone = _i == 0 ? "a" : "b";

    add_service(&old, "logs", MOUNT("data") "global= volume_policy=VOLUME_POLICY_FRESH");
    add_volume("data", "a", "logs", 0);
    add_volume("data", "b", "logs", 0);
    back_up(NULL);
    ck_assert_int_eq(fixture_remove(&old, KIND(NODE), arena_printf(&old.arena, "id-%s", gone)), 0);
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "data@id-x ");
    ck_assert_str_ne(run->steps[1]->snapshot->item->hostname, gone);
}

TEST(data_that_stays_in_the_repository_is_named)
{
    add_two_databases();
    back_up(NULL);
    ck_assert_int_eq(fixture_remove(&old, KIND(VOLUME), volume_first_named(old.s, "pages")->id), 0);
    recover_fully(NULL);
    ck_assert(has_note("--volume pages@b --at first --as NAME") && !has_note("orders"));
}

TEST(a_mirrored_volume_comes_back_without_its_former_mirror)
{
    add_service(&old, "db", MOUNT("data") "mirror.size_bytes=1000000000");
    add(&old, MESSAGE_NEW(&old.arena, mirror), "id=m spec.annotations.name=db formatted=true");
    add_volume("data", "a", "db", 1);
    edit(&old, KIND(VOLUME), volume_first_named(old.s, "data")->id, "mirror_id=m");
    back_up(NULL);
    recover_fully(NULL);
    ck_assert(is_started("db"));
    ck_assert_ptr_nonnull(store_service(now->s, "db")->spec->mirror);
    ck_assert_uint_eq(store_count(now->s, KIND(MIRROR)), 0);
    ck_assert_str_eq(volume_first_named(now->s, "data")->mirror_id, "");
}
