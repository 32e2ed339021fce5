"""A lab of its own for each life, and the laptop from which the team runs `ctl`."""
import contextlib
import itertools
import json
import os
import pty
import re
import select
import subprocess
import termios
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from judge import Result

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
COMMAND_S = 180  # after which the team kills a command
LAB_S = 1800  # only ends a hang
CONTROLS = re.compile(r'\x1b\[[0-9;?]*[A-Za-z]|\r')


class Stuck(Exception):
    """The life cannot go on."""


def run(*words, **options):
    done = subprocess.run(['timeout', '--foreground', str(LAB_S), *map(str, words)], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, **options)
    if done.returncode != 0:
        raise Stuck(f'{" ".join(map(str, words))} exits with {done.returncode}: {done.stderr.strip()[-500:]}')
    return done.stdout.strip()


def wait_until(seconds, condition, pause=1):
    end = time.monotonic() + seconds
    while not (found := condition()) and time.monotonic() < end:
        time.sleep(pause)
    return found


def fault_names():
    return run(HERE / 'fault.sh', 'list').split()


class Lab:
    """Three managers and a spare host. Two cores cannot emulate a fourth machine, so virtual ones have no spare."""

    def __init__(self, programs, images):
        self.folder, self.images = Path(f'/run/skep-search-{os.getpid()}'), images
        self.has_mirror = bool(os.environ.get('LAB_VM'))
        self.patience = 4 if self.has_mirror else 1
        self.hosts = ['m1', 'm2', 'm3'] + ['w1'] * (not self.has_mirror)
        self.env = os.environ | {'SKEP_LAB_DIR': str(self.folder), 'SKEP_BUILD': str(programs), 'TZ': 'UTC'}
        if self.has_mirror:
            self.env |= {'LAB_PATIENT': '1', 'LAB_VM_IMAGES': images}

    def __call__(self, *words):
        return run(ROOT / 'test/cluster/lab', *words, env=self.env)

    def up(self):
        self('up', '-m', 3, '-w', len(self.hosts) - 3, '--acme')
        for host in self.hosts * (not self.has_mirror):
            self.load_images(host)

    def load_images(self, host):
        self('exec', host, 'docker', 'load', '-q', '-i', self.images)

    def shut_down(self, host):
        if not self.has_mirror:  # A host without systemd must tell its agent itself.
            self('exec', host, 'sh', '-c', 'pkill -USR1 -ox agentd; timeout 180 pidwait -x agentd')
        self('stop', host)

    def address(self, host):
        return (self.folder / 'hosts' / host / 'addr').read_text().strip()

    def client_network(self):
        return f'/proc/{int((self.folder / "hosts/client/init.pid").read_text())}/ns/net'

    @contextlib.contextmanager
    def little_memory(self, host: str, spare_bytes: int) -> Iterator[None]:
        """Leaves a host's containers and builds only so much more memory than they have now."""
        old = Path('/sys/fs/cgroup/memory')
        group = (old if old.exists() else old.parent) / self.folder.name / host / 'docker'
        limit = group / ('memory.limit_in_bytes' if old.exists() else 'memory.max')
        used = int((group / ('memory.usage_in_bytes' if old.exists() else 'memory.current')).read_text())
        former = limit.read_text()
        limit.write_text(str(used + spare_bytes))
        try:
            yield
        finally:
            limit.write_text(former)

    def fault(self, *words):
        run(HERE / 'fault.sh', *words, env=self.env)


def converse(command, answer):
    """Runs a command, at a terminal if there is an answer to its questions. Returns the last members of a Result."""
    if answer:
        terminal, other_end = pty.openpty()
        termios.tcsetwinsize(terminal, (50, 400))
        process = subprocess.Popen(**command, stdin=other_end, stdout=other_end, stderr=other_end)
        os.close(other_end)
        sources = [terminal]
    else:
        process = subprocess.Popen(**command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        sources = [process.stdout.fileno(), process.stderr.fileno()]
    outputs, parts, remaining = ['', ''], [], set(sources)
    with process:
        while remaining and ((ready := select.select(remaining, [], [], 1)[0]) or process.poll() is None):
            for source in ready:
                try:
                    data = os.read(source, 65536)
                except OSError:  # A terminal ends with EIO.
                    data = b''
                if not data:
                    remaining.remove(source)
                text = CONTROLS.sub('', data.decode(errors='replace'))
                outputs[sources.index(source)] += text
                parts.append((time.time(), text))
                if answer and text.rstrip().endswith('[y/N]'):
                    os.write(terminal, f'{answer}\n'.encode())
    if answer:
        os.close(terminal)
    return process.returncode, *outputs, parts


class Laptop:
    """Runs `ctl` with an admin's credential on a machine that is no node."""

    def __init__(self, lab, folder):
        self.lab, self.folder = lab, folder
        self.identity = folder / 'ann'
        lab('exec', 'm1', 'ctl', 'user', 'create', 'ann', '-o', self.identity)
        self.managers = lab.hosts[:3]
        self.lock, self.contexts = threading.Lock(), itertools.count()

    def run(self, *words, folder=None, answer='', seconds=None):
        """The status is negative if the command was killed after so many seconds."""
        words, began = list(map(str, words)), time.time()
        command = [ROOT / 'test/cluster/lab', 'exec', 'client', 'env', '-C', folder or self.folder,
                   f'HOME={self.folder}', 'TERM=xterm', f'SKEP_IDENTITY={self.identity}',
                   'SKEP_HOST=' + ','.join(map(self.lab.address, self.managers)),
                   'timeout', '--foreground', '-s', 'KILL', str(seconds or COMMAND_S * self.lab.patience), 'ctl']
        status, *printed = converse({'args': command + words, 'env': self.lab.env}, answer)
        return Result(words, began, time.time(), -1 if status in (137, -9) else status, *printed)

    def run_with_ssh(self, *words):
        """Runs a command in a context that names the managers. machine.sh stands in for the hosts' systems."""
        programs = self.folder / 'programs'
        env = self.lab.env | {'HOME': str(self.folder), 'XDG_CONFIG_HOME': str(self.folder / 'with-ssh'),
                              'PATH': f'{programs}:{os.environ["PATH"]}',
                              'SEARCH_REBOOTS': str(self.folder / 'reboots')}
        ctl, began = [f'{env["SKEP_BUILD"]}/ctl'], time.time()
        with self.lock:
            if not programs.exists():
                programs.mkdir()
                for name in ('ssh', 'ansible-playbook'):
                    (programs / name).symlink_to(HERE / 'machine.sh')
            name = f'prod{next(self.contexts)}'
            run(*ctl, 'context', 'create', name, *(f'root@{self.lab.address(host)}' for host in self.managers), env=env)
        command = ['timeout', '--foreground', str(LAB_S), *ctl, '--context', name, *words]
        status, *printed = converse({'args': command, 'env': env}, '')
        return Result(list(words), began, time.time(), status, *printed)

    def ask(self, *words, folder=None):
        """Returns the rows of JSON that a command prints. It is repeated while the managers do not answer."""
        def answer():
            nonlocal result
            result = self.run(*words, '--format', 'json', folder=folder, seconds=30 * self.lab.patience)
            return result.status in (0, 2, 3)

        result = None
        if not wait_until(60 * self.lab.patience, answer):
            raise Stuck(f'"{result}" exits with {result.status}: {result.err.strip()}')
        return [json.loads(line) for line in result.out.splitlines()]
