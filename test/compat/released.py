#!/usr/bin/python3
"""Gives the command lines of a release to that release and to this version, and compares values and exit statuses.

  released.py COMPAT CTL OLD-LAB NEW-LAB MIXED-LAB

COMPAT is the release's copy of this folder and CTL is its ctl. OLD-LAB runs the release, and the other two labs run
this version; the release's ctl is used in MIXED-LAB. test/cluster/test_interface_values.sh makes the labs.
This version may print more JSON keys and more lines, and other help; test_interface.sh checks the options themselves.
Every other difference needs a row in corrected-values.txt.
"""
import collections
import glob
import json
import os
import re
import subprocess
import sys
import threading
import time

import compare

TABLE = os.path.join(compare.HERE, "../data/interface/corrected-values.txt")
# Values that differ between any two clusters or versions.
VOLATILE = re.compile(r"(\.Index|Raft\.\w+|vxlanid_list|FeatureLevel|RootDigest|\.PID|ContainerID)$")
NAME_KEYS = {"Tasks": "Name", "Networks": "Target", "VirtualIPs": "NetworkID"}
MIXED_FILES = ("nodes.txt", "objects.txt", "output.txt", "tasks.txt")  # The others differ only inside ctl.
SETTLE_S = 10

Cluster = collections.namedtuple("Cluster", "lab ctl folder")


class Side(compare.Side):
    """One ctl and one cluster."""

    def __init__(self, cluster, lines):
        super().__init__("ctl", "m1", lines)
        self.cluster = cluster

    def call(self, *words, host=None):
        with open(f"{self.cluster.lab}/hosts/m1/init.pid") as f:
            enter = ["nsenter", "-t", f.read().strip(), "-m", "-u", "-i", "-n", "-p", f"--wdns={self.cluster.folder}"]
        done = subprocess.run([*enter, self.cluster.ctl, *words], input=compare.INPUT, capture_output=True, check=False)
        return compare.Answer(done.returncode, done.stdout.decode(errors="replace"), "")

    def answer(self, line):
        if line.words[:2] in (("service", "ps"), ("stack", "ps")):
            self.await_scheduler(line.words[0], line.words[-1])
        return super().answer(line)

    def await_scheduler(self, kind, name):
        """Waits until each task is placed or says why not. A task with a volume first waits for its whole stack."""
        deadline = time.monotonic() + SETTLE_S
        while time.monotonic() < deadline:
            tasks = self.call(kind, "ps", "--format", "{{.CurrentState}}|{{.Error}}", name).out
            if not re.search(r"^(New|Pending) .*\|$", tasks, re.M):
                return
            time.sleep(0.1)

    def plain(self, text):
        text = re.sub(r"\b0\.\d+\.\d+\b(?!\.)", "<version>", super().plain(text))
        return re.sub(r"([Ff]eature ?[Ll]evel\"?:\s*)\d+", r"\g<1>0", text)

    def result(self, line):
        """Returns the exit status, the output and the service that the line created."""
        answer = self.answers[line]
        service = self.objects.get(f"service line{line.number}")
        return answer.status, self.plain(answer.out), json.loads(self.plain(json.dumps(service)))


def by_name(value, key=""):
    """Sorts the lists that Skep orders by random IDs. The address in the ingress network stays where it is."""
    if isinstance(value, dict):
        return {k: by_name(v, k) for k, v in value.items()}
    if isinstance(value, list):
        value = [by_name(v) for v in value]
        if key in NAME_KEYS and all(isinstance(item, dict) for item in value):
            first = 1 if value and value[0].get("NetworkID") == "<ingress>" else 0
            value[first:] = sorted(value[first:], key=lambda item: item.get(NAME_KEYS[key], ""))
    return value


def lost_values(old, new):
    """Yields each value of the release that is missing or different now."""
    now = dict(compare.leaves(by_name(new)))
    for place, value in compare.leaves(by_name(old)):
        has_grown = value in ("{}", "[]") and any(p.startswith((place + ".", place + "[")) for p in now)
        if now.get(place) != value and not has_grown and not VOLATILE.search(place):
            yield place, value, now.get(place, "absent")


def lost_lines(old, new):
    """Yields each line of the release that is missing now. The order of the lines counts."""
    now, start = compare.table_of(new), 0
    for row in compare.table_of(old):
        if row in now[start:]:
            start = now.index(row, start) + 1
        else:
            yield f"stdout {row}", "has it", "has not"


def parsed(line, text):
    """Returns the JSON or YAML in the output as one value, or None for other text."""
    value = compare.value_of(line, text)
    if value is None and text.startswith("{"):
        rows = [compare.value_of(line, row) for row in text.splitlines()]
        return rows if None not in rows else None
    return value


def differences(line, old, new):
    (old_status, old_text, old_service), (status, text, service) = old.result(line), new.result(line)
    if old_status != status:
        yield "status", old_status, status
        return
    old_value, value = parsed(line, old_text), parsed(line, text)
    if old_value is not None and value is not None:
        yield from lost_values(old_value, value)
    elif not (old_text.startswith("Usage:") and text.startswith("Usage:")):
        yield from lost_lines(old_text, text)
    if old_service is not None:
        yield from lost_values(old_service, service)


def compare_file(path, clusters, table):
    """Returns how many comparisons passed and failed."""
    lines = compare.parse(path)
    old, *others = sides = [Side(cluster, lines) for cluster in clusters.values()]
    threads = [threading.Thread(target=side.run) for side in sides]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    failed = 0
    for name, side in zip(list(clusters)[1:], others):
        for line in lines:
            news = [d for d in differences(line, old, side) if table.why(line.text, d[0]) is None]
            failed += bool(news)
            for place, was, now in news:
                print(f"FAILED {line.file}:{line.number}: {line.text}\n    {place}: the release {was}, {name} {now}")
    return len(lines) * len(others) - failed, failed


def main():
    folder, old_ctl, old_lab, new_lab, mixed_lab = sys.argv[1:]
    table = compare.Table(TABLE)
    passed = failed = 0
    for path in sorted(glob.glob(f"{folder}/lines/*.txt")):
        clusters = {"the release": Cluster(old_lab, old_ctl, folder),
                    "this version": Cluster(new_lab, compare.PROGRAMS["ctl"], folder)}
        if os.path.basename(path) in MIXED_FILES:
            clusters["its ctl with this version"] = Cluster(mixed_lab, old_ctl, folder)
        good, bad = compare_file(path, clusters, table)
        passed, failed = passed + good, failed + bad
    for number, *row in table.unused():
        print(f"FAILED corrected-values.txt:{number} matches no difference; remove it: {' | '.join(row)}")
        failed += 1
    print(f"{passed} passed, {failed} failed")
    return failed > 0 or passed == 0


if __name__ == "__main__":
    sys.exit(main())
