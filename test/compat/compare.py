#!/usr/bin/python3
"""Gives the same commands to Docker Swarm and to Skep and compares what comes of them.

  compare.py [-v] [-q | FILE...]    everything without a FILE; -v shows the known differences, too;
                                    -q takes those files that are done within a minute, and all flags

Needs a lab with both (test/compat/run.sh makes it); README.md has the format of the files.
"""
import collections
import difflib
import glob
import json
import os
import re
import shlex
import subprocess
import sys
import threading

import yaml

HERE = os.path.dirname(os.path.abspath(__file__))
TABLE = "differences.txt"
SIDES = ("docker", "ctl")
IMAGE = ["busybox:latest"]
LAB = os.environ.get("SKEP_LAB_DIR", "/run/skep-lab")
PROGRAMS = {"docker": "docker", "ctl": os.path.join(os.environ.get("SKEP_BUILD", f"{HERE}/../../build/release"), "ctl")}
HOSTS = {"lines": "m1", "outside": "w1"}  # where the files of a folder are run
ALL = [path for folder in HOSTS for path in sorted(glob.glob(f"{HERE}/{folder}/*.txt"))]
QUICK = [f"{HERE}/lines/{name}.txt" for name in ("objects", "output", "stacks")]
COMMANDS = [tuple(c.split()) for c in """service create|service update|service ls|service ps|service inspect|service logs
service rm|service scale|service rollback|network create|network ls|network inspect|network rm|network prune
secret create|secret ls|secret inspect|secret rm|config create|config ls|config inspect|config rm
node ls|node inspect|node ps|node update|node promote|node demote|node rm
stack deploy|stack ls|stack ps|stack services|stack rm|stack config
swarm init|swarm join|swarm join-token|swarm leave|swarm unlock|swarm unlock-key|swarm update|swarm ca
info|version|inspect|events""".replace("\n", "|").split("|")]
INPUT = b"content"  # what every command may read
KINDS = ("service", "network", "secret", "config")
PREDEFINED = ("ingress", "bridge", "host", "none", "docker_gwbridge")
LONGEST_S = 60  # what hangs

Line = collections.namedtuple("Line", "file number text words")
Answer = collections.namedtuple("Answer", "status out err")


class Side:
    """One of the two clusters: what the lines said there, and what it holds after them."""

    def __init__(self, program, host, lines):
        self.program = program
        self.host = host
        self.lines = lines
        self.answers = {}
        self.objects = {}
        self.ids = {}
        self.words = {}

    def call(self, *words, host=None):
        with open(f"{LAB}/hosts/{host or self.host}/init.pid") as f:
            enter = ["nsenter", "-t", f.read().strip(), "-m", "-u", "-i", "-n", "-p", f"--wdns={HERE}"]
        try:
            done = subprocess.run([*enter, PROGRAMS[self.program], *words], input=INPUT, capture_output=True,
                                  timeout=LONGEST_S, check=False)
        except subprocess.TimeoutExpired:
            return Answer(-1, "", f"took longer than {LONGEST_S} s")
        return Answer(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))

    def create(self, name, flags):
        image = IMAGE
        if "--" in flags:
            image = flags[flags.index("--") + 1:]
            flags = flags[:flags.index("--")]
        replicas = [] if any(f.startswith("--mode") for f in flags) else ["--replicas", "0"]
        return self.call("service", "create", "--detach", "--no-resolve-image", "--name", name, *replicas, *flags, *image)

    def answer(self, line):
        name = f"line{line.number}"
        if line.words[0] == "create":
            return self.create(name, line.words[1:])
        if line.words[0] == "update":
            arrow = line.words.index("=>")
            made = self.create(name, line.words[1:arrow])
            if made.status != 0:
                return made
            return self.call("service", "update", "--detach", "--no-resolve-image", *line.words[arrow + 1:], name)
        words = [self.words.get(w, w) for w in line.words if w != "2>&1"]
        if self.program == "docker" and line.words[:2] in (("swarm", "init"), ("swarm", "join")):
            words[2:2] = ["--listen-addr", "0.0.0.0:2387"]  # Skep has the usual port
        return self.call(*words)

    def list(self, kind):
        return self.call(kind, "ls", "-q", *(["--no-trunc"] if kind == "network" else [])).out.split()

    def run(self):
        if self.host != "m1":
            token = self.call("swarm", "join-token", "-q", "worker", host="m1").out.strip()
            self.words = {"WORKER": token, "MANAGER": "10.77.0.11:" + ("2387" if self.program == "docker" else "2377")}
        for line in self.lines:
            self.answers[line] = self.answer(line)
        for kind in KINDS + ("node",):
            ids = self.list(kind)
            for o in json.loads(self.call(kind, "inspect", *ids).out or "[]") if ids else []:
                name = o.get("Name") or o.get("Spec", {}).get("Name") or o["Description"]["Hostname"]
                self.ids[o.get("ID") or o["Id"]] = name
                if kind != "node" and name not in PREDEFINED:
                    self.objects[f"{kind} {name}"] = o
        for a in self.answers.values():
            for i in re.findall(r"\b[0-9a-z]{25}\b|\b[0-9a-f]{64}\b", a.out + a.err):
                self.ids.setdefault(i, "id")
        for kind in KINDS + ("network",):  # one of them may have its settings from another
            names = [name.split()[1] for name in self.objects if name.startswith(kind + " ")]
            if names:
                self.call(kind, "rm", *names)

    # ---- what differs between any two clusters is no difference ----

    def plain(self, text):
        """Identifiers become the names of what they stand for, moments <time>."""
        # Keys and tokens go first, because a part of a random one can match the patterns below.
        text = re.sub(r"SWM(TKN|KEY)-1-[0-9A-Za-z+/-]+", r"<SWM\1>", text)
        for i, name in self.ids.items():
            text = text.replace(i, f"<{name}>")
            text = re.sub(rf"\b{i[:12]}\b", f"<{name}:12>", text)
        text = re.sub(r"\b10\.([0-8]|17[6-9]|1[89]\d|2\d\d)\.\d+\.\d+(/(20|24))?\b", "<address>", text)  # of the default pool
        text = re.sub(r"\d{4}-\d\d-\d\d[T ][0-9:.]+( \+0000 (UTC|utc)|Z)", "<time>", text)
        text = re.sub(r'("time(Nano)?"): ?\d+', r'\1:0', text)
        text = re.sub(r"\b([Ll]ess than a second|About an? \w+|\d+ (second|minute|hour|day)s?) ago", "<ago>", text)
        text = re.sub(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", "<certificate>", text, flags=re.S)
        text = re.sub(r"\bM[A-Z][A-Za-z0-9+/]{20,}=*", "<base64>", text)  # of an ASN.1 sequence
        text = text.replace(":2387", ":2377").replace("docker swarm", "ctl swarm")
        return text


def client_is_too_old(text):
    """Tells whether the line ends in `# needs docker N` and the docker client is older."""
    needed = re.search(r"# needs docker (\d+)$", text.strip())
    if needed is None:
        return False
    version = subprocess.run([PROGRAMS["docker"], "--version"], capture_output=True, check=True).stdout.decode()
    return int(re.search(r"\d+", version)[0]) < int(needed[1])


def parse(path):
    lines = []
    with open(path) as f:
        for number, text in enumerate(f, 1):
            words = shlex.split(text, comments=True)
            if words and not client_is_too_old(text):
                lines.append(Line(os.path.basename(path), number, text.strip(), tuple(words)))
    return lines


def leaves(value, path=""):
    """Every text and number of a JSON value, with its place."""
    if isinstance(value, dict) and value:
        for key in value:
            yield from leaves(value[key], f"{path}.{key}" if path else key)
    elif isinstance(value, list) and value:
        for i, item in enumerate(value):
            yield from leaves(item, f"{path}[{i}]")
    else:
        yield path, json.dumps(value, ensure_ascii=False)


def table_of(text):
    """A table's rows, whatever the width of its columns."""
    rows = [re.sub(r"\s+", " ", row.strip()) for row in text.strip().splitlines()]
    if rows and rows[0].startswith("ID "):  # tasks of which nothing else has said the whole identifier
        rows = [re.sub(r"^[0-9a-z]{12} ", "<id:12> ", row) for row in rows]
    return rows


def compare_objects(a, b):
    """(place, docker's, ctl's) for every difference of two JSON values."""
    left, right = dict(leaves(ordered(a))), dict(leaves(ordered(b)))
    for place in list(left) + [p for p in right if p not in left]:
        if left.get(place) != right.get(place) and not place.endswith(("Version.Index", "vxlanid_list")):
            yield place, left.get(place, "absent"), right.get(place, "absent")


def ordered(value, key=""):
    """Docker keeps these lists in an order of chance."""
    if isinstance(value, dict):
        return {k: ordered(v, k) for k, v in value.items()}
    if isinstance(value, list):
        value = [ordered(v) for v in value]
        if key in ("Networks", "Secrets", "Configs", "Mounts", "Constraints", "Aliases", "Ports", "Config", "Env"):
            value.sort(key=json.dumps)
        elif key == "VirtualIPs":  # but ingress is the first
            value.sort(key=lambda v: (v.get("NetworkID") != "<ingress>", json.dumps(v)))
    return value


def value_of(line, text):
    """What a command printed as a value, if it did."""
    try:
        if line.words[:2] == ("stack", "config"):
            return yaml.safe_load(text)
        return json.loads(text) if text[:1] in ("[", "{") else None
    except (ValueError, yaml.YAMLError):
        return None


def compare_answers(line, a, b):
    if (a.status == 0) != (b.status == 0) or a.status != b.status:
        yield "status", *(" ".join([str(x.status), *x.err.split("\n")[:1]]) for x in (a, b))
        return
    x, y = value_of(line, a.out), value_of(line, b.out)
    if x is not None and y is not None:
        yield from compare_objects(x, y)
    elif line.words[0] not in ("create", "update") and table_of(a.out) != table_of(b.out):
        yield "stdout", *("\n".join(table_of(x.out)) for x in (a, b))
    if "2>&1" in line.words and table_of(a.err) != table_of(b.err):
        yield "stderr", *("\n".join(table_of(x.err)) for x in (a, b))


def matches(pattern, text):
    """`*` is any text, everything else itself."""
    return re.fullmatch(".*".join(re.escape(part) for part in pattern.split("*")), text, re.S) is not None


class Table:
    """The known differences: `KIND | LINE | PLACE | WHY`, the middle two as shell patterns."""

    def __init__(self, path):
        self.rows = []
        with open(path) as f:
            for number, text in enumerate(f, 1):
                if text.strip() and not text.startswith("#"):
                    kind, line, place, why = (part.strip() for part in text.split("|", 3))
                    if kind not in ("meant", "open"):
                        sys.exit(f"{path}:{number}: a row begins with `meant` or `open`")
                    self.rows.append((number, kind, line, place, why))
        self.used = set()

    def unused(self):
        return [(number, *row) for number, *row in self.rows if number not in self.used]

    def why(self, line, place):
        for number, kind, pattern, where, why in self.rows:
            if matches(pattern, line) and matches(where, place):
                self.used.add(number)
                return f"{kind}: {why}"
        return None


def shown(place, left, right):
    if "\n" not in left + right:
        return f"    {place}: docker {left}, ctl {right}"
    names = {"- ": "docker ", "+ ": "ctl    "}
    lines = difflib.ndiff(left.splitlines(), right.splitlines())
    return "\n".join([f"    {place}:"] + [f"      {names[l[:2]]}{l[2:]}" for l in lines if l[:2] in names])


class Report:
    def __init__(self, table, verbose):
        self.table, self.verbose = table, verbose
        self.same = self.known = self.wrong = 0

    def case(self, where, text, differences):
        """One line or object, with all that differs."""
        news = 0
        titled = False
        for place, left, right in differences:
            why = self.table.why(text, place)
            news += why is None
            if why is None or self.verbose:
                if not titled:
                    print(f"{where}: {text}")
                    titled = True
                print(shown(place, left, right) + (f"  ({why})" if why else ""))
        self.wrong += news > 0
        self.same += news == 0


def compare_file(path, report):
    lines = parse(path)
    sides = [Side(program, HOSTS[os.path.basename(os.path.dirname(path))], lines) for program in SIDES]
    threads = [threading.Thread(target=side.run) for side in sides]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    answers = [{l: Answer(a.status, s.plain(a.out), s.plain(a.err)) for l, a in s.answers.items()} for s in sides]
    objects = [{n: json.loads(s.plain(json.dumps(o))) for n, o in s.objects.items()} for s in sides]
    made = {f"service line{l.number}": l for l in lines}
    for line in lines:
        name = f"service line{line.number}"
        differences = list(compare_answers(line, *(a[line] for a in answers)))
        if name in objects[0] and name in objects[1] and not differences:
            differences += compare_objects(*(o[name] for o in objects))
        report.case(f"{line.file}:{line.number}", line.text, differences)
    for name in sorted(set(objects[0]) & set(objects[1])):
        if name not in made:
            report.case(os.path.basename(path), name, compare_objects(*(o[name] for o in objects)))


def flags_of(program, command):
    text = subprocess.run([PROGRAMS[program], *command, "--help"], capture_output=True, check=False).stdout.decode()
    return set(re.findall(r"^ +(?:-\w, )?(--[a-z][a-z0-9-]*)", text, re.M)) - {"--help"}


def flags_tried(lines):
    """{(command, flag)} of all lines."""
    tried = set()
    for line in lines:
        words, command = line.words, line.words[:2]
        if words[0] in ("create", "update"):
            command = ("service", "create")
        elif words[:1] in COMMANDS:
            command = words[:1]
        for word in words:
            if word == "=>":
                command = ("service", "update")
            elif word.startswith("--"):
                tried.add((command, word.split("=")[0]))
    return tried


def compare_flags(lines, report):
    """Docker's flags are there, and each is tried."""
    tried = flags_tried(lines)
    for command in COMMANDS:
        theirs, ours = (flags_of(program, command) for program in SIDES)
        missing = [(flag, "has it", "has not") for flag in sorted(theirs - ours)]
        missing += [(flag, "has it", "has it, and no line tries it") for flag in sorted(theirs & ours)
                    if (command, flag) not in tried]
        report.case("flags", " ".join(command), missing)


def tell_unused(table, name, report):
    for number, *row in table.unused():
        print(f"{name}:{number}: {' | '.join(row)}\n    is no difference any more: take the row out")
        report.wrong += 1


def main():
    arguments = sys.argv[1:]
    verbose = arguments[:1] == ["-v"]
    quick = arguments[verbose:] == ["-q"]
    files = QUICK if quick else arguments[verbose:]
    table = Table(os.path.join(HERE, TABLE))
    report = Report(table, verbose)
    for path in files or ALL:
        compare_file(os.path.abspath(path), report)
    if quick or not files:
        compare_flags([line for path in ALL for line in parse(path)], report)
    if not files:
        tell_unused(table, TABLE, report)
    print(f"{report.same} passed, {report.wrong} failed")
    return report.wrong > 0


if __name__ == "__main__":
    sys.exit(main())
