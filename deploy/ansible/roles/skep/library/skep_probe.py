#!/usr/bin/python
"""An Ansible module that examines a host and the paths to it. It changes nothing.

The argument `step` is one of:
  describe  Reports the system, the clock, the firewall and the ports in use as `host`.
  locks     Warns if another package manager runs, for which skep_packages would wait.
  watch     Starts a process that notes the probes that arrive at `ports`, and reports its name as `watcher`.
  send      Sends a probe along each of `paths`, and reports them with the probe's `mark`.
  collect   Ends `watcher`, and reports the `marks` that arrived.

Raw sockets see a packet after the firewall has accepted it. They occupy no port, so they work beside running daemons,
and the watcher of an interrupted run is in nobody's way.
"""
import ctypes
import errno
import fcntl
import json
import os
import platform
import re
import select
import shutil
import socket
import struct
import subprocess
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

Result = dict[str, Any]

PAYLOAD = b"skep"
WATCH_SECONDS = 900
CONNECT_SECONDS = 4
DATAGRAMS = 3
MARKS_MAX = 100000
SO_ATTACH_FILTER = 26
UDP_HEADER_BYTES = 8
# A raw socket receives IPv4 packets with their IP header, and IPv6 packets without it.
IP_HEADER_BYTES = {socket.AF_INET: 20, socket.AF_INET6: 0}
# The offset, mask and value of the header field that tells a probe: TCP's flags say SYN, and UDP's length fits.
SIGNATURES = {"tcp": (12, 0x12, 0x02), "udp": (4, 0xffff, UDP_HEADER_BYTES + len(PAYLOAD))}
WEB_PORTS = ["80/tcp", "443/tcp"]
LOCKS = ["/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/apt/lists/lock"]
FLOCK = struct.Struct("hhqqi4x")
PROTOCOLS = {"tcp": socket.IPPROTO_TCP, "udp": socket.IPPROTO_UDP}


def output(*command: str) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=60).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return ""


def family_of(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def is_local(address: str) -> bool:
    try:
        with socket.socket(family_of(address), socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
    except OSError as error:
        return error.errno != errno.EADDRNOTAVAIL
    return True


def ports_in_use() -> dict[str, str]:
    """Returns each port with one of its sockets, as /proc names it."""
    found = {}
    for protocol, listening in ("tcp", "0A"), ("udp", "07"):
        for table in filter(Path.exists, [Path(f"/proc/net/{protocol}"), Path(f"/proc/net/{protocol}6")]):
            for line in table.read_text().splitlines()[1:]:
                _, local, _, state, *others = line.split()
                if state == listening:
                    found[f"{int(local.partition(':')[2], 16)}/{protocol}"] = f"socket:[{others[5]}]"
    return found


def program_of(pid: str) -> str:
    with suppress(OSError):
        return Path(f"/proc/{pid}/comm").read_text(errors="replace").strip()
    return "another program"


def holder_of(name: str) -> str:
    """Returns the program that has the socket. The last process counts, because systemd keeps what it passes on."""
    for pid in sorted(filter(str.isdigit, os.listdir("/proc")), key=int, reverse=True):
        with suppress(OSError):
            for descriptor in os.listdir(f"/proc/{pid}/fd"):
                with suppress(OSError):
                    if os.readlink(f"/proc/{pid}/fd/{descriptor}") == name:
                        return program_of(pid)
    return "another program"


def lock_warnings() -> list[str]:
    for path in LOCKS:
        with suppress(OSError), open(path, "rb") as file:
            kind, *_, pid = FLOCK.unpack(fcntl.fcntl(file, fcntl.F_GETLK, FLOCK.pack(fcntl.F_WRLCK, 0, 0, 0, 0)))
            if kind != fcntl.F_UNLCK:
                return [f"{program_of(str(pid))} (process {pid}) holds {path}. "
                        "Each installation waits up to 10 minutes for it."]
    return []


def firewall() -> Result:
    ufw = output("env", "LC_ALL=C", "LANGUAGE=C", "ufw", "status")
    if ufw.startswith("Status: active"):
        advised = r"^80,443/tcp +ALLOW +Anywhere", r"^7800:7899/tcp on skm\+ +ALLOW"
        return {"name": "ufw", "opened": all(re.search(rule, ufw, re.MULTILINE) for rule in advised)}
    if output("firewall-cmd", "--state") != "running":
        return {}
    active = re.findall(r"^(\S+).*\n( +interfaces:)?", output("firewall-cmd", "--get-active-zones"), re.MULTILINE)
    # Without an interface, these two zones list the sources that the owner keeps out.
    zones = [zone for zone, interfaces in active if interfaces or zone not in ("block", "drop")]
    zones.append(output("firewall-cmd", "--get-default-zone"))
    return {"name": "firewalld", "zones": sorted(set(zones) - {"docker", "trusted"}),
            "has_service": os.path.exists("/etc/firewalld/services/skep.xml")}


def describe(address: str, now: float) -> Result:
    release = platform.freedesktop_os_release()
    offset = time.time() - now
    swarm = output("docker", "-H", "unix:///run/docker.sock", "info", "--format", "{{.Swarm.LocalNodeState}}")
    busy = ports_in_use()
    return {
        "hostname": socket.gethostname(),
        "system": release["ID"] + release.get("VERSION_ID", ""),
        "arch": output("dpkg", "--print-architecture"),
        "clock_offset": round(offset),
        "swarm": swarm not in ("", "inactive"),
        "snap": os.path.lexists("/snap/bin/docker") and not shutil.which("dockerd"),
        "firewall": firewall(),
        "installed": bool(shutil.which("managerd")),
        "identity": os.path.exists("/var/lib/skep/identity/node.pem"),
        "nat": not is_local(address),
        "busy": sorted(busy),
        "web": {port: holder_of(busy[port]) for port in WEB_PORTS if port in busy},
    }


def open_tap(family: socket.AddressFamily, protocol: str) -> socket.socket:
    """Filters in the kernel, because the traffic of a busy host would displace the probes."""
    offset, mask, value = SIGNATURES[protocol]
    program = [(0x28, 0, 0, IP_HEADER_BYTES[family] + offset),  # load 16 bits
               (0x54, 0, 0, mask),  # and
               (0x15, 0, 1, value),  # skip the next instruction unless equal
               (0x06, 0, 0, 64),  # accept this many bytes
               (0x06, 0, 0, 0)]  # drop
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
    tap = socket.socket(family, socket.SOCK_RAW, PROTOCOLS[protocol])
    tap.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(program), ctypes.addressof(code)))
    return tap


def note_probes(taps: dict[socket.socket, str], control: socket.socket, ports: list[str]) -> None:
    marks: set[str] = set()
    deadline = time.monotonic() + WATCH_SECONDS
    while time.monotonic() < deadline:
        for ready in select.select([*taps, control], [], [], 10)[0]:
            if ready is control:
                control.accept()[0].sendall(json.dumps(list(marks)).encode())
                return
            source, target = struct.unpack_from("!HH", ready.recv(64), IP_HEADER_BYTES[ready.family])
            port = f"{target}/{taps[ready]}"
            if port in ports and len(marks) < MARKS_MAX:
                marks.add(f"{source}>{port}")


def watch(address: str, ports: list[str]) -> str:
    taps = {open_tap(family_of(address), protocol): protocol for protocol in PROTOCOLS}
    name = f"skep-probe-{uuid.uuid4()}"
    control = socket.socket(socket.AF_UNIX)
    control.bind("\0" + name)
    control.listen()
    child = os.fork()
    if child == 0:
        try:
            # The SSH session ends only when no process holds its terminal or its pipes.
            os.setsid()
            for stream in range(3):
                os.dup2(os.open(os.devnull, os.O_RDWR), stream)
            if os.fork() == 0:
                note_probes(taps, control, ports)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    return name


def send(path: Result) -> Result:
    """Marks a probe by its ports, because NAT changes its addresses. A probe that has failed has no mark."""
    number, protocol = path["port"].split("/")
    target = (path["address"], int(number))
    with socket.socket(family_of(target[0]), socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM) as probe:
        probe.settimeout(CONNECT_SECONDS)
        probe.bind(("", 0))
        mark = f"{probe.getsockname()[1]}>{path['port']}"
        try:
            if protocol == "tcp":
                probe.connect(target)
            else:
                for _ in range(DATAGRAMS):
                    probe.sendto(PAYLOAD, target)
                    time.sleep(0.1)
        except ConnectionRefusedError:
            pass  # The watcher tells an unused port from a firewall that rejects.
        except OSError:
            mark = ""
    return {**path, "mark": mark}


def collect(watcher: str) -> Any:
    with socket.socket(socket.AF_UNIX) as control:
        control.settimeout(60)
        control.connect("\0" + watcher)
        return json.load(control.makefile())


def main() -> None:
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "step": {"required": True, "choices": ["describe", "locks", "watch", "send", "collect"]},
        "address": {},
        "now": {"type": "float"},
        "ports": {"type": "list", "elements": "str"},
        "paths": {"type": "list", "elements": "dict"},
        "watcher": {},
    })
    params = module.params
    try:
        if params["step"] == "describe":
            module.exit_json(host=describe(params["address"], params["now"]))
        elif params["step"] == "locks":
            for warning in lock_warnings():
                module.warn(warning)
            module.exit_json()
        elif params["step"] == "watch":
            module.exit_json(watcher=watch(params["address"], params["ports"]))
        elif params["step"] == "send":
            with ThreadPoolExecutor(64) as pool:
                module.exit_json(paths=list(pool.map(send, params["paths"])))
        else:
            module.exit_json(marks=collect(params["watcher"]))
    except OSError as error:
        module.fail_json(msg=f"The host cannot be examined: {error}. skep_skip_checks leaves a check out.")


if __name__ == "__main__":
    main()
