"""What a team does, and what happens to its hosts. `do_NAME` is the action NAME of a script."""
import contextlib
import itertools
import json
import re
import shutil
import threading
import time

import judge
from hosts import HERE, Stuck
from project import GOOD
from visitors import SITE, TEAM, in_background

PROVIDER_RETURN_S = 10
FAILING_SQL = 'DROP COLUMN misspelled'


class Steps:
    """The part of a Life that acts. It notes in the scene what the manual lets the team expect."""

    def remember_nothing(self):
        self.numbers = itertools.count(2)  # of versions, settings and migrations
        self.built = self.deployed = self.main.files
        self.ever_given = set()
        self.revisions = []  # (number, files) at the end of each step
        self.backup = None  # (entries, files, ID)
        self.before_correction = []
        self.survival = ''  # what the latest `up` has promised
        self.members, self.newest = list(self.lab.hosts), self.lab.hosts[-1]
        self.troubled_hosts = {}  # the number of the step of each one's latest fault

    def take(self, action):
        name, *words = action.split()
        getattr(self, 'do_' + name.replace('-', '_'))(*words)

    def give(self, files, is_certain):
        self.scene.given = {files} | (set() if is_certain else self.scene.given)
        self.ever_given.add(files)
        self.deployed = files
        self.scene.is_team_at_fault |= files.defect not in GOOD or files.column != self.main.files.column

    def running_tasks(self):
        return {task['ID']: task['Name'] for task in self.laptop.ask('stack', 'ps', '--no-trunc', self.name)
                if task['DesiredState'] == 'Running' and task['CurrentState'].startswith('Running')}

    def with_dry_run(self, *words, checkout=None, may_fail=False):
        """Runs a command after its dry run, which assumes that nothing else happens and that every task works."""
        if not self.scene.is_alone:
            return self.ctl(*words, checkout=checkout)
        before = self.running_tasks()
        plan = self.laptop.run(*words, '--dry-run', '--format', 'json', folder=(checkout or self.main).folder)
        result = self.ctl(*words, checkout=checkout)
        may_fail |= bool(judge.declined(result))
        if plan.status != 0 and result.status == 0:
            self.fail('promises', f'"{result}" has succeeded, but its dry run fails: {plan.last_line}')
        elif plan.status == 0 and result.status != 0 and not may_fail:
            self.fail('promises', f'"{result}" exits with {result.status} after a good dry run: {result.last_line}')
        elif plan.status == 0 and result.status == 0 and not may_fail:
            def difference():
                return judge.differs_from_plan(json.loads(plan.out), before, self.running_tasks())

            self.wait(30, lambda: not difference())
            self.fail('promises', difference())
        return result

    # ---- releases ----

    def lets_wait(self, files):
        """Tells whether requests wait for a task with these files. The visitors then have the patience for that."""
        waits = self.is_protected and self.app.get('waits', False) and files.start <= 5 and self.scene.is_alone
        if waits:
            self.visitors.patience_s = judge.PATIENCE_S + judge.PROXY_WAIT_S
            if 'stream' in self.app:
                self.visitors.open_stream()
        return waits

    def deploy(self, checkout, *options, seconds=None):
        """As under Compose, `up` without --build takes the image that the project has built last."""
        scene, former, files, built = self.scene, self.deployed, checkout.files, self.built
        if '--build' in options or not self.app['built']:
            self.built = files
        files = files.with_image_of(self.built)
        words = ['compose', 'up', '-d', *options]
        is_plain = (files.defect == '' and files.column == former.column and not self.before_correction
                    and not checkout.has_migration(FAILING_SQL))  # An older checkout may have it again.
        is_seamless = is_plain and (self.app['seamless'] or self.lets_wait(files))
        # A plan assumes that a build gives a new image.
        if seconds or '--build' in options and files.version == built.version:
            result = self.ctl(*words, checkout=checkout, seconds=seconds)
        else:
            result = self.with_dry_run(*words, checkout=checkout, may_fail=not is_plain)
        self.fail('code', judge.blames_checkout(result, checkout.has))
        if about := judge.declined(result):
            self.built = built if about == 'checkout' else self.built
            scene.is_safe = True
            return result
        was_given = scene.given
        self.give(files, is_certain=result.status == 0 and files.defect in GOOD)
        if 'Returning to revision' in result.text and 'has deployed the release again' not in result.text:
            scene.given = was_given
        if result.status > 0:
            scene.failed_command = '\n'.join(result.text.splitlines()[-8:])
            if scene.is_alone and re.search('is paused|has failed, because', scene.failed_command):
                self.check_same_advice(scene.failed_command)
        scene.is_team_at_fault |= result.status > 0
        scene.needs_correction |= result.status != 0
        scene.is_safe = is_seamless or is_plain and files == former
        self.survival = ''.join(re.findall('survives the loss of any host|can lose any one host', result.text)[:1])
        return result

    def correct(self):
        """Deploys a good release of the main branch, as a team does after any trouble."""
        while self.before_correction:
            self.before_correction.pop()()
        is_safe = (self.scene.is_alone and self.app['seamless'] and self.deployed.defect == 'errors'
                   and self.visitors.traffic == 'busy' and self.are_served())
        self.scene.is_alone = False  # No plan or promise holds for a project in trouble.
        self.main.commit(version=next(self.numbers), defect='', start=0)
        result = self.deploy(self.main, '--build', '--remove-orphans', '--yes', '--wait')
        if is_safe and judge.failures(requests := self.requests(result.began)):
            self.fail('no harm', f'visitors were served before the correction, but {judge.describe(requests)}')
        if result.status != 0 or not self.wait(60, self.site_works):
            self.fail('no harm', f'a good release does not repair the project: {result.last_line}')
            self.close('--remove-orphans')
            self.reopen('--yes')
            if not self.wait(60, self.site_works):
                raise Stuck('the site does not work after down and up')
        self.scene.given = {self.main.files}

    def do_release(self, *words, **changes):
        changes |= {name: int(value) if value.isdigit() else value
                    for name, _, value in (word.partition('=') for word in words if '=' in word)}
        defect = next((word for word in words if '=' not in word), '')
        self.main.commit(version=next(self.numbers), defect=defect, **changes)
        self.deploy(self.main, '--build')
        scene = self.scene
        scene.needs_correction |= defect != ''
        scene.least_s = max(scene.least_s, {'late-crash': 15, 'warm-up': 6}.get(defect, 0))
        if defect not in GOOD and self.is_judged() and (scene.is_alone or scene.has_reboot and not self.is_unshared):
            scene.promise = 'the manual says that the former version serves after a bad release'

    def is_judged(self):
        return self.is_protected and self.app['rolled_back'] and self.visitors.traffic == 'busy'

    @contextlib.contextmanager
    def backup_before_release(self, is_wanted=True):
        """The project has that key for the releases in the block."""
        if not is_wanted or 'released' in self.script.traits:
            yield
            return
        line, text = '"backup_before_release": true', (self.main.folder / 'compose.yaml').read_text()
        self.main.substitute('compose.yaml', *((r'(?m)^x-skep: \{', f'x-skep: {{{line}, ') if '\nx-skep: {' in text
                                               else (r'\A', f'x-skep: {{{line}}}\n')))
        yield
        (self.main.folder / 'compose.yaml').write_text(text)
        self.main.commit()

    def do_migrate(self, kind, *words):
        number, column = next(self.numbers), self.main.files.column
        path = self.main.add_migration(number, {
            'add': f'ADD COLUMN note{number} text', 'rename': f'RENAME COLUMN {column} TO text{number}',
            'failing': FAILING_SQL}[kind])
        if kind == 'failing':
            self.before_correction.append(path.unlink)
        with self.backup_before_release(kind == 'failing' and self.scene.is_alone):
            self.do_release(*words, column=f'text{number}' if kind == 'rename' else column)
        if kind == 'failing':
            self.scene.is_team_at_fault = True
            self.fail('advice', judge.gives_up_writes(self.requests(), self.laptop.run('status').text))
        if kind == 'rename' and self.is_judged() and self.scene.is_alone:
            self.scene.promise = 'the manual says that the failures of the old tasks do not condemn a release'

    def do_return_with_data(self, late=''):
        """Renames the column after a backup, and returns to the former version and data; if `late`, in two steps."""
        former, column = self.deployed, self.main.files.column
        revision, number = self.laptop.ask('stack', 'history', self.name)[-1]['Revision'], next(self.numbers)
        self.main.add_migration(number, f'RENAME COLUMN {column} TO text{number}')
        with self.backup_before_release():
            self.main.commit(version=number, defect='', column=f'text{number}')
            self.must('compose', 'up', '-d', '--build')
            self.built = self.main.files
        self.ever_given.add(self.built)
        if late and self.scene.is_alone and self.visitors.traffic == 'busy':
            self.ctl('stack', 'rollback', '--to', revision, self.name, seconds=180 * self.lab.patience)
            if not self.wait(90, lambda: self.are_served() or '--with-data' in self.laptop.run('status').text):
                self.fail('advice', '"ctl status" does not name the rollback with data for a version that fails')
        result = self.must('stack', 'rollback', '--to', revision, '--with-data', self.name, '--yes')
        if not (since := re.search(r'gives up all writes since (\S+)', result.text)):
            raise Stuck('the rollback with data names no time')
        self.visitors.expect_only(self.visitors.acknowledged(judge.time_of(since[1])))
        self.scene.given, self.deployed = {former}, former
        # The migration stays in the branch, so the correction runs it again.
        self.scene.is_safe, self.scene.needs_correction = False, True

    def do_edit(self):
        self.main.commit(setting=next(self.numbers))
        self.deploy(self.main)

    def do_edit_stored(self):
        """Edits a file beside the data of a stored folder, and sends it as `up` advises."""
        local, inside = self.app['stored'].split(':')
        (self.main.folder / local).write_text(text := f'edit-{next(self.numbers)}\n')
        self.main.commit()
        advice = [words for words in judge.printed_commands(self.deploy(self.main).text) if '--send' in words]
        self.scene.is_safe = False
        if not advice:
            return self.fail('advice', f'"up" names no command for the edit of {local}')
        self.fail('advice', judge.refused(self.ctl(*advice[0], answer='y')))
        if self.ctl('compose', 'exec', '-T', self.app['server'], 'cat', inside).text.strip() != text.strip():
            self.fail('code', f'the edit of {local} has not arrived')
        if '--send' in self.deploy(self.main).text:
            self.fail('advice', f'"up" still advises to send {local}')
        self.scene.is_safe = False

    def do_pause(self):
        """Deploys behind the maintenance page, as docs/how-to/maintenance-page.md says."""
        def expect(result, when, **who):
            if wrong := {self.visitors.ask('/', **who)[0].result for _ in range(6)} - {result}:
                self.fail('pause', f'{when}, {who.get("source", "a visitor")} gets {min(wrong)} instead of {result}')

        self.lab('exec', 'client', 'ip', 'address', 'replace', f'{TEAM}/24', 'dev', 'eth0')
        tasks, problems, self.visitors.expect_page = self.running_tasks(), self.problems(), True
        began = self.must('route', 'pause', SITE, '--allow', TEAM).ended
        expect('paused', 'in a pause')
        expect('200', 'in a pause', source=TEAM)
        self.fail('pause', self.running_tasks() != tasks and 'the pause has replaced tasks')
        self.main.commit(version=next(self.numbers))
        result = self.deploy(self.main, '--build', '--wait')
        self.fail('pause', result.status != 0 and f'a release in a pause fails: {result.last_line}')
        self.fail('pause', re.search(r'of the last \d+ requests', result.text) and 'the page has judged a release')
        self.wait(30, lambda: self.visitors.ask('/', source=TEAM)[0].ok)
        expect('paused', 'after a release')
        self.fail('pause', (others := self.requests(began)) and f'in a pause, a visitor got {others[0].result}')
        self.fail('pause', (new := self.problems() - problems) and f'a pause has the problem {min(new)}')
        resumed = self.must('route', 'resume', SITE).ended
        expect('200', 'just after the resume')
        self.wait(judge.PATIENCE_S, lambda: not self.visitors.has_open_request(resumed), pause=0.1)
        self.visitors.expect_page, self.scene.is_safe = False, True

    def do_up(self):
        self.deploy(self.main)

    def do_scale(self, count):
        self.deploy(self.main, '--scale', f'{self.app["scales"]}={count}')

    def do_kill_client(self, seconds):
        """The client of a good release is killed, and the team runs the command again."""
        self.main.commit(version=next(self.numbers))
        self.deploy(self.main, '--build', seconds=seconds)
        self.scene.needs_correction = False
        is_safe = self.scene.is_safe
        self.deploy(self.main, '--build', seconds=180 * self.lab.patience)
        self.scene.is_safe = is_safe

    def note_revision(self):
        number = max(int(row['Revision']) for row in self.laptop.ask('stack', 'history', self.name))
        self.revisions.append((number, self.deployed))

    def do_rollback(self):
        """Returns to the latest revision with other files, unless names have changed since."""
        now = self.deployed
        number, files = next((revision for revision in self.revisions[:-9:-1] if revision[1] != now), (0, None))
        if not files or (files.database, files.volume) != (now.database, now.volume):
            return
        is_seamless = files.column == now.column and (self.app['seamless'] or self.lets_wait(files))
        result = self.with_dry_run('stack', 'rollback', '--to', number, self.name, may_fail=files.column != now.column)
        self.give(files, is_certain=result.status == 0)
        self.scene.is_team_at_fault |= result.status != 0
        self.scene.is_safe = is_seamless

    # ---- accidents of a team ----

    def deploy_carelessly(self, checkout, *options):
        """Deploys files whose database or volume may have another name. Returns whether that was refused."""
        former, files, saved = self.deployed, checkout.files, self.visitors.acknowledged()
        given, tasks = self.scene.given, self.running_tasks()
        result = self.deploy(checkout, *options, seconds=180 * self.lab.patience)
        if self.is_protected and files.database != former.database and files.volume == former.volume:
            self.fail('promises', judge.allows_second_writer(result))
        if (files.database, files.volume) == (former.database, former.volume):
            return False
        self.scene.is_safe, self.scene.is_team_at_fault = False, True
        if result.status > 0 and self.running_tasks() == tasks:
            self.scene.given = given
            return True
        self.scene.least_s = 15
        # Only a yes announces a loss in a protected project. In others a warning does, and as under Compose a volume
        # with another name has other data.
        if not self.is_protected and files.volume != former.volume:
            self.scene.entries_to_keep = saved
        elif not self.is_protected and 'destroy' in result.text:
            self.scene.entries_to_keep = set()
        return False

    def do_older(self, behind, *options):
        checkout, first = self.main.clone(self.folder / 'colleague', int(behind)), len(self.commands)
        latest = max(self.laptop.ask('stack', 'history', self.name), key=lambda row: int(row['Revision']))
        is_behind = latest['Commit'] and not checkout.has(latest['Commit'][:8])
        self.deploy_carelessly(checkout, *options)
        if is_behind and self.is_protected and self.scene.is_alone:
            self.fail('code', judge.misses_checkout(self.commands[first][1], 'terminal' in self.script.traits))
        self.scene.needs_correction |= self.deployed.defect != ''

    def do_rename(self, what, carelessly=''):
        former, number = self.main.files, next(self.numbers)
        self.main.commit(**({'database': f'store{number}'} if what == 'service' else {'volume': f'disk{number}'}))
        if carelessly:
            self.deploy_carelessly(self.main)
            if what == 'volume':
                self.before_correction.append(lambda: self.main.commit(volume=former.volume))
        elif what == 'service':
            result = self.deploy(self.main, '--remove-orphans', '--yes', seconds=180 * self.lab.patience)
            self.fail('no harm', result.status != 0 and f"the manual's rename fails: {result.last_line}")
        else:  # as docs/how-to/rename.md says
            self.close()
            self.must('backup', 'export', f'{self.name}_{former.volume}', self.folder / f'{number}.tar')
            self.must('backup', 'import', f'{self.name}_disk{number}', self.folder / f'{number}.tar')
            self.reopen('--yes')
            self.do_backup()
        self.scene.is_safe = False

    def do_staging(self):
        """Tries a branch on production's data, as docs/how-to/staging.md says."""
        branch = self.main.clone(self.folder / 'branch')
        branch.commit(version=next(self.numbers))
        service, _, port = self.app['route'].partition(':')
        (branch.folder / 'staging.yaml').write_text(
            json.dumps({'name': 'try', 'services': {service: {'x-skep': {'https': f'try.example.com:{port}'}}}}))
        staging = ['compose', '-p', 'try', '-f', 'compose.yaml', '-f', 'staging.yaml']
        self.do_backup()
        self.must(*staging, 'up', '-d', '--build', checkout=branch)
        self.must('backup', 'restore', '--stack', self.name, '--as', 'try', '--yes')

        def lost():
            request, listing = self.visitors.ask('/entries', site='try.example.com')
            stores = sorted(judge.lost_entries(self.backup[0], listing, self.app['stores']))
            return stores and f'the staging copy answers {request.result}, and lacks entries of the backup in {stores}'

        if not self.wait(90, lambda: not lost()):
            self.fail('data', lost())
        self.must(*staging, 'down', '-v', '--yes', checkout=branch)
        for volume in self.laptop.ask('volume', 'ls'):
            if volume['Name'].startswith('try_folder'):
                self.must('volume', 'rm', '--yes', volume['Name'])
        self.scene.is_safe = True

    def do_greedy_build(self) -> None:
        """Builds beside the data, with small processes that take all memory. Their number protects this machine."""
        if self.lab.has_mirror:  # A virtual machine's cgroups are out of reach.
            return
        host, before, folder = self.host('data'), self.running_tasks(), self.folder / 'greedy'
        folder.mkdir(exist_ok=True)
        (folder / 'compose.yaml').write_text('services: {app: {build: {context: ., network: none}}}')
        (folder / 'Dockerfile').write_text(
            'FROM busybox\nRUN sleep 2; for i in $(seq 300); do { dd if=/dev/zero bs=4M count=1 || touch /killed; } '
            '| sleep 1000 & sleep 0.02; [ ! -e /killed ] || exit 137; done; exit 1\n')
        with self.lab.little_memory(host, 100 << 20):
            result = self.ctl('compose', '-p', 'greedy', '-f', folder / 'compose.yaml', 'build', '--node', host)
        if 'code: 137' not in result.text:
            self.fail('no harm', f'the kernel has not ended the build: {result.last_line}')
        if self.scene.is_alone and (ended := sorted(before[task] for task in before.keys() - self.running_tasks())):
            self.fail('no harm', f'a build has ended {ended}')

    def do_drill(self):
        """Each application's check looks for entries. A deep health check cannot pass without the outside."""
        if self.deployed.check == 'deep' or not self.wait(30, self.visitors.acknowledged):
            return
        if self.do_backup():
            return
        result = self.ctl('backup', 'drill', self.name)
        # Beside a second action it may give way, or its client may be lost. It must not blame the backup.
        if result.status != 0 and (self.scene.is_alone or re.search(r'the drill \w+ failed', result.text)):
            self.fail('data', f'the drill has not passed: {result.last_line}')
        if result.status == 0 and ('Left out' in result.text or 'Run the check' not in result.text):
            self.fail('data', f'the drill has passed without a service or its check: {result.last_line}')
        if self.scene.is_alone:
            self.find_drill_remains(15)
        else:  # after its host is back
            self.scene.mends.insert(0, lambda: self.find_drill_remains(120))
        self.scene.is_safe = True

    def find_drill_remains(self, seconds):
        def remains():
            return [row['Name'] for kind in ('service', 'volume', 'network', 'secret', 'config')
                    for row in self.laptop.ask(kind, 'ls') if row['Name'].startswith('drill-')]

        self.wait(seconds, lambda: not remains())
        self.fail('promises', (names := remains()) and f'the drill has left {names} behind')

    # ---- data ----

    def close(self, *options):
        self.is_closed, self.revisions = True, []  # The history ends with the project.
        self.must('compose', 'down', '--yes', *options)

    def reopen(self, *options):
        self.deploy(self.main, *options, seconds=180 * self.lab.patience)
        self.worked_at = time.time()  # The new services know nothing of the time in which the project was down.
        self.is_closed = self.scene.is_safe = False

    def do_down(self, volumes='', up_first=''):
        """After `down -v` the team wants its data back: with undelete if it can, and otherwise from the backup."""
        self.close(*volumes.split())
        saved = self.visitors.acknowledged()
        if up_first:
            self.deploy(self.main, seconds=180 * self.lab.patience)
        if volumes and self.is_protected:
            self.must('volume', 'undelete', self.name)
            self.visitors.expect_only(saved)
        elif volumes:
            self.do_restore()
        self.reopen()

    def do_backup(self):
        entries = self.visitors.acknowledged()
        result = self.ctl('backup', 'run', self.name)
        if result.status == 0:
            self.backup = entries, self.deployed, re.search(r'The backup (\w+)', result.text)[1]
        elif self.scene.is_alone:
            raise Stuck(f'the backup has failed: {result.last_line}')
        else:
            self.scene.mends.insert(0, lambda: self.wait(90, lambda: self.site_works() and not self.do_backup()))
            return True
        self.scene.is_safe = True

    def do_fetch(self):
        """The team looks for its entries in a backup. The files of each store have them as plain text."""
        if self.do_backup():
            return
        entries, _, backup = self.backup
        what, copy = self.app.get('fetched', self.main.files.volume), self.folder / f'fetched-{self.number}'
        listed = self.must('backup', 'files', self.name, what, '--recursive', '--at', backup).out
        self.must('backup', 'fetch', self.name, what, '--at', backup, '-o', copy)
        found = set()
        for file in copy.rglob('*'):
            if file.is_file() and not file.is_symlink():
                data = file.read_bytes()
                if file.parent.name == 'pg_wal':  # PostgreSQL's page headers can stand in the middle of an entry.
                    data = b''.join(data[at + 24:at + 8192] for at in range(0, len(data), 8192))
                found.update(word.decode() for word in re.findall(rb'entry\d+', data))
                self.fail('data', file.name not in listed and f'the listing of {what} lacks {file.name}')
        shutil.rmtree(copy)
        # In a database's page, the next byte may be a digit too.
        lost = {entry for entry in entries - found if not any(word.startswith(entry) for word in found)}
        self.fail('data', lost and f'{what} in backup {backup} lacks {len(lost)} entries, such as {min(lost)}')

    def do_restore(self):
        entries, files, backup = self.backup
        self.must('backup', 'restore', '--stack', self.name, '--at', backup, '--yes', answer='y')
        self.visitors.expect_only(entries)
        if self.is_closed:
            self.give(files, is_certain=False)
        if files.column != self.main.files.column:  # The team has said yes to data that does not fit its code.
            self.scene.is_team_at_fault, self.scene.last_event = True, time.time()

    def do_prune(self):
        # A released volume that its host has lost keeps its copies, until the team removes it as the refusal says.
        refusals = self.ctl('volume', 'prune', '--force', '--yes').text
        for name, host in re.findall(r'volume (\S+) is not available on node (\S+), .* nobody needs it', refusals):
            self.must('volume', 'rm', '--force', '--yes', f'{name}@{host}')
        for options in ([], ['--anonymous'], ['--deleted']):
            self.must('volume', 'prune', '--force', '--yes', *options)
        self.must('image', 'prune', '--force')
        self.scene.is_safe = True

    def do_move(self):
        self.scene.is_safe = self.lets_wait(self.deployed)
        self.must('volume', 'move', f'{self.name}_{self.deployed.volume}', self.host('other'))
        if self.scene.is_alone and 'released' not in self.script.traits:
            self.fail('status', judge.disowns_outage(self.open_problems()))

    def do_standby(self) -> None:
        """The team gives the running database a standby copy, and takes the key out again."""
        def has_copy() -> bool:
            return any(row['Standby'].endswith(' ago') for row in self.laptop.ask('volume', 'ls')
                       if row['Name'] == f'{self.name}_{volume}')

        volume, file = self.main.files.volume, self.main.folder / 'compose.override.yaml'
        if self.lab.has_mirror or self.deployed != self.main.files or self.deploy(self.main).status != 0:
            return
        before = self.running_tasks()
        file.write_text(json.dumps({'services': {self.deployed.database: {'x-skep': {'volume_standby': '1m'}}}}))
        self.deploy(self.main)
        self.fail('promises', not self.wait(90, has_copy) and f'{volume} gets no standby copy')
        file.unlink()
        self.deploy(self.main, '--yes')
        if ended := sorted(before[task] for task in before.keys() - self.running_tasks()):
            self.fail('no harm', f'a change of volume_standby has ended {ended}')

    def do_fill(self) -> None:
        """The disk with the database's volume gets bursts, and then fills steadily. An hour takes a second."""
        def disk(*words: str) -> str:
            return self.lab('exec', host, HERE / 'fill.sh', *words)

        def restart(*words: str) -> None:
            self.close()
            self.wait(60, lambda: not disk('users'))
            self.lab('stop', host, 'agentd')
            disk(*words)
            self.lab('start', host, 'agentd')
            self.lab('settle')
            self.reopen()

        def notice() -> str:
            return judge.notice_of_disk(self.laptop.ask('status')[0], host)

        if self.lab.has_mirror:  # Its volumes are not on the host's disk.
            return
        volume = f'{self.name}_{self.deployed.volume}'
        host = next(row['Node'] for row in self.laptop.ask('volume', 'ls') if row['Name'] == volume)
        restart('begin')
        disk('burst', volume)
        self.fail('forecast', (text := self.wait(45, notice)) and f'a burst has raised a notice: {text}')
        disk('grow', volume)
        self.wait(150, lambda: volume in notice() or int(disk('free')) < 40)
        text, free = notice(), int(disk('free'))
        self.log(f'With {free} MB free, the notice is: {text}')
        self.fail('forecast', judge.late_forecast(text, volume, free))
        self.check_rest()
        disk('delete', volume)
        self.fail('forecast', not self.wait(30, lambda: not notice()) and 'the notice stays after space was freed')
        restart('end')

    def do_traffic(self, traffic):
        self.visitors.traffic = traffic

    def do_provider(self, seconds):
        """The application's provider fails. In its longest outage the team has time to look."""
        def mend():
            self.visitors.provider_works, back = True, time.time()
            if self.scene.is_alone and not self.scene.is_team_at_fault and self.visitors.traffic == 'busy':
                time.sleep((PROVIDER_RETURN_S + 3) * self.lab.patience)
                if judge.failures(late := self.requests(back + PROVIDER_RETURN_S * self.lab.patience)):
                    self.fail('no harm', f'{PROVIDER_RETURN_S} s after the provider is back, {judge.describe(late)}')

        self.visitors.provider_works, self.scene.last_event = False, time.time()
        self.scene.last_fault = time.time()
        if int(seconds) < 45:
            time.sleep(int(seconds))
            mend()
        else:
            self.scene.mends.append(mend)

    # ---- hosts ----

    def data_hosts(self):
        return {volume['Node'] for volume in self.laptop.ask('volume', 'ls')
                if volume['Users'].startswith(self.name) and not re.search(r'\.\d+-', volume['Name'])}

    def host(self, who):
        """Returns the host that has this part now."""
        data = self.data_hosts()
        chosen = {
            'data': lambda: data, 'new': lambda: {self.newest}, 'other': lambda: set(self.members) - data,
            'holder': lambda: {address['Node'] for address in self.laptop.ask('status')[0]['FloatingAddresses']},
            'leader': lambda: {row['Hostname'] for row in self.laptop.ask('node', 'ls')
                               if row['ManagerStatus'] == 'Leader'}}[who]()
        hosts = sorted(chosen & set(self.members)) or self.members
        self.log(f'The host "{who}" is {hosts[self.number % len(hosts)]}.')
        return hosts[self.number % len(hosts)]

    def activate_hosts(self):
        for row in self.laptop.ask('node', 'ls'):
            if row['Availability'] != 'Active':
                self.must('node', 'update', '--availability', 'active', row['Hostname'])

    def drain(self, host):
        self.scene.is_safe = host not in self.data_hosts() or self.lets_wait(self.deployed)
        return self.with_dry_run('node', 'update', '--availability', 'drain', '--wait', host)

    def do_drain(self, who):
        self.drain(self.host(who))
        self.scene.mends.insert(0, self.activate_hosts)

    def do_rebalance(self):
        self.scene.is_safe = self.app['seamless'] or self.lets_wait(self.deployed)
        self.must('service', 'rebalance')

    def do_reboot(self, who):
        host = self.host(who)
        self.scene.is_safe, self.scene.last_event = host not in self.data_hosts(), time.time()
        self.lab.shut_down(host)
        time.sleep(12)
        self.lab('start', host)

    def reboot_for_patch(self, due):
        host, asked = next(host for host in self.lab.hosts if self.lab.address(host) in due.name), time.time()
        self.fail('patch', judge.patches_in_outage(self.requests(), asked, host, self.lab.patience))
        others = [other.name for other in due.parents[1].glob('*/*.begun') if not other.with_name('back').exists()]
        self.fail('patch', len(others) > 1 and f'these hosts reboot at once: {sorted(others)}')
        self.scene.last_event = time.time()
        self.lab.shut_down(host)
        time.sleep(12)
        self.lab('start', host)
        due.with_name('back').touch()

    def do_patch(self):
        """Runs `cluster patch`, for which every host needs a reboot. If it stops, the team repeats it in the end."""
        def reboot_when_asked():
            while not ended.wait(0.5):
                for due in reboots.glob('*/*.due'):
                    with contextlib.suppress(FileNotFoundError):  # The other run of this step has taken it.
                        threads.append(in_background(self.reboot_for_patch, due.rename(due.with_suffix('.begun'))))

        reboots, ended, threads = self.folder / 'reboots', threading.Event(), []
        reboots.mkdir(exist_ok=True)
        before, is_excused = set(reboots.glob('*/*.begun')), not self.scene.is_alone or self.lasting_problems
        in_background(reboot_when_asked)
        result = self.laptop.run_with_ssh('cluster', 'patch', '--wait-timeout', f'{90 * self.lab.patience}s')
        ended.set()
        for thread in threads:
            thread.join()
        self.log(f'$ {result}  # began {judge.clock(result.began)}, exits with {result.status}\n{result.text}')
        self.scene.last_event, self.scene.promise = time.time(), f'"{result}" has succeeded' * (not result.status)
        if result.status != 0 and not is_excused:
            self.fail('patch', f'"{result}" has stopped although nothing else happened: {result.text[-300:]}')
        elif result.status != 0 and self.finish_patch not in self.scene.mends:
            self.scene.mends.insert(0, self.finish_patch)
        elif result.status == 0 and f'(hosts: {len(self.members)})' not in result.text:
            self.fail('patch', f'"{result}" has succeeded without one of {len(self.members)} hosts: {result.last_line}')
        elif not is_excused and len(new := set(reboots.glob('*/*.begun')) - before) != len(self.members):
            self.fail('patch', f'"{result}" has succeeded after {len(new)} reboots of {len(self.members)} hosts')
        return result

    def finish_patch(self):
        self.scene.mends.append(self.finish_patch)  # so that a further stop adds no further attempt
        if (result := self.do_patch()).status != 0:
            self.fail('patch', f'"{result}" does not continue when nothing is broken: {result.text[-300:]}')
        self.scene.mends.remove(self.finish_patch)

    def do_fault(self, name, who):
        self.cause(name, self.host(who))

    def cause(self, name, host):
        scene = self.scene
        if name == 'power_cut' and scene.is_alone:
            if self.survival:
                scene.promise = f'"ctl compose up" has said "{self.survival}"'
            elif judge.says_it_survives(*self.laptop.ask('node', 'what-if', host)):
                scene.promise = f'"ctl node what-if {host}" has said that nothing would wait'
        peer, third = [other for other in self.members if other != host][:2]
        network = next(row['Name'] for row in self.laptop.ask('network', 'ls') if row['Name'].startswith(self.name))
        words = [name, host, peer, third, self.server, network]
        for troubled in [host] + [peer] * (name in ('pair_cut', 'small_mtu', 'fdb_lost')):
            self.troubled_hosts[troubled] = self.number
        scene.least_s, scene.last_event = 25, time.time()
        try:
            self.lab.fault('cause', *words)
        except Stuck as error:  # as when it needs a task on that host
            self.log(f'The fault has not happened, or only in part: {error}')
        scene.last_fault = time.time()

        def mend():
            self.lab.fault('mend', *words)
            if name == 'pruned':  # A registry would have them.
                self.lab.load_images(host)

        scene.mends.append(mend)

    def join(self, host, role):
        token = self.laptop.run('swarm', 'join-token', '-q', role).out.strip()
        self.lab('exec', host, 'ctl', 'swarm', 'join', '--token', token, '--advertise-addr', self.lab.address(host),
                 self.lab.address(self.laptop.managers[0]) + ':2377')
        self.members, self.newest = self.members + [host], host
        self.laptop.managers += [host] * (role == 'manager')

    def do_join(self, firewall=''):
        """Adds the spare host. A fault of its firewall is there from the start."""
        for host in set(self.lab.hosts) - set(self.members):
            if firewall:
                self.cause(firewall, host)
            self.join(host, 'worker')
        self.scene.is_safe = not firewall

    def demote(self, host):
        if host in self.laptop.managers:
            self.laptop.managers = [other for other in self.laptop.managers if other != host]
            self.must('node', 'demote', host)
            return True

    def wipe(self, host):
        """Makes a new machine of a host that has left. It keeps the images, which a registry would supply."""
        self.lab('exec', host, 'ctl', 'swarm', 'leave', '--force')
        # The agent goes on, and would write its hidden reserve again during the removal.
        self.lab('exec', host, 'sh', '-c', 'docker ps -aq | xargs -r docker rm -f; docker volume ls -q | '
                 'xargs -r docker volume rm; rm -rf /var/lib/docker/skep-copies/*')

    def forget(self, host):
        self.members, self.survival = [other for other in self.members if other != host], ''
        self.troubled_hosts[host] = self.number
        if not self.wait(60, lambda: self.ctl('node', 'rm', '--force', host).status == 0, pause=3):
            raise Stuck(f'{host} cannot be removed')

    def take_out(self, host):
        self.wipe(host)
        self.forget(host)

    def do_remove(self, who):
        if len(self.members) <= 3:
            return
        host = self.host(who)
        if (result := self.drain(host)).status != 0:
            raise Stuck(f'the drain has failed: {result.last_line}')
        if 'released' not in self.script.traits:
            self.fail('promises', judge.hides_aside(self.laptop.ask('volume', 'ls', '--aside'), host,
                                                    self.laptop.run('node', 'what-if', host).text))
        if host in self.laptop.managers:
            [worker] = set(self.members) - set(self.laptop.managers)
            self.must('node', 'promote', worker)
            self.laptop.managers.append(worker)
            self.wait(60, lambda: all(row['ManagerStatus'] for row in self.laptop.ask('node', 'ls')))
        self.demote(host)
        self.wait(60, lambda: sum(bool(row['ManagerStatus']) for row in self.laptop.ask('node', 'ls')) == 3)
        self.take_out(host)

    def do_lose(self, who):
        """A host is lost for good, and replaced. The team restores the backup if what-if has said that data waits."""
        host = self.host(who)
        [what_if] = self.laptop.ask('node', 'what-if', host)
        self.scene.last_event = time.time()
        self.lab('kill', host)
        self.wait(60, lambda: any(row['Status'] == 'Down' for row in self.laptop.ask('node', 'ls')))
        was_manager = self.demote(host)
        self.forget(host)
        if any(volume['Outcome'] == 'wait' for volume in what_if['Volumes']):
            self.do_restore()
        self.lab('start', host)
        self.wipe(host)
        self.join(host, 'manager' if was_manager else 'worker')
