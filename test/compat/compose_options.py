#!/usr/bin/env python3
"""Gives `ctl compose` every command and option in the help of Docker Compose.

ctl must parse each, or refuse it by name and say what to use instead. Exits with 1 otherwise. Both programs run in an
empty folder, and no engine or manager is needed.
"""
import argparse
import re
import subprocess
import sys
import tempfile

OPTION = re.compile(r'^  (?:(-\w), |    )(--[\w-]+)( \w+)?  ', re.M)
COMMAND = re.compile(r'^  ([a-z]+)  ', re.M)
ARGUMENTS = {'cp': ['a:/b', 'c'], 'exec': ['a', 'b'], 'port': ['a', '1'], 'scale': ['a=1'], 'ls': [], 'version': []}
NOT_PARSED = re.compile(r"unknown (command|flag|shorthand)|See 'ctl .*--help'")


def options(text):
    """Yields the words of each option in a help text, in its long and short form."""
    for letter, name, kind in OPTION.findall(text):
        for form in filter(None, (letter, name)):
            yield [form, '1'] if kind else [form]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--ctl', required=True, help='an absolute path')
    parser.add_argument('--compose', required=True, help='an absolute path')
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        nowhere = f'unix://{folder}/none'
        env = {'HOME': folder, 'DOCKER_HOST': nowhere, 'SKEP_HOST': nowhere, 'SKEP_TIMEOUT': '1ms'}

        def run(*words):
            return subprocess.run(words, cwd=folder, env=env, text=True, timeout=60, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

        top = run(args.compose, '--help').stdout
        commands = COMMAND.findall(top)
        lines = [option + ['up'] for option in options(top)]
        for command in commands:
            for option in [[], *options(run(args.compose, command, '--help').stdout)]:
                lines.append([command, *option, *ARGUMENTS.get(command, ['a'])])
        failed = refused = 0
        for line in lines:
            result = run(args.ctl, 'compose', *line)
            if re.search(f"'ctl compose {line[0]}.*' (is not supported; .|has no --dry-run)", result.stdout):
                refused += 1
            elif NOT_PARSED.search(result.stdout) or result.returncode not in (0, 1):
                failed += 1
                print(f'FAILED {" ".join(line)}: status {result.returncode}: {result.stdout.splitlines()[:1]}')
    print(f'{len(commands)} commands, {len(lines)} command lines: {refused} refused by name, {failed} not known')
    return 1 if failed or ['up', '--detach', 'a'] not in lines else 0


if __name__ == '__main__':
    sys.exit(main())
