"""A script is an application and the steps of its team. README.md describes its text. This file does no I/O."""
import random
import re
from dataclasses import dataclass, replace

LENGTH = 25
TRAITS = ('protected', 'terminal', 'unshared', 'released')  # the last is never drawn
# The latest release lacks these.
NEW_ACTIONS = {'pause', 'drill', 'fetch', 'return-with-data', 'fill', 'greedy-build', 'patch'}
ADVICE = ', then follow the advice'
WHO = 'data|holder|leader|other|new'
FIREWALLS = ('overlay_blocked', 'overlay_tcp_only', 'https_blocked', 'forward_dropped')
ACTION = re.compile(
    r'release( [a-z-]+| start=\d+| check=(plain|deep))*|migrate (add|rename|failing)( start=\d+)?|'
    r'greedy-build|standby|return-with-data( late)?|edit(-stored)?|up|scale [23]|'
    r'rename (service|volume)( carelessly)?|older [1-9]( --build)?|staging|kill-client \d+|down( -v( up-first)?)?|'
    r'patch|pause|rollback|prune|drill|fill|backup|fetch|restore|move|rebalance|traffic (quiet|busy)|provider \d+|'
    rf'(drain|reboot|remove|lose) ({WHO})|join( ({"|".join(FIREWALLS)}))?|fault \w+ ({WHO})')


@dataclass(frozen=True)
class Step:
    first: str
    second: str = ''  # begins `delay` seconds after the first
    delay: int = 0
    follows_advice: bool = False

    def __str__(self):
        return self.first + f' + {self.delay}s {self.second}' * bool(self.second) + ADVICE * self.follows_advice


@dataclass(frozen=True)
class Script:
    application: str
    traits: tuple
    steps: tuple

    def __str__(self):
        return '\n'.join([' '.join(['application', self.application, *self.traits]), *map(str, self.steps), ''])


def parse(text):
    lines = [' '.join(line.partition('#')[0].split()) for line in text.splitlines()]
    header, steps = None, []
    for number, line in enumerate(lines, 1):
        words = line.split()
        parts = re.fullmatch(r'(.*?)(?: \+ (\d+)s (.*))?', line.removesuffix(ADVICE))
        if not header and len(words) > 1 and words[0] == 'application' and set(words[2:]) <= set(TRAITS):
            header = words
        elif header and ACTION.fullmatch(parts[1]) and ACTION.fullmatch(parts[3] or 'up'):
            steps.append(Step(parts[1], parts[3] or '', int(parts[2] or 0), line.endswith(ADVICE)))
        elif line:
            expected = 'a step' if header else '"application NAME [protected] [terminal] [unshared] [released]"'
            raise ValueError(f'line {number}: {line!r} is not {expected}; see test/search/README.md')
    if not steps:
        raise ValueError('a script needs an application and at least one step')
    return Script(header[1], tuple(header[2:]), tuple(steps))


def check(script, apps, faults):
    """Refuses names that do not exist, because such a step would pass without testing anything."""
    def among(name, known, what):
        if name not in known:
            raise ValueError(f'{name!r} is no {what}; choose from: {", ".join(sorted(known))}')

    among(script.application, apps, 'folder in test/search/apps with an app.toml')
    app = apps[script.application]
    for kind, *words in (action.split() for step in script.steps for action in (step.first, step.second) if action):
        if kind == 'fault':
            among(words[0], faults, 'fault')
        if kind in ('migrate', 'return-with-data') and 'migrations' not in app:
            raise ValueError(f'{script.application} cannot migrate, because its app.toml has no migrations')
        if kind == 'edit-stored' and 'stored' not in app:
            raise ValueError(f'the app.toml of {script.application} names no stored file')
        for word in words if kind == 'release' else []:
            among(word, app['defects'] + [word] * ('=' in word), f'defect of {script.application}')


class Drawing:
    """Draws the steps of one script. Each table has weights, and actions or the functions that draw them."""

    def __init__(self, dice, app, faults):
        self.dice, self.app, self.faults = dice, app, faults
        self.has_spare = True
        self.quiet_steps = 0

    def pick(self, table):
        [(_, chosen)] = self.dice.choices(table, [weight for weight, _ in table])
        return chosen() if callable(chosen) else chosen

    def one_of(self, prefix, *words):
        return lambda: f'{prefix} {self.dice.choice(words)}'.strip()

    def on_host(self, action):
        return self.one_of(action, 'data', 'holder', 'holder', 'leader', 'other')

    def good_release(self):
        return f'release start={self.dice.choice([0, 2, 2, 20])} check={self.dice.choice(["plain", "deep"])}'

    def fault(self):
        return self.on_host('fault ' + self.pick([(1, 'power_cut'), (4, self.one_of('', *self.faults))]))()

    def harmless(self):
        """Returns the actions that cost no visitor, according to the manual."""
        deploys = [(4, self.good_release), (2, 'edit'), (2, self.one_of('kill-client', 1, 3, 8)), (2, 'rollback'),
                   (1 if 'migrations' in self.app else 0, 'migrate add')]
        return deploys * self.app['seamless'] + [
            (3, 'up'), (3, self.one_of('scale', 2, 3)), (3, 'backup'), (2, 'prune'), (2, 'rebalance'),
            (2, 'drain other'), (2, 'reboot other'), (2, 'drill')]

    def work(self):
        """Returns the actions on the project beside which something else may happen."""
        migrations = self.one_of('migrate', 'add', 'rename', 'rename', 'failing')
        return [(8, self.good_release), (8, self.one_of('release', *self.app['defects'])), (5, 'edit'), (3, 'up'),
                (8 * ('migrations' in self.app), migrations), (3, self.one_of('scale', 2, 3)), (2, 'rollback'),
                (2, self.one_of('kill-client', 1, 3, 8, 15)), (5, 'staging'), (3, 'backup')]

    def trouble(self):
        return [(10, self.fault), (8, self.one_of('provider', 5, 15, 25, 45)), (4, self.on_host('drain')),
                (5, self.on_host('reboot'))]

    def upkeep(self):
        return [(5, self.one_of('rename service', '', 'carelessly', 'carelessly')),
                (2, self.one_of('rename volume', '', 'carelessly')),
                (3, self.one_of('older', 1, 3, '1 --build', '3 --build')),
                (4, self.one_of('down', '', '-v', '-v up-first')), (2, 'prune'), (3, 'restore'), (2, 'move'),
                (1, 'rebalance'), (1, self.on_host('lose')), (2, 'traffic quiet'), (2, 'greedy-build'),
                (4 * ('stored' in self.app), 'edit-stored'), (3, 'pause'), (3, 'drill'), (3, 'fetch'),
                (2, 'fill'), (2, 'patch'), (2, 'standby'),
                (4 * ('migrations' in self.app), self.one_of('return-with-data', '', 'late')),
                (10, self.one_of('join', '', *FIREWALLS)) if self.has_spare else (5, self.on_host('remove'))]

    def step(self):
        self.quiet_steps -= 1
        if self.quiet_steps == 0:
            return Step('traffic busy')
        first, second = self.pick(self.work() + self.trouble() + self.upkeep()), ''
        kind = first.split()[0]
        if kind == 'join':
            second = self.pick([(1, ''), (1, self.one_of('fault', *(f'{name} new' for name in self.faults))),
                                (4, lambda: self.pick(self.trouble()))])
        elif kind == 'patch':  # The lab cannot do two things to one host at once.
            second = self.pick([(2, ''), (1, 'patch'), (1, 'provider 45'), (1, self.good_release),
                                (self.has_spare, 'join')])
        elif kind in ('release', 'migrate', 'edit', 'scale', 'rollback', 'kill-client', 'backup', 'drill'):
            second = self.pick([(4, ''), (1, lambda: self.pick(self.trouble()))])
        self.has_spare = kind == 'remove' or self.has_spare and 'join' not in (kind, second)
        self.quiet_steps = 6 if kind == 'traffic' else self.quiet_steps
        delay = self.dice.choice([1, 4, 8, 15]) if second else 0
        may_fail = bool(second) or kind in ('release', 'migrate', 'fault', 'provider', 'older')
        return Step(first, second, delay, may_fail and self.dice.random() < 0.5)


def draw(seed, apps, faults, harmless=False, length=LENGTH):
    dice = random.Random(seed)
    name = dice.choice(sorted(apps))
    traits = tuple(trait for trait, chance in zip(TRAITS, (2 / 3, 1 / 2, 1 / 3)) if dice.random() < chance)
    drawing = Drawing(dice, apps[name], faults)
    steps = (Step(drawing.pick(drawing.harmless())) if harmless else drawing.step() for _ in range(length))
    return Script(name, traits, tuple(steps))


def for_latest_release(script):
    """Returns the script as a team's own scripts would have run it before this version."""
    traits = [trait for trait in script.traits if trait == 'protected']
    steps = [step for step in script.steps
             if not {(action or '').partition(' ')[0] for action in (step.first, step.second)} & NEW_ACTIONS]
    return replace(script, traits=(*traits, 'unshared', 'released'), steps=tuple(steps))


def shorten(script, still_fails):
    """Yields ever shorter scripts that fail at their last step. Each try costs minutes, so the boldest come first."""
    count = 1
    while count < len(script.steps):
        if still_fails(candidate := replace(script, steps=script.steps[-count:])):
            yield (script := candidate)
        count = 2 * count + 1
    for at in reversed(range(len(script.steps) - 1)):
        if still_fails(candidate := replace(script, steps=script.steps[:at] + script.steps[at + 1:])):
            yield (script := candidate)
