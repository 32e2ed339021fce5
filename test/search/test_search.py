#!/usr/bin/python3
"""Checks the search's pure parts: each rule speaks for its fault and only then, and scripts survive their text."""
import sys
import unittest
from datetime import datetime, timezone

import judge
import script as scripts
from hosts import fault_names
from judge import Request, Result
from project import Files, read_apps
from steps import Steps

T = 1_800_000_000


def traffic(*periods):
    """Makes two requests a second from T on. A period is its seconds and their result."""
    results = [result for seconds, result in periods for _ in range(2 * seconds)]
    return [Request(T + i / 2, T + i / 2 + 0.1, result, '1' * result.isdigit()) for i, result in enumerate(results)]


def entry(second, kind, text, name='shop', lasts=0):
    began, ended = (datetime.fromtimestamp(T + second + more, timezone.utc).isoformat() for more in (0, lasts))
    return {'StartedAt': began, 'EndedAt': ended, 'Type': kind, 'Text': text, 'Summary': text,
            'Kind': text.split()[0], 'Name': name}


def printed(*parts, status=0, ended=0, words=('status',), err=''):
    return Result(list(words), 0, ended, status, ''.join(text for _, text in parts), err, list(parts))


class Rules(unittest.TestCase):
    def test_data_needs_every_store(self):
        listing = 'rows a\nrows b\nuploads a\nuploads c\n'
        self.assertEqual(judge.lost_entries({'a', 'b'}, listing, ['rows', 'uploads']), {'uploads': {'b'}})
        self.assertEqual(judge.lost_entries({'a'}, listing, ['rows', 'uploads']), {})

    def test_forecast(self) -> None:
        text = 'The disk of /var/lib/docker/volumes will be full in about 3 days, mostly from volume shop_data.'
        status = {'Upcoming': [{'Code': 'node-disk-filling', 'Name': 'm2', 'Explanation': text}]}
        self.assertEqual([judge.notice_of_disk(status, host) for host in ('m1', 'm2')], ['', text])
        self.assertFalse(judge.late_forecast(text, 'shop_data', 200))
        for wrong in (('', 'shop_data', 200), (text, 'shop_data', 20), (text, 'shop', 200)):
            self.assertTrue(judge.late_forecast(*wrong))

    def test_growth(self) -> None:
        self.assertIn('24, 54 and 84', judge.keeps_growing('files', list(range(10, 100))))
        for values in ([min(step, 30) for step in range(90)], [step % 30 for step in range(90)], list(range(25))):
            self.assertIsNone(judge.keeps_growing('files', values))
        self.assertIsNone(judge.keeps_growing('files of kept logs', list(range(10001))))
        self.assertIn('10001', judge.keeps_growing('files of kept logs', [10001, 5]))

    def test_older_checkout(self):
        line = 'shop is protected: this checkout lacks commit 1a2b3c4d, on which revision 2 is based\n'
        asked, warned = printed((0, line), status=1), printed((0, 'Warning: ' + line), err='Warning: ' + line)
        self.assertIsNone(judge.misses_checkout(asked, at_terminal=True))
        self.assertIsNone(judge.misses_checkout(warned, at_terminal=False))
        self.assertTrue(judge.misses_checkout(warned, at_terminal=True))
        self.assertTrue(judge.misses_checkout(printed(), at_terminal=False))
        self.assertTrue(judge.blames_checkout(warned, {'1a2b3c4d'}.__contains__))
        self.assertIsNone(judge.blames_checkout(warned, set().__contains__))

    def test_code(self):
        got = [Request(0, 0, '200', '2', 'setting-1'), Request(0, 0, '503')]
        self.assertIsNone(judge.wrong_code(got, {Files(version=1), Files(version=2)}))
        self.assertIn('version 2', judge.wrong_code(got, {Files(version=1)}))
        self.assertIn('setting-1', judge.wrong_code(got, {Files(version=2, setting=3)}))

    def test_harm_needs_served_visitors_before_and_no_later_event(self):
        rollback = [entry(20, 'release', 'project shop was rolled back')]
        worse = traffic((20, '201'), (40, '500'))
        self.assertIn('rolled back', judge.made_worse(worse, rollback, T, T + 60))
        self.assertIsNone(judge.made_worse(worse, rollback, T + 21, T + 60))
        self.assertIsNone(judge.made_worse(worse, [entry(20, 'release', 'project shop was deployed')], T, T + 60))
        self.assertIsNone(judge.made_worse(traffic((60, '500')), rollback, T, T + 60))
        self.assertIsNone(judge.made_worse(traffic((20, '201'), (10, '500'), (30, '201')), rollback, T, T + 60))

    def test_errors_of_a_new_version_are_blamed_only_on_a_rollback(self):
        worse, fit = traffic((20, '201'), (40, '500')), [entry(20, 'verdict', 'node m1 became fit again')]
        self.assertIn('fit again', judge.made_worse(worse, fit, T, T + 60))
        for request in judge.failures(worse):
            request.version = '2'
        self.assertIsNone(judge.made_worse(worse, fit, T, T + 60, {'2'}))
        self.assertTrue(judge.made_worse(worse, fit, T, T + 60, {'3'}))
        rollback = [entry(20, 'release', 'project shop was rolled back')]
        self.assertTrue(judge.made_worse(worse, rollback, T, T + 60, {'2'}))

    def test_writes_are_not_given_up_while_visitors_are_served(self):
        advice = "'ctl stack rollback --to 1 --with-data shop' returns"
        self.assertTrue(judge.gives_up_writes(traffic((20, '201')), advice))
        self.assertIsNone(judge.gives_up_writes(traffic((20, '500')), advice))
        self.assertIsNone(judge.gives_up_writes(traffic((20, '201')), 'Next: ctl why shop_migrate'))

    def test_what_if_names_what_was_set_aside(self):
        copies = [{'ID': 'c0ffee', 'Name': 'db', 'Kind': 'superseded', 'Node': 'm2'}]
        self.assertTrue(judge.hides_aside(copies, 'm2', 'No volume or image would be out of reach.'))
        self.assertIsNone(judge.hides_aside(copies, 'm2', 'db on m2, copy c0ffee'))
        self.assertIsNone(judge.hides_aside(copies, 'm3', ''))

    def test_a_move_is_a_known_cause(self):
        problem = {'Code': 'requests-failing', 'Name': 'web', 'Explanation': 'The cause is not known.'}
        self.assertTrue(judge.disowns_outage([problem]))
        self.assertIsNone(judge.disowns_outage([problem | {'Explanation': 'Possible cause: db is stopped.'}]))

    def test_status_may_exit_with_0_in_an_outage_only_if_it_names_a_stopped_service(self):
        stopped = (0, 'No problem is known, but 1 service is stopped: shop_front.')
        self.assertTrue(judge.calls_all_well(printed((0, 'The cluster is healthy: 3 nodes, 5 services.')), 'shop'))
        self.assertFalse(judge.calls_all_well(printed(stopped), 'shop'))
        self.assertTrue(judge.calls_all_well(printed(stopped), 'blog'))
        self.assertTrue(judge.calls_all_well(printed(stopped, words=('why', 'shop_front')), 'shop'))

    def test_status_is_asked_only_in_an_outage_that_goes_on(self):
        self.assertTrue(judge.have_failed_for(traffic((10, '201'), (40, '500')), 30, T + 50))
        self.assertFalse(judge.have_failed_for(traffic((25, '201'), (25, '500')), 30, T + 50))
        self.assertFalse(judge.have_failed_for(traffic((45, '500'), (5, '201')), 30, T + 50))

    def test_dry_run(self):
        plan = {'Incomplete': '', 'Services': [{'Tasks': [{'Action': 'replace', 'OldTask': 'a'}]}]}
        before = {'a': 'shop_api.1', 'b': 'shop_db.1'}
        self.assertIsNone(judge.differs_from_plan(plan, before, {'b': 'shop_db.1', 'c': 'shop_api.1'}))
        self.assertIn('shop_db', judge.differs_from_plan(plan, before, {}))
        self.assertIn('[]', judge.differs_from_plan(plan, before, before))

    def test_advice(self):
        text = ('Run \'ctl network check ingress\', or "ctl route logs \'a.test\'". ctl says so.\n'
                '  ctl volume undelete shop\nTo go back: ctl stack rollback shop\n')
        self.assertEqual(judge.printed_commands(text), [
            ['network', 'check', 'ingress'], ['route', 'logs', 'a.test'], ['volume', 'undelete', 'shop'],
            ['stack', 'rollback', 'shop']])
        self.assertIsNone(judge.refused(printed((0, 'A path fails.'), status=1, words=['network', 'check'])))
        self.assertIn('exits', judge.refused(printed((0, 'no such service'), status=1, words=['service', 'logs'])))
        self.assertIn('exits', judge.refused(printed((0, 'refused'), status=1, words=['stack', 'rollback'])))

    def test_the_next_command_is_the_advice(self):
        self.assertEqual(judge.advice("See 'ctl info'.\r\n    Next: ctl why web\r\n"), [['why', 'web']])
        self.assertEqual(judge.advice("See 'ctl info'.\nNext: df -h\n"), [])
        self.assertEqual(judge.advice("See 'ctl info'.\n"), [['info']])

    def test_a_paused_update_has_one_command(self):
        back = 'ctl service rollback --to 1 web'
        same, other = f'Next: {back}\n', 'Next: ctl stack rollback shop\n'
        self.assertIsNone(judge.differing_advice(same, 'Next: ctl why db\n' + same, {back: same}))
        self.assertIsNone(judge.differing_advice('', '', {'ctl why web': ''}))
        for up in ('', other, "Or run 'ctl service update web'.\n" + same):
            self.assertIn('"up"', judge.differing_advice(up, same, {back: same}))
        self.assertIn('"why"', judge.differing_advice(same, same, {back: other}))
        self.assertIn('"status"', judge.differing_advice(same, '', {back: same}))

    def test_story_has_each_outage_at_its_time(self):
        requests = traffic((100, '201'), (20, '500'))
        release = entry(99, 'release', 'project shop was deployed')
        failed = 'service shop_front failed 40 of 40 requests'
        self.assertIsNone(judge.untold_outage(requests, [release, entry(101, 'failed-requests', failed)]))
        self.assertIn('no failed', judge.untold_outage(requests, [release, entry(5, 'failed-requests', failed)]))
        folded, earlier = entry(5, 'failed-requests', failed, lasts=115), entry(60, 'release', 'project a was deployed')
        self.assertIsNone(judge.untold_outage(requests, [folded]))
        self.assertIn('no failed', judge.untold_outage(requests, [folded, earlier, release]))
        self.assertIn('nothing', judge.untold_outage(traffic((100, '201'), (20, 'TimeoutError')), [earlier]))
        self.assertIsNone(judge.untold_outage(traffic((100, '201'), (5, '500')), []))

    def test_story_folds_no_outages_across_a_lost_host(self):
        folded = entry(0, 'failed-requests', 'service a failed', lasts=32) | {'Count': 2}
        for second, code, wrong in ((19, 'node-disconnected', True), (5, 'node-down', False), (19, 'fit', False)):
            host = entry(second, 'problem', 'node m1 was away', 'm1') | {'Code': code}
            self.assertEqual(wrong, judge.untold_outage([], [folded, host]) is not None)

    def test_story_invents_nothing(self):
        lost, failed = entry(5, 'move', 'node m1 was lost', 'm1'), entry(5, 'failed-requests', 'service a failed')
        self.assertIn('no fault', judge.invented_event([], [lost], T, {'m2'}))
        self.assertIsNone(judge.invented_event([], [lost], T, {'m1'}))
        self.assertIn('no request', judge.invented_event(traffic((20, '201')), [failed], T, set()))
        self.assertIsNone(judge.invented_event(traffic((20, '500')), [failed], T, set()))

    def test_silence(self):
        self.assertIn('31 s', judge.silence(printed((1, 'db: starting\ndb: running\n'), (20, '\n'), ended=32)))
        self.assertIn('40 s', judge.silence(printed((40, 'Done.\n'), ended=40)))
        self.assertIsNone(judge.silence(printed((1, 'api: starting\ndb: running\n'), ended=90)))
        self.assertIsNone(judge.silence(printed((1, 'a\n'), (29, 'b\n'), ended=58)))

    def test_releases_differ_only_in_what_scripts_notice(self):
        former = printed((0, 'Task 5gllxys7teip runs on m1 since 19:45:28\n'))
        self.assertEqual(list(judge.differences(former, printed((0, 'Task 9fexj4uq2kae runs on w1 since 7:00\n')))), [])
        found = list(judge.differences(former, printed((0, 'Done\n'), status=2, err='Note\n')))
        self.assertEqual(len(found), 4, found)


class Scripts(unittest.TestCase):
    def test_each_drawn_script_is_read_back_and_every_action_is_drawn(self):
        apps, faults, actions = read_apps(), fault_names(), set()
        for seed in range(200):
            script = scripts.draw(seed, apps, faults, harmless=seed % 10 == 0)
            self.assertEqual(scripts.parse(str(script)), script)
            scripts.check(script, apps, faults)
            actions |= {'do_' + step.first.split()[0].replace('-', '_') for step in script.steps}
        self.assertEqual(actions, {name for name in vars(Steps) if name.startswith('do_')})

    def test_a_wrong_line_is_named(self):
        with self.assertRaisesRegex(ValueError, 'line 3'):
            scripts.parse('application shop\nup\nup + 3s explode\n')

    def test_a_step_that_would_test_nothing_is_refused(self):
        for step in ('up + 1s fault powr data', 'release erors', 'migrate add'):
            with self.assertRaises(ValueError):
                scripts.check(scripts.parse(f'application blog\n{step}\n'), read_apps(), ['power_cut'])

    def test_shortening_keeps_what_the_failure_needs(self):
        def still_fails(script):
            return {'staging', 'edit'} <= {step.first for step in script.steps}

        script = scripts.parse('application shop\n' + 'up\n' * 9 + 'staging\n' + 'prune\n' * 3 + 'edit\n')
        self.assertEqual(str(list(scripts.shorten(script, still_fails))[-1]), 'application shop\nstaging\nedit\n')


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures + result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(failed > 0)
