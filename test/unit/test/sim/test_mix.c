/* Runs the seeds of the simulation of all features (test/sim/mix) that have once failed. */
#include "test/lib/unit.h"
#include "test/sim/mix/mix.h"

/* A history without a completed release, and a database that two drains move one after the other.
 */
TEST_LOOP(seeds_that_found_rare_faults_pass, 0, 2)
{
    const struct mix_result result = mix_run(_i == 0 ? 18281 : 30050, NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST_LOOP(plain_seeds_that_have_failed_pass, 0, 12)
{
    static const uint64_t seeds[] = {
        5113,  6488,  14163, /* a returning host reports a dependency's former task */
        9463,  11538,        /* a dependent skips its delay in a second power cut */
        6858,                /* a resumed host serves old data before its verdict */
        9182,                /* a loaded dump's service is removed and deployed again */
        14332,               /* restored data is lost before its first backup */
        11156, /* a copy lies on a mirror that was deleted after the managers' backup */
        41357, /* a failed check holds the retention back */
        42757, /* a repeated recovery meets a backup that is dated years back */
        43457, /* a stack comes back beside a volume that has no backup */
    };

    ck_assert_str_eq(mix_run(seeds[_i], NULL).broken, "");
}

TEST_LOOP(seeds_with_mirrors_that_have_failed_pass, 0, 20)
{
    static const uint64_t seeds[] = {
        1430,
        3223,
        30526, /* a snapshot brings back a volume that has left the mirror */
        4435,  /* restored managers find the data on another mirror of the same host */
        32487,
        33203, /* they find an earlier state of a claimed volume */
        1856,  /* a volume of the host hides the one that is to be marked */
        4474,  /* a resumed host serves old data before its verdict */
        4192,  /* the task that a drained one follows fails over */
        31505,
        33040, /* a comparison moves a mirror while a plan comes true */
        36664, /* a mirror loses its only disk before it has a volume */
        32353, /* a secret is destroyed after an update that has continued */
        118,
        186,
        446,
        846,               /* a restore comes between an upload and the end of its backup */
        10023094220859005, /* a rollback skips an unproven version, and a rotation was undone */
        10082166903158740, /* an unfinished copy of a lost volume keeps a mirror */
        10033424665694767, /* a plan replaces a pending task, which in fact starts itself */
    };

    ck_assert_str_eq(mix_run_mirrors(seeds[_i], NULL).broken, "");
}

/* A mirror's former side, or the copy that a volume leaves on a mirror, has become the last. */
TEST_LOOP(no_copy_is_deleted_too_early, 0, 14)
{
    static const uint64_t plain[] = { 8279, 8517, 9910, 101710 };
    static const uint64_t mirrors[] = {
        4823, 33763, 2353, 31283, 32935, 34638, 870, 5336, 203, 263
    };
    const size_t i = (size_t)_i, count = ARRAY_LEN(plain);

    ck_assert_str_eq(
        (i < count ? mix_run(plain[i], NULL) : mix_run_mirrors(mirrors[i - count], NULL)).broken,
        "");
}

/* Tasks follow a mirrored database off a hanging engine, and off a host that is cut off. */
TEST_LOOP(followers_leave_an_unfit_host, 0, 3)
{
    static const uint64_t seeds[] = { 280, 637, 651 };
    const struct mix_result result = mix_run_unfit(seeds[_i], NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST_LOOP(crashed_tasks_of_a_cycle_come_to_rest_on_an_unfit_host, 0, 2)
{
    ck_assert_str_eq(mix_run_unfit(_i == 0 ? 700832 : 701581, NULL).broken, "");
}

TEST(a_service_that_shares_a_mirrored_volume_leaves_a_hanging_engine)
{
    ck_assert_str_eq(mix_run_unfit(700496, NULL).broken, "");
}

TEST(a_policy_does_not_fail_over_past_a_drained_standby_host)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10078920920760060), NULL).broken, "");
}

TEST(a_released_volume_stays_with_its_removed_node)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10014149555180109), NULL).broken, "");
}

TEST(a_patched_host_is_lost_after_failed_refreshes)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10055512800000015), NULL).broken, "");
}

TEST(a_volume_leaves_its_mirror_across_a_power_cut)
{
    const struct mix_result result = mix_run_unfit(98, NULL);

    ck_assert_str_eq(result.broken, "");
}

/* A release replaces canaries, a new leader's clock is behind, and a rollback leads to a version
 * whose migration has failed. */
TEST_LOOP(bad_releases_are_taken_back, 0, 3)
{
    static const uint64_t seeds[] = { 95, 96, 92 };
    const struct mix_result result = mix_run_releases(seeds[_i], NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST_LOOP(seeds_with_unfit_hosts_that_have_failed_pass, 0, 6)
{
    static const uint64_t seeds[] = {
        1629,              /* tasks follow a single replica that stays on a broken disk */
        2635,              /* a successor waits for its dependency beyond the progress deadline */
        2843,              /* a failover parts a task's volumes while one is to leave the mirror */
        4264,              /* a failed image is sent again, and its rotation is undone */
        31175,             /* a worker is unready under a hanging engine */
        10050461625105963, /* a failover leaves the clone of a standby copy without its record */
    };

    ck_assert_str_eq(mix_run_unfit(seeds[_i], NULL).broken, "");
}

TEST_LOOP(seeds_with_releases_that_have_failed_pass, 0, 15)
{
    static const uint64_t seeds[] = {
        2800,  3941,         /* a migration fails just before its dependency goes */
        3440,  3940,         /* a paused release is sent again */
        3954,                /* a replica crashes during the take-back */
        4445,                /* a job returns to the former secret */
        30193, 31586, 31741, /* a take-back overtakes an operator's update */
        31474,               /* it overtakes a new task */
        30914,               /* a migration's former version has never started */
        33030,               /* the tasks that have written leave the history */
        34545,               /* a failed migration is stopped and started */
        35280,               /* the last completed version leaves the history */
        33759,               /* the managers' backup has a mirror without sides */
        53,    683,   825,   /* a watch that was suspended must end, and still know its migration */
    };

    ck_assert_str_eq(mix_run_releases(seeds[_i], NULL).broken, "");
}

TEST(a_repeated_recovery_finds_backups_that_are_dated_ahead)
{
    const struct mix_result result = mix_run_months(201932, NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST_LOOP(seeds_of_months_that_have_failed_pass, 0, 23)
{
    static const uint64_t seeds[] = {
        43605321522319, 45214915538882, /* `backup rm` names the dump of a removed service */
        45214915538890, 7310000467,     /* it names a folder without a service, a removed volume */
        45214915538902,                 /* the newest backups lack one of a task's volumes */
        45214915539055,                 /* so does the backup that an ID names */
        7310001413,                     /* a lost volume is newer than that backup */
        7310000758,                     /* a reader stays stopped after its stack has come back */
        7320000875,     7320001441,     /* a rename leaves a restored or emptied volume behind */
        43605321522290,                 /* a recovery finds former data that is dated ahead */
        7310001472,                     /* it finds accepted former data after `down` and `up` */
        7310001291,     7310001380,     /* a volume begins anew on the node of an older restore */
        7320001114,                     /* a stack comes back beside a lost volume without backup */
        7310001025,                     /* a task's volumes have several backups apart */
        7340000254,                     /* a recovery follows the first backup after a take-over */
        71004984,                       /* an older state is restored and then left behind */
        72039938, /* the last state with a stack is that of a failed recovery */
        5426705111170,  23499888394099, /* such a state must not push out the one before it */
        21139647132079,                 /* `backup rm` names a lost volume whose stack is down */
        39172337389463,                 /* `backup rm` after a restore and `down -v` */
        5426705110956,                  /* a volume with a problem is left behind, and used again */
    };

    ck_assert_str_eq(mix_run_months(seeds[_i], NULL).broken, "");
}

TEST(an_update_completes_on_a_day_that_the_clock_repeats)
{
    const struct mix_result result = mix_run(UINT64_C(9007199254739407), NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST(a_wait_for_a_dependency_ends_although_its_reason_changes)
{
    const struct mix_result result = mix_run(UINT64_C(9007199254740181), NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST(what_if_lets_a_task_follow_its_data_to_an_unfit_host)
{
    const struct mix_result result = mix_run_unfit(330313, NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST(what_if_ends_a_rebalancing_when_the_leader_does)
{
    const struct mix_result result = mix_run_mirrors(410013, NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST(what_if_ends_although_a_move_stands_still_beside_standby_copies)
{
    ck_assert_str_eq(mix_run(UINT64_C(16580583595096), NULL).broken, "");
}

TEST(what_if_names_the_successor_that_runs_while_an_update_waits)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(54364710554539), NULL).broken, "");
}

/* Restored managers give the address to another host, and a verdict comes just before a check. */
TEST_LOOP(the_floating_address_comes_to_rest, 0, 2)
{
    ck_assert_str_eq(mix_run_unfit(_i == 0 ? 700044 : 700810, NULL).broken, "");
}

/* One member of the cycle is stopped, or has no replicas. */
TEST_LOOP(what_if_promises_no_order_in_a_broken_cycle, 0, 2)
{
    const struct mix_result result = mix_run(_i == 0 ? 300036 : UINT64_C(9007199254740048), NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST_LOOP(a_lost_disk_leaves_no_record_on_its_host, 0, 2)
{
    ck_assert_str_eq(mix_run_mirrors(_i == 0 ? 5000056 : 5001194, NULL).broken, "");
}

TEST(a_lost_disk_leaves_no_record_although_its_removal_begins_late)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10000000000300218), NULL).broken, "");
}

TEST(a_removed_node_keeps_a_pruned_copy_of_other_data)
{
    ck_assert_str_eq(mix_run_releases(61053103, NULL).broken, "");
}

TEST(a_disk_brings_back_a_pruned_copy_of_other_data)
{
    ck_assert_str_eq(mix_run(72000381, NULL).broken, "");          /* a clone */
    ck_assert_str_eq(mix_run_releases(72009037, NULL).broken, ""); /* a snapshot */
    ck_assert_str_eq(mix_run_mirrors(72033589, NULL).broken, "");  /* it was unmounted */
}

TEST(a_snapshot_brings_back_a_block_that_a_comparison_has_repaired)
{
    ck_assert_str_eq(mix_run(72000027, NULL).broken, "");
    ck_assert_str_eq(mix_run_unfit(72002389, NULL).broken, "");
    ck_assert_str_eq(mix_run_mirrors(72016307, NULL).broken, "");
}

TEST(no_older_copy_is_advised_while_a_side_of_the_mirror_may_return)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(17583830431325), NULL).broken, "");
}

TEST(restored_managers_can_use_a_disk_that_hung_when_they_started)
{
    ck_assert_str_eq(mix_run_mirrors(72001025, NULL).broken, "");
}

TEST(a_deleted_mirror_goes_although_an_incomplete_disk_is_left)
{
    ck_assert_str_eq(mix_run(UINT64_C(35608812770571), NULL).broken, "");
}

TEST(a_mirror_that_a_leftover_disk_has_brought_back_goes_with_that_disk)
{
    ck_assert_str_eq(mix_run_mirrors(61021041, NULL).broken, "");
}

TEST_LOOP(a_late_task_gets_a_node_beside_the_next_one, 0, 2)
{
    ck_assert_str_eq(mix_run_mirrors(_i == 0 ? 9100093 : 61011087, NULL).broken, "");
}

TEST(what_if_lets_an_update_miss_its_deadline_after_a_failover)
{
    ck_assert_str_eq(mix_run_mirrors(61031489, NULL).broken, "");
}

/* A current side has yet to report that it is whole, or a restore is running. */
TEST(what_if_is_not_compared_during_another_change)
{
    ck_assert_str_eq(mix_run_releases(61003236, NULL).broken, "");
    ck_assert_str_eq(mix_run_unfit(61012200, NULL).broken, "");
    ck_assert_str_eq(mix_run_mirrors(5000822, NULL).broken, "");
}

TEST(a_failover_takes_the_later_of_two_passes_that_completed_unnoticed)
{
    ck_assert_str_eq(mix_run_releases(71011754, NULL).broken, "");
}

TEST(a_failover_to_a_superseded_copy_takes_the_other_volumes_back)
{
    ck_assert_str_eq(mix_run(72020626, NULL).broken, "");
}

TEST(an_operators_rollback_from_unready_tasks_is_not_blamed_on_the_leader)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(20204725454596), NULL).broken, "");
}

TEST(a_network_that_has_never_worked_anywhere_fails_no_release)
{
    ck_assert_str_eq(mix_run_releases(73001811, NULL).broken, "");
    ck_assert_str_eq(mix_run_unfit(73002206, NULL).broken, "");
}

TEST(a_clone_of_a_failovers_source_may_replace_its_target)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10003897346230028), NULL).broken, "");
}

TEST(the_retry_of_a_run_waits_for_a_task_on_a_hung_engine)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10055500000006189), NULL).broken, "");
}

TEST(the_refusal_of_a_failover_ends_when_the_host_is_back)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10075103087460036), NULL).broken, "");
}

TEST(the_advice_to_fail_over_follows_the_affinities_of_a_volumes_other_users)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10024539641200009), NULL).broken, "");
}

TEST(the_scheduler_tells_when_its_new_advice_is_not_stored_yet)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10073053778580108), NULL).broken, "");
}

TEST(a_lost_mirror_that_no_service_asks_for_is_only_a_notice)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10068152158640190), NULL).broken, "");
}

TEST(a_copy_that_two_merged_records_list_is_pruned_once)
{
    ck_assert_str_eq(mix_run_releases(5601759, NULL).broken, "");
}

TEST(a_move_that_is_turned_back_waits_for_its_mirror)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(68769338056077), NULL).broken, "");
}

TEST(a_claim_on_a_volume_that_was_never_created_follows_the_mirror)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(38714455876251), NULL).broken, "");
}

TEST(an_operator_may_fail_over_to_what_another_replica_has_left)
{
    ck_assert_str_eq(mix_run(UINT64_C(8713718425476), NULL).broken, "");
}

TEST(a_restore_finds_volumes_that_are_together_only_under_earlier_names)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(32132903304185), NULL).broken, "");
}

TEST(a_repeated_recovery_starts_a_service_that_an_older_state_has_under_another_id)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(7350000257), NULL).broken, "");
}

TEST(a_restore_overtakes_the_removal_of_what_a_move_has_left_on_a_mirror)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(89312460872083), NULL).broken, "");
}

TEST_LOOP(seeds_that_have_failed_in_releases_and_plans_pass, 0, 7)
{
    static const uint64_t seeds[] = {
        85002046,       /* a moved task started before its migration */
        87043475779774, /* a migration was retried for ever, and so the watch never ended */
        41399672996553, /* a rollback waited for a dependency that was rolled back too */
        72031472,       /* an update completed although no task of it became ready */
        91000674,       /* a take-back returned to a migration that had run */
        83004005,       /* a plan named the moves of a rebalancing */
        61053029,       /* so did what-if */
    };

    ck_assert_str_eq(mix_run_releases(seeds[_i], NULL).broken, "");
}

TEST(what_if_names_no_canary_of_an_update_under_way)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10088130000031005), NULL).broken, "");
}

TEST(a_host_fails_just_before_the_verdict_on_a_repair)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10065353371020139), NULL).broken, "");
}

TEST(a_migration_that_a_rotation_has_interrupted_stays)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10088130000001067), NULL).broken, "");
}

TEST(a_plan_names_no_rebalancing_of_another_service)
{
    ck_assert_str_eq(mix_run(910228, NULL).broken, "");
}

TEST(what_if_names_no_move_of_a_rebalancing)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10044481671220090), NULL).broken, "");
}

TEST(a_scheduled_run_begins_at_the_moment_of_a_loss)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10019506562280142), NULL).broken, "");
}

TEST(a_busy_site_gets_its_release_back_if_the_former_version_serves_nothing)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10075461497740034), NULL).broken, "");
}

TEST(a_take_back_leaves_a_migration_whose_former_version_hangs)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10064316132648886), NULL).broken, "");
}

TEST(a_repair_is_deployed_while_the_broken_version_begins_to_crash)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10043964806404839), NULL).broken, "");
}

TEST(a_restore_that_has_replaced_a_volume_unreported_can_be_repeated)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10077109799770068), NULL).broken, "");
}

TEST(a_lost_mirror_that_restored_managers_know_again_goes_with_the_next_prune)
{
    ck_assert_str_eq(mix_run(UINT64_C(10072207101610236), NULL).broken, "");
}

TEST(a_trial_does_not_block_the_repair_that_waits_for_it)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10049651967480069), NULL).broken, "");
    ck_assert_str_eq(mix_run_releases(UINT64_C(10017375926820117), NULL).broken, "");
    ck_assert_str_eq(mix_run_releases(UINT64_C(10091234500000821), NULL).broken, "");
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10014149555190073), NULL).broken, "");
}

TEST(a_move_just_before_a_bad_release_does_not_make_it_a_repair)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10030923363080023), NULL).broken, "");
}

TEST(a_quiet_site_does_not_blame_a_release_for_its_old_tasks)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(33882326190296), NULL).broken, "");
}

TEST(a_rollback_without_replicas_proves_no_migration)
{
    ck_assert_str_eq(mix_run_releases(94100315, NULL).broken, "");
    ck_assert_str_eq(mix_run(UINT64_C(100000000000000487), NULL).broken, "");
}

TEST(a_returning_host_gets_no_task_whose_secret_was_removed)
{
    ck_assert_str_eq(mix_run(UINT64_C(66422656475802), NULL).broken, "");
}

TEST(a_take_back_returns_to_the_secret_that_a_paused_service_had)
{
    ck_assert_str_eq(mix_run(UINT64_C(13651936958959), NULL).broken, "");
}

TEST(a_successor_gets_a_node_while_the_drain_gives_up)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10020221884460098), NULL).broken, "");
}

TEST(an_update_overtakes_the_stop_of_a_failed_release)
{
    ck_assert_str_eq(mix_run(94200060, NULL).broken, "");
}

TEST(the_stop_of_a_database_is_excused_without_a_history_of_tasks)
{
    ck_assert_str_eq(mix_run_releases(83001157, NULL).broken, "");
}

/* A host stays away in its turn, and one shuts down while another is drained. */
TEST(the_rules_hold_while_hosts_are_patched)
{
    ck_assert_str_eq(mix_run(UINT64_C(100000000000000089), NULL).broken, "");
    ck_assert_str_eq(mix_run_releases(UINT64_C(10000000000600473), NULL).broken, "");
    ck_assert_str_eq(mix_run(UINT64_C(10026648613160028), NULL).broken, "");
}

TEST(a_volume_that_moved_right_after_a_failover_is_advised_its_best_copy)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10023797060760121), NULL).broken, "");
}

TEST(no_failover_is_advised_before_a_host_that_has_joined_again_reports)
{
    ck_assert_str_eq(mix_run(UINT64_C(10039338225100158), NULL).broken, "");
}

TEST(a_drain_relies_only_on_a_refusal_that_still_holds)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10077120000000025), NULL).broken, "");
    ck_assert_str_eq(mix_run_releases(UINT64_C(10027639683860097), NULL).broken, "");
}

TEST(a_backup_from_before_a_rename_brings_the_former_data_back)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10035687217440017), NULL).broken, "");
}

TEST(a_restore_brings_parted_volumes_together)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10091240000001097), NULL).broken, "");
}

TEST(the_restore_of_an_almost_empty_state_keeps_the_last_full_backup)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10026272446508815), NULL).broken, "");
}

TEST(a_recovery_outlasts_the_run_of_a_later_restore)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10088130000034056), NULL).broken, "");
}

TEST(a_restore_fails_for_a_volume_whose_backups_the_next_owner_has_removed)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10023595618447448), NULL).broken, "");
}

TEST(volumes_that_are_in_no_backup_together_are_not_restored)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10033236813880121), NULL).broken, "");
}

TEST(a_recovery_that_has_brought_a_part_back_can_be_repeated_after_a_night)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10042688017740047), NULL).broken, "");
}

TEST(a_wrong_clock_makes_no_recovery_report_accepted_data)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10091550000000467), NULL).broken, "");
}

TEST(the_next_owner_need_not_keep_a_state_for_a_former_one)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10073500000040192), NULL).broken, "");
    ck_assert_str_eq(mix_run_months(UINT64_C(10066858193360070), NULL).broken, "");
}

TEST(a_backup_from_before_a_take_over_brings_the_former_data_back)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10025102995380059), NULL).broken, "");
}

TEST(a_restore_that_has_replaced_only_a_part_can_be_repeated)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10000000772000335), NULL).broken, "");
}

TEST(a_failed_recovery_does_not_let_the_last_usable_state_expire)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10006034824000036), NULL).broken, "");
}

TEST(a_quick_scaling_leaves_no_second_claim)
{
    ck_assert_str_eq(mix_run(UINT64_C(10079162515980040), NULL).broken, "");
}

TEST(a_rollback_withdraws_the_waiting_task_of_its_second_slot)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10066992158080161), NULL).broken, "");
}

TEST(a_drain_gives_up_at_the_progress_deadline_under_a_clock_that_is_behind)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10076422816040090), NULL).broken, "");
}

TEST(many_overlapping_runs_that_fail_each_keep_their_history)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10058810150520162), NULL).broken, "");
}

TEST(rotations_do_not_retry_the_image_of_a_paused_rollback)
{
    ck_assert_str_eq(mix_run(UINT64_C(10000000772001108), NULL).broken, "");
}

TEST(a_drain_goes_on_beside_a_replica_that_cannot_leave_an_unfit_host)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10070508131176012), NULL).broken, "");
}

TEST(a_drain_waits_for_a_replica_that_can_leave_an_unfit_host)
{
    ck_assert_str_eq(mix_run_unfit(UINT64_C(10076422816040117), NULL).broken, "");
}

TEST(a_take_back_finds_the_last_completed_revision_after_ten_unfinished_ones)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10023346606180062), NULL).broken, "");
}

TEST(a_new_replica_gets_the_current_version_once_the_last_proven_secret_is_removed)
{
    ck_assert_str_eq(mix_run(UINT64_C(10038762487620073), NULL).broken, "");
}

TEST(a_move_keeps_the_version_of_a_task_that_has_just_made_room)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10055971025300178), NULL).broken, "");
}

TEST(a_failover_keeps_a_new_standby_copy_that_was_never_reported)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10064316132648720), NULL).broken, "");
}

/* The node of the copy is drained, or not ready. */
TEST_LOOP(an_advised_failover_is_accepted, 0, 2)
{
    ck_assert_str_eq(mix_run(_i == 0 ? 10000000000777086 : 10000000000777074, NULL).broken, "");
}

TEST(a_lost_mirror_keeps_its_replaced_copies)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10055349217240145), NULL).broken, "");
}

TEST(an_original_that_returns_after_its_restored_copy_is_a_problem)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10020296900020173), NULL).broken, "");
}

TEST(no_older_copy_is_advised_while_the_host_of_a_newer_one_is_only_disconnected)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10010555419760131), NULL).broken, "");
}

TEST(status_says_how_to_end_a_deleted_mirror_whose_disk_is_not_attached)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10077419112000030), NULL).broken, "");
    ck_assert_str_eq(mix_run_releases(UINT64_C(10008101302620033), NULL).broken, "");
}

TEST(the_backups_of_a_removed_volume_go_beside_another_volume_of_its_name)
{
    ck_assert_str_eq(mix_run_months(UINT64_C(10062159618449577), NULL).broken, "");
}

TEST(what_if_ends_while_a_standby_copy_of_a_waiting_task_is_refreshed)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10046746592326184), NULL).broken, "");
}

TEST(an_anti_affinity_does_not_take_a_mirrors_hosts)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10022361338674352), NULL).broken, "");
}

TEST(a_replaced_copy_is_used_that_had_caught_up_unreported)
{
    ck_assert_str_eq(mix_run(UINT64_C(10000194382793773), NULL).broken, "");
}

TEST(a_stack_comes_back_without_the_migration_that_failed_late)
{
    ck_assert_str_eq(mix_run_months(53, NULL).broken, "");
}

TEST(restored_managers_can_use_a_stale_copy_that_is_not_attached)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10030993381180059), NULL).broken, "");
}

TEST(restored_managers_adopt_a_leftover_disk_from_a_snapshot)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10030993381180095), NULL).broken, "");
}

TEST(a_restore_can_be_repeated_after_the_move_that_has_refused_it)
{
    ck_assert_str_eq(mix_run_mirrors(UINT64_C(10044957307434984), NULL).broken, "");
}

TEST(a_version_whose_task_never_got_a_node_has_written_nothing)
{
    ck_assert_str_eq(mix_run(UINT64_C(10026621624576671), NULL).broken, "");
}

TEST(a_replica_is_updated_after_a_drain_has_taken_its_running_successor)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10056011231260131), NULL).broken, "");
}

TEST(a_started_service_whose_dependency_was_rolled_back_runs_when_it_is_sent_again)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10054137359530137), NULL).broken, "");
}

TEST(a_move_onto_a_mirror_leaves_no_second_record_of_an_empty_namesake)
{
    ck_assert_str_eq(mix_run_releases(UINT64_C(10073766157491939), NULL).broken, "");
}

TEST(a_task_on_a_lost_host_does_not_keep_its_slot_beside_another_outdated_version)
{
    ck_assert_str_eq(mix_run(UINT64_C(10028968126194384), NULL).broken, "");
}

TEST(a_plan_leaves_out_the_move_of_another_service_that_is_under_way)
{
    ck_assert_str_eq(mix_run(UINT64_C(10011987511896890), NULL).broken, "");
}

TEST(a_seed_takes_the_same_course_again)
{
    ck_assert_uint_eq(mix_run(2, NULL).store_hash, mix_run(2, NULL).store_hash);
}
