#!/usr/bin/python3
"""Searches for faults on seeds that have never run: with `mix`, and in lives of a team on real clusters.

With --seed or a file it plays one life. It exits with 1 for a failure that known_failures.txt does not have.
"""
import argparse
import contextlib
import itertools
import os
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import replace
from pathlib import Path

import judge
import script as scripts
from hosts import HERE, ROOT, Lab, Stuck, fault_names, run
from life import Life
from project import build_images, read_apps

MIX_MODES = ([], ['--mirrors'], ['--unfit'], ['--releases'], ['--months'])
MIX_BATCH = 250
SELF = 'test/search/search.py'


def read_known():
    """Returns the patterns of the known failures, each with its name."""
    lines = (HERE / 'known_failures.txt').read_text().splitlines()
    return [(line.split(None, 1)[0], re.compile(line.split(None, 1)[1])) for line in lines if line[:1].isalpha()]


def report(failure, command):
    """Prints a failure with the command that repeats it, and returns whether it is new."""
    name = next((name for name, pattern in read_known() if pattern.search(f'{failure} {command}')), None)
    print(f'  {f"known ({name})" if name else "FAILED"}  {failure}\n          {command}', flush=True)
    return not name


# ---- one life ----

def play(script, options, out, programs=None):
    """Plays a script in a new lab, and returns its Life. `out` gets the script, a transcript and the logs."""
    app = read_apps()[script.application]
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    print(f'Playing {len(script.steps)} steps; see {os.path.relpath(out)}/transcript.txt', flush=True)
    (out / 'script.txt').write_text(str(script))
    lab = Lab(programs or options.programs, build_images(app))
    if 'released' not in script.traits:
        lab.env['LAB_AGENTD_CONF'] = 'prune-builds true'
    # The hosts share /tmp, and virtual machines also /srv, which their daemons may write to.
    with tempfile.TemporaryDirectory(prefix='skep-search-', dir='/srv' if lab.has_mirror else '/tmp') as folder, \
            open(out / 'transcript.txt', 'w', buffering=1) as transcript:
        life = Life(script, app, lab, Path(folder),
                    lambda text: print(judge.clock(time.time()), text.rstrip(), file=transcript))
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(lab, 'down')
            lab.up()
            life.play(options.until)
            requests = life.visitors.requests if life.visitors else []
            (out / 'requests.txt').write_text(''.join(
                f'{judge.clock(r.began)} {r.ended - r.began:.2f} {r.result} {r.version} {r.setting}\n'
                for r in judge.between(requests, 0)))
            (out / 'sizes.txt').write_text(''.join(
                f'{name}: {" ".join(map(str, values))}\n' for name, values in sorted(life.sizes.items())))
            if life.failures:
                lab('save-logs', out / 'logs')
            if options.keep:
                input(f'The lab is SKEP_LAB_DIR={lab.folder}, and the project is in {folder}. Enter removes them.')
    return life


def kind_of(failure):
    return failure.rule, re.sub(r'"[^"]*"|\d+|\(.*\)', '', failure.text)[:40]


def shorten(script, failure, options, out, tries):
    """Saves the shortest script that it finds for a failure, and returns its file."""
    def still_fails(candidate):
        if time.time() > options.until or next(count) >= tries:
            return False
        life = play(candidate, options, out / 'shortening')
        return any(kind_of(found) == kind_of(failure) for found in life.failures)

    count, path = itertools.count(), out / f'step-{failure.number}-{failure.rule.replace(" ", "-")}.txt'
    script = replace(script, steps=script.steps[:max(1, failure.number)])
    for script in itertools.chain([script], scripts.shorten(script, still_fails)):
        path.write_text(f'# {failure.rule}: {" ".join(failure.text.split())}\n{script}')
    return path


def live(script, options, out):
    life = play(script, options, out)
    new = {}
    for failure in life.failures:
        step = script.steps[failure.number - 1] if failure.number else 'the beginning'
        path = shorten(script, failure, options, out, tries=0)
        text = ' '.join([f'{failure.rule}:', *failure.text.split(), f'[{script.application}', *script.traits])
        text += f'; {step}]'
        if report(text, f'{"LAB_VM=1 " * life.lab.has_mirror}{SELF} {os.path.relpath(path)}'):
            new.setdefault(kind_of(failure), failure)
    print(f'{out.name}: {life.number} steps, {len(life.failures)} failures', flush=True)
    for failure in new.values():
        shorten(script, failure, options, out, options.shorten)
    return len(new)


def compare(script, options, out):
    """Plays a script on the latest release too, and prints what a team's own scripts would notice."""
    script = scripts.for_latest_release(script)
    released = run('bash', '-c', 'here=test/cluster; . $here/lib/releases.sh; release_build $LATEST_RELEASE', cwd=ROOT)
    lives = [play(script, options, out / 'released', released), play(script, options, out / 'present')]
    former, present = ({(number, *judge.comparable(str(result))): result for number, result in life.commands}
                       for life in lives)
    found = [(key, text) for key in former if key in present for text in judge.differences(former[key], present[key])]
    print(f'Beside {os.path.relpath(released)}; "-" is its output, and "+" is that of the present programs:')
    for (number, command), text in found:
        print(f'  step {number}, {command}: {text}')
    print(f'{len(former.keys() & present.keys())} commands compared, {len(former.keys() ^ present.keys())} ran on one '
          f'release only, {len(found)} differences')
    return len(found)


# ---- the search ----

def new_seed():
    """Among so many, a seed does not come twice. Only seeds from MIX_PATCH_SEEDS on have all features."""
    return 10**16 + secrets.randbelow(10**14)


def search_mix(options, totals):
    mix = os.path.relpath(options.programs / 'mix')
    for mode in itertools.takewhile(lambda _: time.time() < options.until, itertools.cycle(MIX_MODES)):
        first = new_seed()
        # It takes only the processor time that the labs leave.
        printed = subprocess.run(['chrt', '--idle', '0', mix, *mode, '--seeds', f'{first}..{first + MIX_BATCH - 1}'],
                                 capture_output=True, text=True).stdout
        if not re.search(r'^\d+ passed', printed, re.MULTILINE):
            raise Stuck(f'mix has not finished: {printed[-300:]}')
        totals['seeds of mix'] += MIX_BATCH
        for seed, text in re.findall(r'^  seed (\d+): (.*)', printed, re.MULTILINE):
            totals['new' if report(f'mix {text}', shlex.join([mix, *mode, '--seed', seed])) else 'known'] += 1


def search_lives(options, totals):
    """Each life is a process, which has a lab of its own."""
    while time.time() < options.until - 60:
        command = [HERE / 'search.py', '--seed', new_seed(), '--minutes', (options.until - time.time()) / 60,
                   '--programs', options.programs, '--out', options.out, '--shorten', options.shorten]
        with subprocess.Popen(list(map(str, command + ['--harmless'] * options.harmless)), stdout=subprocess.PIPE,
                              text=True) as life:
            for line in life.stdout:
                print(line, end='', flush=True)
                totals['new'] += line.startswith('  FAILED')
                totals['known'] += line.startswith('  known')
                totals['steps'] += sum(map(int, re.findall(r'^\d+: (\d+) steps', line)))
        if life.returncode not in (0, 1):
            raise Stuck(f'the life of seed {command[2]} has ended with {life.returncode}')


def search(options):
    totals, began = Counter(), time.time()
    with ThreadPoolExecutor(options.labs + 1) as pool:
        jobs = [pool.submit(search_lives, options, totals) for _ in range(options.labs)]
        jobs += [] if options.harmless else [pool.submit(search_mix, options, totals)]
        try:
            for job in as_completed(jobs):
                job.result()
        finally:
            options.until = 0
            subprocess.run(['pkill', '-P', str(os.getpid())])  # Each life removes its lab.
    print(f'In {(time.time() - began) / 60:.0f} minutes: {totals["seeds of mix"]} seeds of mix, '
          f'{totals["steps"]} steps of teams, {totals["new"]} new failures and {totals["known"]} known ones')
    return totals['new']


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add('file', nargs='?', type=Path, help='play this script')
    add('--seed', type=int, help='play the script of this seed')
    add('--steps', type=int, default=scripts.LENGTH, metavar='N', help='draw so many steps for it (default: 25)')
    add('--print', action='store_true', help='only print that script')
    add('--compare', action='store_true', help='play it on the latest release too, and print the differences')
    add('--keep', action='store_true', help='keep its lab until Enter is pressed')
    add('--shorten', type=int, default=2, metavar='N', help='shorten a new failure with up to N replays (default: 2)')
    add('--minutes', type=float, help='begin no step after this time (default for a search: 60)')
    add('--labs', type=int, default=1 if os.environ.get('LAB_VM') else 2 * os.cpu_count(),
        help='lives at once (default: two for each core); with 0, only mix runs')
    add('--harmless', action='store_true', help='draw only steps that the manual calls safe')
    add('--programs', type=lambda text: Path(text).resolve(), default=ROOT / 'build/release', metavar='FOLDER',
        help="with Skep's programs (default: build/release)")
    add('--out', type=lambda text: Path(text).resolve(), default=ROOT / 'build/search', metavar='FOLDER',
        help='for transcripts, logs and scripts (default: build/search)')
    options = parser.parse_args()
    options.is_one = options.file or options.seed is not None
    options.until = time.time() + 60 * (options.minutes or (float('inf') if options.is_one else 60))
    return options


def interrupt(number, _):
    """Unwinds, which removes the lab. A second signal must not stop that."""
    for other in (signal.SIGINT, signal.SIGTERM):
        signal.signal(other, signal.SIG_IGN)
    os.write(2, b'search.py: stopping, and removing the labs\n')
    sys.exit(128 + number)


def main():
    options = parse_options()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, interrupt)
    try:
        if not options.is_one:
            return min(1, search(options))
        apps = read_apps()
        script = (scripts.parse(options.file.read_text()) if options.file else
                  scripts.draw(options.seed, apps, fault_names(), options.harmless, options.steps))
        scripts.check(script, apps, fault_names())
        if options.print:
            return print(script, end='')
        out = options.out / (f'replay-{options.file.stem}' if options.file else str(options.seed))
        return min(1, (compare if options.compare else live)(script, options, out))
    except (OSError, ValueError, Stuck) as error:
        print(f'search.py: {error}', file=sys.stderr)
        return 2


if __name__ == '__main__':
    try:
        sys.exit(main())
    except Exception:
        sys.excepthook(*sys.exc_info())
        sys.exit(2)  # 1 would mean a failure of Skep
