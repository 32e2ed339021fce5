"""The accepted differences from Compose: one class for each row of the table in docs/reference/compose.md.

A rule does not switch a comparison off. It either does to Compose's containers what Skep is meant to do, or it says
which facts are expected instead of Compose's.
"""
import re
from collections import Counter
from pathlib import Path

from observe import NO_CONTAINER, NO_MARKS, STATUS
from sequence import HOST_FAULTS, RESTARTS, STORAGE, service_of

MANUAL = Path(__file__).resolve().parents[2] / 'docs/reference/compose.md'
HEADING = '## Differences from Compose\n'


class Rule:
    case = None  # the first cell of its row

    def __init__(self, reference, subject):
        """Takes the observers of Compose and of Skep."""
        self.reference = reference
        self.subject = subject
        self.services = reference.side.project.services

    def replica_counts(self):
        """Returns how many replicas each service has under Compose, whether they run or not."""
        side = self.reference.side
        return Counter(container.service for container in side.hosts[0].containers(side.project.name, True))

    def align(self, words):
        """Runs after a step, while the observers still have the containers of the step before."""

    def adjust(self, words, expected, actual):
        """Changes the facts before they are compared."""

    def remember(self, number, actual):
        """Runs when a step has been judged."""


class FormerVolume(Rule):
    case = 'A replica returns after scaling down'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.marks = {}

    def align(self, words):
        if words[0] == 'add-line' and words[2] == 'anonymous':
            self.marks = {key: mark for key, mark in self.marks.items()
                          if (service_of(key[0]), key[1]) != (words[1], 'marks in anonymous')}
        if (words[0] == 'up' and '-V' in words) or words[0] == 'down':
            self.marks.clear()

    def adjust(self, words, expected, actual):
        expected.update({key: mark for key, mark in self.marks.items() if expected.get(key) == NO_MARKS})

    def remember(self, number, actual):
        for container in self.subject.containers:
            for topic in ('marks in anonymous', 'marks in image-volume'):
                if (container.replica, topic) in actual:
                    self.marks[container.replica, topic] = f'{container.replica}@{number}'


class FormerHostname(Rule):
    case = 'An unchanged service returns after scaling to 0'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.absent: set[str] = set()  # the replicas of the services that are scaled to 0
        self.is_unchanged = True

    def align(self, words):
        if words[0] == 'down':
            self.absent.clear()
        if leaving := {replica for replica in self.subject.hostnames if f'{service_of(replica)}=0' in words}:
            self.is_unchanged = self.is_unchanged or not self.absent
            self.absent |= leaving
        elif words[0] in ('edit', 'add-migration', 'rename', 'add-line', 'remove-line', 'rebuild') or \
                {'-V', '--force-recreate', '--build'} & set(words):
            self.is_unchanged = False

    def adjust(self, words, expected, actual):
        for key in {(replica, 'hostname') for replica in self.absent} & expected.keys() & actual.keys():
            # A change may concern another service.
            expected[key] = 'same' if self.is_unchanged else actual[key]

    def remember(self, number, actual):
        present = {container.service for container in self.subject.containers}
        self.absent = {replica for replica in self.absent if service_of(replica) not in present}


class ReturningLine(Rule):
    case = 'The removed line of an anonymous volume is put back'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.marks = {}  # the last ones, of the replicas that have lost the volume
        self.mounted = {}

    def adjust(self, words, expected, actual):
        expected.update({key: mark for key, mark in self.marks.items()
                         if expected.get(key) == NO_MARKS and actual.get(key) == mark})

    def remember(self, number, actual):
        for container in self.subject.containers:
            key = (container.replica, 'marks in anonymous')
            if key in actual:
                self.marks.pop(key, None)
                self.mounted[key] = f'{container.replica}@{number}'
            elif key in self.mounted:
                self.marks[key] = self.mounted[key]


class EditedFile(Rule):
    case = 'A secret or a copied file is edited'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.shown = {}  # (service, topic): the content that Skep showed last
        self.running = set()

    def must_be_current(self, words, replica):
        named = self.services.keys() & words or self.services
        sends_files = words[0] in ('up', 'restart') or (words[0] == 'start' and replica not in self.running)
        return replica.endswith('.run') or (sends_files and service_of(replica) in named)

    def adjust(self, words, expected, actual):
        for (replica, topic), content in list(expected.items()):
            shown = self.shown.get((service_of(replica), topic), content)
            if shown == content:
                continue
            if actual.get((replica, topic)) == shown and not self.must_be_current(words, replica):
                expected[replica, topic] = shown
            elif words[0] in ('up', 'run') and actual.get((replica, 'marks in tmpfs')) == NO_MARKS:
                expected[replica, 'marks in tmpfs'] = NO_MARKS

    def remember(self, number, actual):
        self.running = {container.replica for container in self.subject.containers}
        for (replica, topic), content in actual.items():
            if topic in ('file', 'secret') and replica in self.running:
                self.shown[service_of(replica), topic] = content


class EngineRestart(Rule):
    case = 'An engine or a host restarts'

    def align(self, words):
        if words[0] not in ('restart-engines', *HOST_FAULTS):
            return
        before = {container.replica for container in self.reference.containers}
        for container in self.reference.side.containers():
            if container.replica not in before:
                container.post('stop')
        for container in self.reference.containers:
            container.post('start')


class OtherHosts(Rule):
    case = 'One of several hosts is drained or lost'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.hosts = {}  # replica: its host after the previous step
        self.marks = {}  # replica: what it wrote after the previous step
        self.displaced = {}  # replica: the faults of its host since it last ran

    def align(self, words):
        for replica, host in self.hosts.items():
            if words[0] in HOST_FAULTS and host is self.subject.side.struck:
                self.displaced.setdefault(replica, set()).add(words[0])

    def adjust(self, words, expected, actual):
        def expect(replica, storage, marks):
            if (replica, f'marks in {storage}') in expected:
                expected[replica, f'marks in {storage}'] = marks

        for container in self.subject.containers:
            replica = container.replica
            if replica not in self.displaced:
                if words[0] in HOST_FAULTS and replica in self.marks:
                    expect(replica, 'tmpfs', self.marks[replica])
            elif container.host is not self.hosts[replica]:
                expect(replica, 'container', NO_MARKS)
                if 'power-cut' in self.displaced[replica] and self.replica_counts()[container.service] > 1:
                    expect(replica, 'anonymous', NO_MARKS)
                    if not self.services[container.service].has('over-image-volume'):
                        expect(replica, 'image-volume', NO_MARKS)

    def remember(self, number, actual):
        self.marks = {container.replica: f'{container.replica}@{number}' for container in self.subject.containers}
        for container in self.subject.containers:
            self.hosts[container.replica] = container.host
            self.displaced.pop(container.replica, None)


class ScatteredData(Rule):
    case = 'A container needs data from several hosts'

    def align(self, words):
        side = self.subject.side
        followed = set()
        while side.result and side.result.returncode == 1:
            advice = set(re.findall(r"'ctl (volume move [^']+)'", side.result.stderr)) - followed
            if not advice:
                break
            for command in advice:
                side.ctl(*command.split())
            followed |= advice
            side.run_command(*side.command)


class LastingAddress(Rule):
    case = 'A container starts again'

    def adjust(self, words, expected, actual):
        for replica, topic in expected.keys() & actual.keys():
            if topic == 'address':
                is_kept = expected[replica, 'hostname'] == 'same'
                expected[replica, topic] = 'same' if is_kept else actual[replica, topic]


class VirtualAddress(Rule):
    case = 'A service has several replicas'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.counts = Counter()
        self.were_alone = set()  # the services whose first replica may have the virtual address

    def align(self, words):
        self.counts = self.replica_counts()
        self.were_alone = {name for name, count in self.counts.items() if count == 1 or name in self.were_alone}

    def adjust(self, words, expected, actual):
        def allow(key, owners):
            if key in expected and actual.get(key) == owners:
                expected[key] = owners

        for name in (name for name, count in self.counts.items() if count > 1):
            for replica in [replica for replica, topic in expected if topic == 'hostname']:
                key = (replica, f'lookup {name}')
                is_member = service_of(replica) == name
                if key in expected:
                    expected[key] = replica if is_member else NO_CONTAINER
                if name in self.were_alone and not is_member:
                    allow(key, f'{name}.1')
                if name in self.were_alone and replica != f'{name}.1':
                    allow((replica, f'lookup PROJECT-{name}-1'), NO_CONTAINER)


class WaitForHealth(Rule):
    case = 'A container does not become healthy in an update or at `restart`'

    def __init__(self, *observers):
        super().__init__(*observers)
        self.pids, self.earlier_pids = {}, {}

    def align(self, words):
        self.earlier_pids = self.pids
        self.pids = {container.replica: container.details()['Pid'] for container in self.reference.side.containers()}

    def adjust(self, words, expected, actual):
        for replica, pid in self.earlier_pids.items():
            if words[0] in ('up', 'restart') and self.pids.get(replica) != pid:
                if expected.get((replica, 'container')) == 'unhealthy':
                    expected[STATUS] = '1'


class UnhealthyRestart(Rule):
    case = 'A healthy container becomes unhealthy'

    def align(self, words):
        for container in self.reference.containers:
            if words == ['fail-check', container.replica] and container.state == 'healthy':
                service = self.services[container.service]
                if service.has(*RESTARTS) and not service.has(*STORAGE):
                    container.post('restart')


class UnhealthyTraffic(Rule):
    case = 'One of several replicas is unhealthy'

    def adjust(self, words, expected, actual):
        containers = self.subject.containers
        unhealthy = {container.replica for container in containers if container.state == 'unhealthy'}
        well = {container.service for container in containers if container.state == 'healthy'}
        for (replica, service), responders in self.subject.responders.items():
            key = (replica, f'name {service}')
            if key in actual and service in well and responders & (unhealthy - {replica}):
                actual[key] = 'an unhealthy replica'


RULES = Rule.__subclasses__()


def check_manual():
    section = MANUAL.read_text().partition(HEADING)[2].partition('\n#')[0]
    rows = [line.split('|')[1].strip() for line in section.splitlines() if line.startswith('|')][2:]
    if unmatched := set(rows) ^ {rule.case for rule in RULES}:
        raise ValueError(f'these cases must be both in the table of {MANUAL} and in {__file__}: {sorted(unmatched)}')
