"""The rules. They read only what a user can know: what the team did, what visitors got, and what `ctl` printed.

Each function returns a sentence for a broken rule, or None. This file does no I/O.
"""
import difflib
import re
import shlex
import time
from collections import Counter
from dataclasses import dataclass
from datetime import datetime
from statistics import median_low

PATIENCE_S = 8  # of a visitor
PROXY_WAIT_S = 15  # for which the proxy lets a request wait for the next task
SILENCE_S = 30
LONG_LIFE = 60  # steps, from which growth is judged
WAITS = re.compile('wait|watching|starting|stopping|copying|pulling|building(?!.* done)|updating', re.IGNORECASE)
READS = {'ls', 'ps', 'logs', 'why', 'inspect', 'check', 'status', 'history', 'diff', 'what-if', 'info', 'events'}
# A careful team declines advice that gives up data or a host.
GIVES_UP = {'release', 'failover', 'restore', 'undelete', 'rm', 'remove', 'prune', 'down', 'leave', '--send',
            '--with-data'}
# These histories grow by design until they reach their limits, which takes longer than a life.
LIMITS = {'stored objects of the kind audit_page': 2000, 'stored objects of the kind timeline_entry': 2400,
          'stored objects of the kind backup_run': 50, 'files of kept logs': 10000}


@dataclass
class Request:
    began: float
    ended: float
    result: str  # the status, or the name of the error
    version: str = ''
    setting: str = ''

    @property
    def ok(self):
        return self.result in ('200', '201')


@dataclass
class Result:
    """What a command has printed. `parts` has each piece of output with its time."""
    words: list
    began: float
    ended: float
    status: int
    out: str
    err: str
    parts: list

    @property
    def text(self):
        return ''.join(text for _, text in self.parts)

    @property
    def last_line(self):
        return self.text.strip().rpartition('\n')[2]

    def __str__(self):
        return 'ctl ' + shlex.join(self.words)


def clock(moment):
    return time.strftime('%H:%M:%S', time.gmtime(moment))


def between(requests, since, until=float('inf')):
    return sorted((request for request in requests if since <= request.began < until), key=lambda r: r.began)


def failures(requests):
    return [request for request in requests if not request.ok]


def mostly_fail(requests):
    return bool(requests) and 2 * len(failures(requests)) >= len(requests)


def describe(requests):
    failed = failures(requests)
    results = ', '.join(result for result, _ in Counter(request.result for request in failed).most_common(3))
    return f'{len(failed)} of {len(requests)} requests failed from {clock(failed[0].began)} on ({results})'


def summary(requests):
    failed = failures(requests)
    span = f', within {max(request.ended for request in failed) - failed[0].began:.1f} s' if failed else ''
    longest = max((request.ended - request.began for request in requests if request.ok), default=0)
    return f'{len(failed)} of {len(requests)} requests failed{span}; the longest wait was {longest:.1f} s'


def have_failed_for(requests, seconds, now):
    """Tells whether most requests have failed in each third of that time, and since. Later ones may still be open."""
    end = now - PATIENCE_S
    starts = [end - seconds * part / 3 for part in (3, 2, 1)]
    return (all(mostly_fail(between(requests, start, start + seconds / 3)) for start in starts)
            and mostly_fail(between(requests, starts[-1])[-3:]))


def calls_all_well(result, project):
    """Judges `status` or `why` in an outage. Scripts rely on the status 0 for a service that a user has stopped."""
    if result.words != ['status']:
        return result.status == 0
    return (result.status == 0 and not re.search(rf'but .* stopped: .*\b{project}_', result.text)
            or result.status == 3 and 'problem' not in result.text)


def disowns_outage(problems: list[dict]) -> str | None:
    """Judges `status` just after Skep has moved the database, while nothing else has happened."""
    for problem in problems:
        if problem['Code'] == 'requests-failing' and 'not known' in problem['Explanation']:
            return f'after a move, "ctl status" says of {problem["Name"]}: {problem["Explanation"]}'
    return None


# ---- data and code ----

def lost_entries(due, listing, stores):
    """Returns the acknowledged entries that each store lacks, according to the application's own list."""
    present = set(listing.splitlines())
    lost = {store: {entry for entry in due if f'{store} {entry}' not in present} for store in stores}
    return {store: entries for store, entries in lost.items() if entries}


def wrong_code(requests, given):
    for name, allowed in (('version', {str(files.version) for files in given}),
                          ('setting', {f'setting-{files.setting}' for files in given})):
        if got := {getattr(request, name) for request in requests} - allowed - {''}:
            return f'visitors got {name} {min(got)}, but the project was given {" or ".join(sorted(allowed))}'


# ---- no harm ----

def time_of(text):
    return datetime.fromisoformat(text).timestamp()


def started(entry):
    return time_of(entry['StartedAt'])


def ended(entry):
    return time_of(entry['EndedAt']) if entry['EndedAt'] else float('inf')


def is_own_action(entry):
    return (entry['Type'] in ('address', 'verdict', 'move', 'failover')
            or entry['Type'] == 'release' and re.search('(rolled|taken) back(?! by)', entry['Summary']))


def made_worse(requests, entries, last_event, now, new_versions=frozenset()):
    """Looks for something that Skep did after the last outside event, and before which visitors were served."""
    after = between(requests, now - 2 * PATIENCE_S, now)
    for entry in filter(is_own_action, entries):
        moment = started(entry)
        before = between(requests, moment - 10, moment - 0.5)[-5:]
        is_settled = last_event <= moment < now - 2 * PATIENCE_S
        # A version that the team has deployed in this step, and that had not served yet, brings its own errors.
        untried = new_versions - {request.version for request in before}
        is_new = entry['Type'] != 'release' and all(request.version in untried for request in failures(after))
        if is_settled and len(before) == 5 and not failures(before) and mostly_fail(after) and not is_new:
            return f'visitors were served until "{entry["Text"]}", and in the end {describe(after)}'


# ---- promises ----

def says_it_survives(what_if):
    return (what_if['Managers']['KeepMajority'] and not what_if['Incomplete']
            and not any(service['TaskCounts']['Wait'] for service in what_if['Services'])
            and all(volume['Outcome'] != 'wait' for volume in what_if['Volumes'])
            and any(entrance['Outcome'] in ('move', 'stay') for entrance in what_if['Entrances']))


def hides_aside(copies: list[dict], host: str, what_if: str) -> str | None:
    """Judges what `what-if` says of a drained host. `copies` are the rows of `volume ls --aside`."""
    for copy in copies:
        if (copy['Kind'], copy['Node']) == ('superseded', host) and copy['ID'][:12] not in what_if:
            return f'"ctl node what-if {host}" does not name what was set aside there of {copy["Name"]}'
    return None


def patches_in_outage(requests, moment, host, patience=1):
    if have_failed_for(requests, 20 * patience, moment):
        return f'"ctl cluster patch" reboots {host}, although {describe(between(requests, moment - 30 * patience))}'


def allows_second_writer(result):
    """Judges a plain `up` of a protected project whose database has another name, and gets no yes."""
    if result.status == 0 or '--remove-orphans' not in result.text:
        return f'"{result}" should refuse a second writer and name the safe way, but ends with: {result.last_line}'


def differs_from_plan(plan, before, after):
    """Compares a dry run with the running tasks before and after the real one, which map IDs to names."""
    planned = {task['OldTask'] for service in plan['Services'] for task in service['Tasks']
               if task['Action'] != 'start'} & before.keys()
    said, ended = (sorted(before[task].partition('.')[0] for task in tasks)
                   for tasks in (planned, before.keys() - after.keys()))
    if said != ended and not plan['Incomplete']:
        return f'the dry run ends tasks of {said}, but the real one ended those of {ended}'


# ---- advice ----

def printed_commands(text):
    """Returns the words of each `ctl` command in quotes or at the end of a line, in their order."""
    found = re.findall(r'"(ctl [^"\n]+)"|\'(ctl [^\'\n]+)\'|(?:^ *|: +)(ctl [^\n]+?)\.?$', text, re.MULTILINE)
    return [shlex.split(command)[1:] for command in dict.fromkeys(map(''.join, found))]


def advice(text):
    """Returns the commands that an output advises. Up to 0.6.0 they stand in its sentences."""
    return printed_commands('\n'.join(re.findall(r'^ *Next: [^\r\n]*', text, re.MULTILINE)) or text)


def differing_advice(up, status, whys):
    """Compares the outputs after a release. `whys` maps each paused service's command to what `why` has printed."""
    cures = [words for command in whys for words in printed_commands(command) if not only_reads(words)]
    changes = [words for words in printed_commands(up) if not only_reads(words)]
    if cures and not (changes and all(words in cures for words in changes)):
        return f'after a paused update "up" advises {changes}, but the leader {cures}'
    for command, why in whys.items():
        for words in printed_commands(command):
            if words in cures and (advice(why) != [words] or words not in advice(status)):
                return f'a paused update needs "{command}", but "why" advises {advice(why)}, "status" {advice(status)}'


def only_reads(words):
    return bool(READS & set(words[:2])) or '--dry-run' in words


def refused(result):
    """Judges a pasted command. One that only looks at a fault may exit with any status."""
    is_usage = re.search(r"--help'|^Usage:|unknown (command|flag)|not found|[Nn]o such", result.text[:400], re.M)
    if result.status > 0 and (is_usage or not only_reads(result.words)):
        return f'the advised "{result}" exits with {result.status}: {result.last_line}'


def gives_up_writes(requests, text):
    """Judges what `status` says after a failed release."""
    if '--with-data' in text and requests and not failures(requests):
        return '"ctl status" names the rollback with data, although no request has failed'


# ---- story ----

def outages(requests):
    """Returns the runs of failed requests that last ten seconds, and have ten failures."""
    runs = []
    for request in failures(requests):
        if runs and request.began - runs[-1][-1].began < 5:
            runs[-1].append(request)
        else:
            runs.append([request])
    return [run for run in runs if len(run) >= 10 and run[-1].began - run[0].began >= 10]


def told_at(run, entries):
    """Returns the entries at the time of an outage. One from before counts if nothing was done in between."""
    since, until = run[0].began - 15, run[-1].ended + 15
    acts = [started(entry) for entry in entries if entry['Type'] in ('release', 'address', 'verdict', 'move')]
    return [entry for entry in entries if since <= ended(entry) and started(entry) <= until
            and not any(started(entry) + 15 < act < since for act in acts)]


def untold_outage(requests, entries):
    """Any entry may explain an outage, since Skep does not see all requests. It does see the application's errors."""
    losses = [started(entry) for entry in entries if entry.get('Code') in ('node-down', 'node-disconnected')]
    for entry in entries:
        if entry['Type'] == 'failed-requests' and entry.get('Count', 1) > 1 and any(
                started(entry) + 15 < loss < ended(entry) for loss in losses):
            return f'the story says "{entry["Text"]}", but a host was lost between those outages'
    for run in outages(requests):
        if not told_at(run, entries):
            return f'the story has nothing at the time of an outage: {describe(run)}'
    for run in outages([request for request in requests if request.result == '500' and request.version]):
        if not any(re.search('fail.* requests', entry['Text']) for entry in told_at(run, entries)):
            return f'the story has no failed requests at the time when {describe(run)}'


def invented_event(requests, entries, since, troubled_hosts):
    for entry in entries:
        moment = started(entry)
        if moment < since:
            continue
        if entry['Type'] == 'failed-requests' and not failures(between(requests, moment - 15, moment + 15)):
            return f'the story says "{entry["Text"]}", but no request failed at {clock(moment)}'
        if entry['Kind'] == 'node' and entry['Name'] not in troubled_hosts and re.search('lost|unfit', entry['Text']):
            return f'the story says "{entry["Text"]}", but that host had no fault'


# ---- silence ----

def silence(result, patience=1):
    """A pause is explained if the last line says what goes on, or the latest about some subject: "api: starting"."""
    said, since = '', result.began
    for moment, text in [*result.parts, (result.ended, '')]:
        if moment - since >= SILENCE_S * patience:
            last = said.strip().rpartition('\n')[2]
            states = dict(re.findall(r'^([\w.-]+): (.*)', said, re.MULTILINE))
            if not any(map(WAITS.search, [last, *states.values()])):
                return f'"{result}" said nothing for {moment - since:.0f} s after {last!r}'
        if text.strip():
            said, since = said + text, moment


# ---- two releases ----

def comparable(text):
    """Blanks what differs between two runs. Lines of progress come in any order and number."""
    for varying in (r'\b([0-9a-z]{12,}|[0-9a-f]{8})\b', r'\b[mw]\d\b', r'/tmp/\S+', r'\d[\d.:TZ-]*'):
        text = re.sub(varying, '…', text)
    return sorted({' '.join(line.split()) for line in text.splitlines()})


def differences(former, present):
    """Yields what a script would notice between two runs of one command."""
    if former.status != present.status:
        yield f'exit status {former.status} has become {present.status}'
    if not former.err and present.err:
        yield f'a silent standard error now has: {present.err.strip().splitlines()[0]}'
    for line in difflib.ndiff(comparable(former.out), comparable(present.out)):
        if line[0] in '+-':
            yield f'standard output: {line}'


def declined(result):
    """Returns `checkout` or `image` if the team has said no to a question about that. This one is no rule."""
    found = re.search(r'^\S+ is protected: (?:this (checkout) lacks|\S+ gets the (image) of)', result.text, re.M)
    return found and result.status > 0 and (found[1] or found[2])


def blames_checkout(result, has_commit):
    found = re.search(r'this checkout lacks commit (\w+)', result.text)
    if found and has_commit(found[1]):
        return f'"{result}" says that the checkout lacks commit {found[1]}, which it has'


def misses_checkout(result, at_terminal):
    """Judges the deployment of a checkout that lacks a protected project's commit."""
    if at_terminal and declined(result) != 'checkout':
        return f'"{result}" does not ask about an older checkout'
    if not at_terminal and not re.search('Warning: .*this checkout lacks', result.err):
        return f'"{result}" does not warn of an older checkout'


def notice_of_disk(status: dict, host: str) -> str:
    """The host's other disks belong to the machine, which other work fills."""
    return ' '.join(notice['Explanation'] for notice in status['Upcoming']
                    if (notice['Code'], notice['Name']) == ('node-disk-filling', host)
                    and '/volumes ' in notice['Explanation'])


def late_forecast(notice: str, volume: str, free_mb: int) -> str:
    if not notice or free_mb < 40:
        return f'the disk has only {free_mb} MB left, and "status" has not named {volume} in time: {notice}'
    return '' if f'volume {volume}.' in notice else f'{volume} grows, but "status" says: {notice}'


def keeps_growing(name: str, values: list[int]) -> str | None:
    """Judges one size after each step of a long life. Its medians hide the peaks of single steps, and restarts."""
    if name in LIMITS:
        return f'{name}: {max(values)}, above the limit of {LIMITS[name]}' if max(values) > LIMITS[name] else None
    if len(values) < LONG_LIFE:
        return None
    third = len(values) // 3
    first, second, last = (median_low(values[at:at + third]) for at in (0, third, 2 * third))
    if all(later > max(1.1 * earlier, earlier + 3) for earlier, later in ((first, second), (second, last))):
        return f'{name}: {first}, {second} and {last} in the thirds of {len(values)} steps'
