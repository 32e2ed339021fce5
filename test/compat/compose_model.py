#!/usr/bin/env python3
"""Compares the model that `ctl compose config` prints with that of Docker Compose.

Each PATH is a Compose file, or a folder that is searched for projects (compose.yaml, docker-compose.yml and the like).
Every project is compared as JSON and as YAML, without profiles and with all of them. A project that Compose refuses is
counted and skipped. A file named `arguments` beside a project's file has further runs, one a line: the words after
`compose`, optionally preceded by NAME=value settings. Both programs must then print the same, or both must fail.

Exits with 1 if a model differs. No engine or manager is needed.
"""
import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import textwrap

import yaml

NAMES = ('compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml')
STANDARD_RUNS = (['config', '--format', 'json'], ['--profile', '*', 'config'])
LISTS = {'--services', '--volumes', '--networks', '--images', '--profiles'}


def projects(paths):
    """Yields each project's folder and the options that select its file."""
    for path in map(os.path.abspath, paths):
        if os.path.isfile(path):
            yield os.path.dirname(path), ['-f', path]
        for folder, _, files in sorted(os.walk(path)):
            if set(files) & set(NAMES):
                yield folder, []


def unindented(tree):
    """Compose's YAML loses the indentation of a text that begins with a line break. Its JSON does not."""
    if isinstance(tree, dict):
        return {key: unindented(value) for key, value in tree.items()}
    if isinstance(tree, list):
        return [unindented(value) for value in tree]
    return textwrap.dedent(tree) if isinstance(tree, str) and tree.startswith('\n') else tree


def run(program, words, folder):
    """Returns the printed model or list, or None and the error."""
    env = {'PATH': os.environ['PATH'], 'HOME': folder, 'PWD': folder,
           'DOCKER_HOST': 'unix://' + folder + '/none', 'SKEP_HOST': 'unix://' + folder + '/none'}
    words = list(words)
    while re.match(r'\w+=', words[0]):
        env.update([words.pop(0).split('=', 1)])
    done = subprocess.run(program + words, cwd=folder, env=env, capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=120, check=False)
    if done.returncode != 0:
        return None, (done.stderr.strip().split('\n') or [''])[-1]
    if LISTS & set(words):
        return sorted(done.stdout.split()), ''
    return json.loads(done.stdout) if 'json' in words else unindented(yaml.safe_load(done.stdout)), ''


def differences(theirs, ours, where=''):
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in sorted(set(theirs) | set(ours), key=str):
            yield from differences(theirs.get(key, '(missing)'), ours.get(key, '(missing)'), f'{where}.{key}')
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for i, (a, b) in enumerate(zip(theirs, ours)):
            yield from differences(a, b, f'{where}[{i}]')
    elif theirs != ours or isinstance(theirs, bool) != isinstance(ours, bool):
        yield f'{where[1:]}: Compose has {theirs!r:.200}, ctl has {ours!r:.200}'


def compare(options, folder, selection):
    """Prints the differences of one project; returns 'same', 'different' or 'refused by Compose'."""
    runs = [selection + words for words in STANDARD_RUNS]
    if not selection and os.path.exists(folder + '/arguments'):
        with open(folder + '/arguments', encoding='utf-8') as lines:
            runs += filter(None, (shlex.split(line, comments=True) for line in lines))
    verdict = 'same'
    for number, words in enumerate(runs):
        theirs, their_error = run(options.compose, words, folder)
        if theirs is None and number < len(STANDARD_RUNS):
            if options.verbose:
                print(f'{folder}: Compose refuses {shlex.join(words)}: {their_error}')
            if number == 0:
                return 'refused by Compose'
            continue
        ours, our_error = run([options.ctl, 'compose'], words, folder)
        if (theirs is None) != (ours is None):
            found = [f'only {"Compose" if theirs is None else "ctl"} refuses it: {their_error or our_error}']
        else:
            found = list(differences(theirs, ours))
        for line in found:
            print(f'{folder}: {shlex.join(words)}: {line}', flush=True)
            verdict = 'different'
    return verdict


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('paths', nargs='+', metavar='PATH')
    parser.add_argument('--ctl', default='build/release/ctl')
    parser.add_argument('--compose', default='docker compose', help='the command of Compose 5')
    parser.add_argument('-v', '--verbose', action='store_true', help='says why Compose refuses a project')
    options = parser.parse_args()
    options.ctl = os.path.abspath(shutil.which(options.ctl) or options.ctl)
    options.compose = shlex.split(options.compose)
    options.compose[0] = os.path.abspath(shutil.which(options.compose[0]) or options.compose[0])
    verdicts = [compare(options, folder, selection) for folder, selection in projects(options.paths)]
    print(', '.join(f'{verdicts.count(v)} {v}' for v in ('same', 'different', 'refused by Compose')))
    return 1 if 'different' in verdicts or 'same' not in verdicts else 0


if __name__ == '__main__':
    sys.exit(main())
