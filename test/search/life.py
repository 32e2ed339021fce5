"""Plays a script on a real cluster, and applies the rules of judge.py after each step."""
import random
import re
import time
from dataclasses import dataclass, field, replace

import judge
from hosts import HERE, Laptop, Stuck, wait_until
from project import Checkout
from steps import Steps
from visitors import FLOATING, SITE, Visitors, in_background

WATCH_S = 45  # for which the team lets Skep heal a lasting fault
RETURN_S = 60  # within which visitors must be served once nothing is broken, beside the application's own start
REST_S = 150  # the manual lets failed requests stay a problem for 90 s


@dataclass
class Failure:
    number: int
    rule: str
    text: str


@dataclass
class Scene:
    """What the team knows about the step under way. Its actions fill it in."""
    began: float
    given: set  # the files that visitors may get at its end
    former: frozenset = frozenset()  # those of the step before
    is_alone: bool = True
    has_reboot: bool = False  # as its second action
    is_safe: bool = False  # the manual says that it fails no request
    is_team_at_fault: bool = False  # the team's own act may keep the site down, until it deploys a correction
    needs_correction: bool = False
    promise: str = ''  # who has said that visitors get through this without the team
    least_s: int = 3  # for which it is watched, because its effect may come late
    return_s: int = RETURN_S
    last_event: float = 0  # the time of the latest command or fault
    last_fault: float = 0  # what visitors got before it says nothing about Skep's reaction
    failed_command: str = ''  # what that has printed
    entries_to_keep: set = None  # in the database's store, if the loss of its others was announced
    mends: list = field(default_factory=list)


class Life(Steps):
    def __init__(self, script, app, lab, folder, log):
        self.script, self.app, self.lab, self.folder, self.log = script, app, lab, folder, log
        self.name = app['name']
        self.is_protected = 'protected' in script.traits
        self.is_unshared = 'unshared' in script.traits and 'unshared_edits' in app
        if self.is_unshared:
            self.app = app | {'edits': app.get('edits', []) + app['unshared_edits']}
        if 'released' not in script.traits:
            edits = app.get('new_edits', []) + app.get('protected_edits', []) * self.is_protected
            self.app = self.app | {'edits': self.app.get('edits', []) + edits}
        self.server = f'{self.name}_{app["server"]}'
        self.failures, self.commands = [], []
        self.number, self.visitors = 0, None
        self.is_closed = True  # the team has taken the project down
        self.lasting_problems, self.worked_at = set(), 0
        self.sizes = {}  # of each kind, after each step

    def fail(self, rule, text):
        if text:
            self.failures.append(Failure(self.number, rule, text))
            self.log(f'FAILED {rule}: {text}')

    def ctl(self, *words, checkout=None, seconds=None, answer='n'):
        """Runs a command as a member of the team does. The judge's own questions go to the laptop directly."""
        at_terminal, number = 'terminal' in self.script.traits, self.number
        self.scene.last_event = time.time()
        result = self.laptop.run(*words, folder=(checkout or self.main).folder, seconds=seconds,
                                 answer=answer * at_terminal)
        self.commands.append((number, result))
        self.log(f'$ {result}  # began {judge.clock(result.began)}, exits with {result.status}\n{result.text}')
        # Routine remarks appear only at a terminal.
        self.fail('silence', at_terminal and judge.silence(result, self.lab.patience))
        return result

    def must(self, *words, **options):
        result = self.ctl(*words, **options)
        if result.status != 0:
            raise Stuck(f'"{result}" exits with {result.status}: {result.last_line}')
        return result

    def wait(self, seconds, condition, pause=1):
        return wait_until(seconds * self.lab.patience, condition, pause)

    def requests(self, since=None):
        return judge.between(self.visitors.requests, since or self.scene.began)

    def are_served(self):
        """Tells whether the visitors' latest requests have succeeded, and none hangs."""
        count, age_s = (2, 20) if self.visitors.traffic == 'quiet' else (12 // self.lab.patience, 4)
        latest = self.requests(max(self.scene.last_event, time.time() - age_s * self.lab.patience))[-count:]
        return len(latest) == count and not judge.failures(latest)

    def site_works(self):
        """The team tries its site, often enough to reach every replica."""
        if works := all(self.visitors.visit().ok for _ in range(6)):
            self.worked_at = time.time()
        return works

    def open_problems(self):
        [status] = self.laptop.ask('status')
        return status['Problems']

    def problems(self):
        return {f'{problem["Code"]} {problem["Name"]}' for problem in self.open_problems()}

    def story(self):
        [status] = self.laptop.ask('status', '--since', '1h')
        return [entry for entry in status['Timeline']['Entries'] if entry['Stack'] in ('', self.name)]

    def diagnose(self, answer=''):
        """With an answer, the commands run at a terminal."""
        routed = f'{self.name}_{self.app["route"].partition(":")[0]}'
        return [self.laptop.run(*words, answer=answer, seconds=30 * self.lab.patience)
                for words in (['status'], ['why', routed])]

    # ---- the rules that need questions ----

    def watch_status(self):
        """Runs beside the steps, and asks once in each outage of half a minute."""
        def is_outage():
            # Skep cannot tell a wrong redirect, such as WordPress's to its installer, from a right one.
            recent = [replace(request, result='200') if request.result == '302' else request
                      for request in judge.between(self.visitors.requests[-400:], self.worked_at)]
            return not self.is_closed and judge.have_failed_for(recent, 30 * self.lab.patience, time.time())

        while not self.visitors.ended.wait(1):
            if not is_outage():
                continue
            began = time.time()
            content = [result for result in self.diagnose(answer='n') if judge.calls_all_well(result, self.name)]
            asked = time.time()
            self.wait(20, lambda: self.requests(asked))
            for result in content * (judge.mostly_fail(self.requests(asked)) and self.worked_at < began):
                self.log(f'$ {result}\n{result.text}')
                self.fail('status', f'"{result}" has no problem, although {judge.describe(self.requests(asked - 38))}')
            wait_until(3600, lambda: not is_outage() or self.visitors.ended.is_set())

    def check_rest(self):
        def is_at_rest():
            nonlocal results
            results = self.diagnose()
            # Skep asks whether other data is intended, and whether a lost volume without a service is still needed.
            # The team has just checked its data.
            details = [problem['Detail'] for problem in self.open_problems()] if results[0].status == 2 else []
            for words in judge.printed_commands('\n'.join(details)):
                if words[:2] == ['backup', 'accept']:
                    self.fail('advice', judge.refused(self.ctl(*words)))
                elif words[:2] == ['volume', 'release'] and any('nobody needs' in detail and words[2] in detail
                                                                for detail in details):
                    self.fail('advice', judge.refused(self.ctl(*words, '--yes')))
            return not any(result.status for result in results) or self.lasting_problems >= self.problems() != set()

        results = []
        if not self.wait(REST_S, is_at_rest, pause=2):
            self.lasting_problems = self.problems()
            result = next(result for result in results if result.status)
            self.log(f'$ {result}\n{result.text}')
            self.fail('status', f'nothing is broken, but "{result}" stays at {result.status}: '
                                f'{", ".join(sorted(self.lasting_problems))}')

    def check_data(self):
        def is_listed():
            nonlocal listing
            request, listing = self.visitors.ask('/entries')
            return request.ok

        due, listing, to_keep = self.visitors.acknowledged(), '', self.scene.entries_to_keep
        if not self.wait(RETURN_S, is_listed):
            raise Stuck('the application does not list its entries')
        for store, entries in judge.lost_entries(due, listing, self.app['stores']).items():
            self.visitors.expect_only(self.visitors.acknowledged() - entries)
            if entries := entries & to_keep if to_keep is not None and store == self.app['stores'][0] else entries:
                self.fail('data', f'{len(entries)} of {len(due)} acknowledged entries are not in "{store}", '
                                  f'such as {min(entries)}')

    def check_code(self, former=frozenset()):
        def wrong():
            history = self.laptop.ask('stack', 'history', self.name)
            if any(row['Outcome'] == 'rolled back' and judge.time_of(row['Time']) > scene.began for row in history):
                scene.given, scene.needs_correction = scene.given | former, True
            return judge.wrong_code([self.visitors.ask('/')[0] for _ in range(6)], scene.given)

        scene = self.scene
        # A host that was away needs a moment to stop its outdated tasks.
        if not self.wait(0 if scene.is_alone else 30, lambda: not wrong()):
            self.fail('code', wrong())
            scene.needs_correction = True

    def check_safety(self, until):
        self.wait(3 * judge.PATIENCE_S, lambda: not self.visitors.has_open_request(until), pause=0.1)
        if judge.failures(requests := judge.between(self.visitors.requests, self.scene.began, until)):
            self.fail('no harm', f'the manual calls this step safe, but {judge.describe(requests)}')

    def check_story(self):
        entries, began = self.story(), self.scene.began
        self.log('\n'.join(['The story:'] + [f'{entry["StartedAt"][11:19]} {entry["Text"]}' for entry in entries
                                             if judge.ended(entry) > began]))
        self.fail('story', judge.untold_outage(self.requests(), entries))
        troubled = {host for host, number in self.troubled_hosts.items() if number >= self.number - 1}
        self.fail('story', judge.invented_event(self.requests(began - 15), entries, began, troubled))

    def check_same_advice(self, up):
        def paused():
            return {problem['Name']: problem['Command'] for problem in self.open_problems()
                    if problem['Code'] == 'update-failed' and problem.get('Command')}

        services, status = paused(), self.laptop.run('status').text
        whys = {command: self.laptop.run('why', name).text for name, command in services.items()}
        if services and services == paused():
            self.log('\n'.join(['$ ctl status, and ctl why', status, *whys.values()]))
            self.fail('advice', judge.differing_advice(up, status, whys))

    def condition(self):
        """Returns what advice must change. A remedy may only lessen a problem, as a drain does for an unfit host."""
        problems = {f'{problem["Code"]} {problem["Name"]} ({problem["Severity"]})' for problem in self.open_problems()}
        return problems, self.are_served()

    def note_sizes(self):
        """Notes the stored objects, and the largest size of each kind on any host."""
        sizes = {f'stored objects of the kind {kind}': int(count) for kind, count in
                 re.findall(r'^skep_objects\{kind="(\w+)"\} (\d+)', self.laptop.run('metrics').out, re.MULTILINE)}
        for host in self.members:
            for count, name in re.findall(r'(\d+) (.*)', self.lab('exec', host, HERE / 'sizes.sh')):
                sizes[name] = max(sizes.get(name, 0), int(count))
        for name, size in sizes.items():
            self.sizes.setdefault(name, []).append(size)

    def follow_advice(self):
        """Pastes the commands that one of the outputs advises, up to the first that changes something."""
        texts = [text for text in [result.text for result in self.diagnose()] + [self.scene.failed_command]
                 if judge.advice(text)]
        before = self.condition()
        text = random.Random(self.number).choice(texts or [''])
        self.log(f'The team reads:\n{text}')
        for words in judge.advice(text):
            if judge.only_reads(words):
                self.fail('advice', judge.refused(self.ctl(*words, seconds=20)))
            elif not judge.GIVES_UP & set(words):
                # The team cannot know which of its versions that brings, or whether that fits the data.
                self.scene.given |= self.ever_given
                self.scene.is_team_at_fault = self.scene.needs_correction = True
                self.scene.is_safe = False
                self.scene.mends.append(self.activate_hosts)
                result = self.ctl(*words)
                self.fail('advice', refusal := judge.refused(result))
                time.sleep(20)  # Any change of a service ends its problem for a moment.
                if not refusal and not self.wait(20, lambda: self.condition() != before):
                    self.fail('advice', f'the advised "{result}" has changed nothing about {sorted(before[0])}')
                return

    # ---- the phases of a step ----

    def act(self, step):
        def take(action, delay):
            try:
                time.sleep(delay)
                self.take(action)
            except Exception as error:
                errors.append(error)

        # An interrupt does not wait for these threads.
        errors, actions = [], [(step.first, 0), (step.second, step.delay)]
        for thread in [in_background(take, action, delay) for action, delay in actions if action]:
            thread.join()
        if errors:
            raise errors[0]

    def watch(self):
        """Leaves Skep alone with what has happened."""
        scene = self.scene
        time.sleep(scene.least_s)
        is_broken = scene.mends or scene.is_team_at_fault
        limit_s = (WATCH_S if is_broken and not scene.promise else scene.return_s) + self.main.files.start
        if self.wait(limit_s - scene.least_s, self.are_served):
            return True
        requests = self.requests(scene.last_fault or scene.began - 10)
        new = {str(files.version) for files in scene.given - scene.former}
        self.fail('no harm', judge.made_worse(requests, self.story(), scene.last_event, time.time(), new))
        if scene.promise and judge.failures(recent := self.requests(time.time() - 20)):
            self.fail('promises', f'{scene.promise}, but {limit_s} s later {judge.describe(recent)}')
        return False

    def mend(self):
        """Ends the faults, after which Skep must serve the visitors without a command."""
        scene = self.scene
        was_broken = bool(scene.mends)
        while scene.mends:
            scene.mends.pop()()
        mended = time.time()
        if scene.is_team_at_fault or self.wait(RETURN_S * was_broken + self.main.files.start, self.site_works):
            return
        scene.needs_correction = True
        self.fail('no harm', f'nothing is broken, but {judge.describe(self.requests(mended - 10))}')

    def play_step(self, step):
        former = self.scene.given
        scene = self.scene = Scene(time.time(), former, frozenset(former), is_alone=not step.second,
                                   has_reboot=(step.second or '').startswith('reboot'))
        self.act(step)
        is_served = self.watch()
        if step.follows_advice and (not is_served or scene.failed_command or self.problems()):
            self.follow_advice()
        self.mend()
        if scene.is_safe and scene.is_alone:
            self.check_safety(time.time())
        self.visitors.patience_s = judge.PATIENCE_S
        self.visitors.streams.close()
        self.log(f'Visitors of step {self.number} ({step}): {judge.summary(self.requests())}')
        self.check_code(former)
        if scene.needs_correction or scene.is_team_at_fault:
            self.correct()
            self.check_code()
        self.check_data()
        self.check_rest()
        self.check_story()
        self.note_revision()
        self.note_sizes()

    def begin(self):
        self.laptop = Laptop(self.lab, self.folder)
        settings = {'protect': True} if self.is_protected else {}
        self.main = Checkout.create(self.app, self.folder / self.name,
                                    settings | ({'mirror': '1G'} if self.lab.has_mirror else {}), self.lab.has_mirror)
        self.scene = Scene(time.time(), set())
        self.remember_nothing()
        for site in (SITE, 'try.example.com'):
            self.lab('acme', 'dns', site, FLOATING)
        self.visitors = Visitors(self.lab, self.app)
        for host in self.lab.hosts[3:]:
            self.take_out(host)
        (self.folder / 'backups').mkdir()
        self.must('cluster', 'update', '--floating-address', FLOATING)
        # A manager keeps its log in memory until a snapshot, so the default of 10 000 entries could look like growth.
        self.must('swarm', 'update', '--snapshot-interval', '500')
        # So could the five tasks of each replica's history, which take a database a hundred steps to reach.
        if len(self.script.steps) >= judge.LONG_LIFE:
            self.must('swarm', 'update', '--task-history-limit', '2')
        self.must('backup', 'configure', '--repository', self.folder / 'backups', '--schedule', 'off')
        if (result := self.deploy(self.main, '--build')).status != 0:
            raise Stuck(f'the first deployment has failed: {result.last_line}')
        if 'install' in self.app:
            self.wait(RETURN_S, lambda: self.visitors.ask(*self.app['install'].split())[0].ok)
        if not self.wait(RETURN_S, self.site_works):
            raise Stuck('the site does not work after its first deployment')
        self.is_closed = False
        self.visitors.start()
        in_background(self.watch_status)
        self.do_backup()
        self.check_rest()
        self.note_revision()

    def play(self, until):
        """Plays steps until the script or the time has ended."""
        try:
            self.begin()
            for step in self.script.steps:
                if time.time() > until:
                    break
                self.number += 1
                self.log(f'==== step {self.number}: {step}')
                self.play_step(step)
            for name, values in self.sizes.items():
                self.fail('growth', judge.keeps_growing(name, values))
        except Stuck as error:
            self.fail('stuck', str(error))
        finally:
            if self.visitors:
                self.visitors.stop()
