#!/usr/bin/python3
"""The same clients against two of Docker's endpoints, a real one and Skep's: what they print, how they end, which calls
they make, in which order, and the statuses, keys and types of the answers must be the same.

  clients.py [-v] REAL-SOCKET SKEP-SOCKET [CLIENT...]     all of clients/ without a name; -v shows what they print, and the known differences

A client is a program in clients/ that gets DOCKER_HOST, READER_HOST for what only looks, and SIDE: docker or skep. Those in
clients/outside/ want a host that is in no swarm, and run by their names alone. README.md says more."""
import glob
import os
import subprocess
import sys
import tempfile
import time

from compare import Table, table_of, tell_unused
from recorder import Recorder, plain, shape

HERE = os.path.dirname(os.path.abspath(__file__))
TABLE = "clients/differences.txt"
VERSIONS = (51, 41)  # of the API: what Skep says, and what Debian's engine has
LONGEST_S = 240
READS = ("GET", "HEAD")


class Run:
    """A client's run with one endpoint."""

    def __init__(self, client, socket, claimed, folder):
        path = os.path.join(folder, "docker.sock")
        recorder = Recorder(path, socket, claimed)
        reader = socket.replace(".sock", "-read-only.sock")
        reader = Recorder(path + ".reader", reader if os.path.exists(reader) else socket, claimed, recorder.calls)
        side = "docker" if claimed else "skep"
        environment = dict(os.environ, SIDE=side, DOCKER_HOST="unix://" + path, READER_HOST=f"unix://{path}.reader", HOME=folder)
        try:
            done = subprocess.run([client], env=environment, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True,
                                  timeout=LONGEST_S, check=False)
            self.status, out, self.errors = done.returncode, done.stdout, done.stderr
        except subprocess.TimeoutExpired as e:
            self.status, out, self.errors = f"took longer than {LONGEST_S} s", e.stdout or b"", e.stderr or b""
        self.lines = table_of(plain(out.decode(errors="replace")))
        self.errors = self.errors.decode(errors="replace")
        # Docker's own status updates make changes fail, and clients try again.
        self.calls = [c for c in recorder.calls if b"out of sequence" not in c.body]

    def order(self):
        """What was read, once, for how often depends on the time; and what was changed, in its order."""
        texts = [(call.method in READS, f"{call.name} {call.status}") for call in self.calls if call.status != 0]
        return list(dict.fromkeys(t for reads, t in texts if reads)), [t for reads, t in texts if not reads] + ["the end"]

    def shapes(self):
        """{(call, place): type} of all answers."""
        found = {}
        for call in self.calls:
            places = {}
            for value in call.values():
                shape(value, "", places)
            for place, kind in places.items():
                found.setdefault((f"{call.name} {call.status}", place), kind)
        return found


def compare_order(real, skep):
    (reads, changes), (others, theirs) = real.order(), skep.order()
    for text in reads + [t for t in others if t not in reads]:
        if text not in reads or text not in others:
            yield text, *("is called" if text in side else "is not called" for side in (reads, others))
    for change, other in zip(changes, theirs):
        if change != other:
            yield change, "is called", f"{other} instead"
            return


def compare_shapes(real, skep):
    theirs, ours = real.shapes(), skep.shapes()
    calls = {call for call, _ in ours}
    for (call, place), kind in theirs.items():
        if call not in calls or (call, place.rpartition(".")[0]) not in ours:
            continue  # said already
        mine = ours.get((call, place), "missing")
        if (place.split(".")[-1], kind, mine) == ("Volumes", "NoneType", "missing"):
            continue  # newer engines list a task's cluster volumes, which Skep does not have
        if mine != kind and not (kind == "NoneType" and mine in ("list", "dict")):  # clients take both for an empty one
            yield f"{call}: {place}", kind, mine


def compare_runs(real, skep):
    if real.status != skep.status:
        yield "status", str(real.status), f"{skep.status} {skep.errors.strip()[-600:]}"
    if real.lines != skep.lines:
        yield "stdout", "\n".join(real.lines) + "\n", "\n".join(skep.lines) + "\n"
    yield from compare_order(real, skep)
    yield from compare_shapes(real, skep)


def settle(socket):
    """Waits until nothing is left of the last client: all see the same engines."""
    for _ in range(150):
        answers = [subprocess.run(["curl", "-s", "--unix-socket", socket, "http://d/" + path], capture_output=True,
                                  check=False).stdout.strip() for path in ("containers/json?all=1", "tasks")]
        if all(a == b"[]" or b"not a swarm manager" in a for a in answers):
            return
        time.sleep(0.2)


def main():
    from compare import Report
    verbose = "-v" in sys.argv
    real, skep, *names = (argument for argument in sys.argv[1:] if argument != "-v")
    table = Table(os.path.join(HERE, TABLE))
    report = Report(table, verbose)
    everyone = sorted(os.path.basename(p) for p in glob.glob(f"{HERE}/clients/*") if os.path.isfile(p) and os.access(p, os.X_OK))
    for name in names or everyone:
        if name in os.environ.get("SKIPPED", "").split():
            continue
        runs = []
        for socket, claimed in ((real, VERSIONS), (skep, None)):
            settle(real)
            settle(skep)
            with tempfile.TemporaryDirectory() as folder:
                runs.append(Run(f"{HERE}/clients/{name}", socket, claimed, folder))
        calls = len(runs[0].calls)
        if verbose:
            print("\n".join(runs[1].lines))
        report.case(f"clients/{name}", f"{name}: {calls} calls", list(compare_runs(*runs)))
        if runs[0].status != 0:
            print(f"{name} fails with Docker: {runs[0].status} {runs[0].errors.strip()[-2000:]}")
            report.wrong += 1
    if not names and not os.environ.get("SKIPPED"):
        tell_unused(table, TABLE, report)
    print(f"{report.same} passed, {report.wrong} failed")
    return report.wrong > 0


if __name__ == "__main__":
    sys.exit(main())
