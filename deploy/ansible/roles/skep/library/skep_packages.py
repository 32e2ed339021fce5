#!/usr/bin/python
"""An Ansible module that installs and builds Debian packages. Each step completes what an interruption left behind.

The argument `step` is one of:
  prepare  Installs `engine` unless the host has a Docker Engine, and those of `optional` that it can.
  install  Installs Skep's package from `file`, which is a copy of `origin`.
  build    Builds Skep's package from the source archive `file`, and reports its path as `package`.
  upgrade  Installs the system's updates, unless skep_reboot.py has written the `record` of this turn.
"""
import fcntl
import os
import re
import shutil
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

LOCK_SECONDS = 600
ENVIRONMENT = {"LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive", "NEEDRESTART_SUSPEND": "1",
               "SKEP_NO_RESTART": "1"}
POLICY_PATH = Path("/usr/sbin/policy-rc.d")
POLICY = """#!/bin/sh
# During `ctl cluster patch`, no package may stop the containers or flush the firewall's rules.
# An action in parentheses is for a disabled service, which would not start without this file either.
for word; do
    case ${SKEP_PATCH:+$word} in docker* | containerd* | drbd* | nftables* | netfilter-persistent*) exit 101 ;; esac
    case $word in "("*) exit 101 ;; esac
done
"""


class Failure(Exception):
    """Ends the step with a message for the operator."""


def run(*command: str) -> str:
    """Waits for other package managers, such as the automatic upgrade of a host that has just booted."""
    deadline = time.monotonic() + LOCK_SECONDS
    while True:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace",
                                env={**os.environ, **ENVIRONMENT})
        if result.returncode == 0:
            return result.stdout
        if not re.search("Could not get lock|locked by another process", result.stderr) or time.monotonic() > deadline:
            ending = result.stdout.splitlines()[-10:] + result.stderr.splitlines()[-10:]
            raise Failure("\n".join([f"{' '.join(command)} failed:", *ending]))
        time.sleep(2)


def installed_versions() -> dict[str, str]:
    listing = run("dpkg-query", "-W", "-f", "${Package}\t${Version}\t${Status}\n")
    rows = [line.split("\t") for line in listing.splitlines()]
    return {name: version for name, version, status in rows if status.endswith(" ok installed")}


def drbd_version(kernel: str) -> str:
    with suppress(Failure, OSError):
        return run("modinfo", "-k", kernel, "-F", "version", "drbd").strip()
    return ""


def module_metapackages(packages: set[str]) -> set[str]:
    """Returns what brings the extra modules with each update of Ubuntu's kernels. The generic ones do that anyway."""
    flavours = re.findall(r"^linux-image-(?!\d|unsigned|extra|generic)(.+)", "\n".join(packages), re.MULTILINE)
    return {f"linux-{'image' if name.startswith('virtual') else 'modules'}-extra-{name}" for name in flavours}


def outdated_services() -> list[str]:
    """Returns the services whose main process runs a program or library that has been replaced."""
    names = []
    for block in run("systemctl", "show", "--property=Id,MainPID", "*.service").split("\n\n"):
        unit = dict(re.findall(r"^(\w+)=(.*)", block, re.MULTILINE))
        with suppress(OSError, KeyError):
            maps = Path(f"/proc/{unit['MainPID']}/maps").read_text(errors="replace")
            if re.search(r" r-xp [^/]*/(usr|lib|lib64|s?bin)/.* \(deleted\)$", maps, re.MULTILINE):
                names.append(unit["Id"])
    return sorted(names)


def renew_services() -> None:
    """Skep's own restart without harm to tasks or connections. For any other, the host asks for a reboot."""
    names = outdated_services()
    others = [name.removesuffix(".service") for name in names if not name.startswith("skep-")]
    if os.path.exists("/run/reboot-required"):
        return
    if others:
        Path("/run/reboot-required.pkgs").write_text("".join(name + "\n" for name in others))
        Path("/run/reboot-required").write_text("*** System restart required ***\n")
    elif names:
        run("systemctl", "try-reload-or-restart", *names)


class Packages:
    def __init__(self, module: Any) -> None:
        self.module = module
        self.changed = False
        self.updated = False

    def attempt(self, *command: str) -> None:
        try:
            run(*command)
        except Failure as failure:
            self.module.warn(str(failure))

    def update(self) -> None:
        if not self.updated and not self.module.check_mode:
            self.updated = True
            # An offline host may already have all required packages.
            self.attempt("apt-get", "-q", "update", "-o", "Acquire::Retries=0")

    def apt_install(self, *arguments: str) -> None:
        self.apt("install", *arguments)

    def apt(self, *arguments: str) -> None:
        self.changed = True
        if self.module.check_mode:
            return
        apt = ["apt-get", "-q", "-y", "--no-remove", "-o", "Dpkg::Options::=--force-confold"]
        self.update()
        if os.listdir("/var/lib/dpkg/updates") or run("dpkg", "--audit"):
            with suppress(Failure):  # apt supplies missing dependencies below, and reports what remains.
                run("dpkg", "--force-confold", "--configure", "--pending")
            # apt has no source from which to repair a half-unpacked package of Skep.
            if "reinstreq" in run("sh", "-c", "dpkg-query -W -f '${Status}' skep || :"):
                self.attempt("dpkg", "--unpack", "/var/cache/skep.deb")
            self.attempt(*apt, "--fix-broken", "install")
        run(*apt, *arguments)

    def add_missing(self, names: list[str]) -> None:
        missing = sorted(set(names) - set(installed_versions()))
        if missing:
            self.apt_install("--no-install-recommends", *missing)

    def prepare(self, engine: list[str], optional: list[str]) -> None:
        # An existing engine is kept, because Debian's package would replace Docker's own and stop its containers.
        if engine and not shutil.which("dockerd") and not os.path.lexists("/snap/bin/docker"):
            self.apt_install(*engine)
        try:
            self.add_missing(optional)
        except Failure as failure:
            self.module.warn(f"The host lacks programs for HTTPS, backups or DNS records. {failure}")

    def add_modules(self, names: set[str], *options: str) -> None:
        """Skips what the archive lacks: some flavours have no such package, and old versions are withdrawn."""
        for name in sorted(names - set(installed_versions())):
            self.update()
            try:
                if name in run("apt-cache", "pkgnames", name).split():
                    self.apt_install("--no-install-recommends", *options, name)
            except Failure as failure:
                self.module.warn(f"{failure}\nBefore you use mirrors, correct that and run there: apt install {name}")

    def prepare_kernels(self, new: bool) -> None:
        """Ubuntu's virtual and cloud kernels have DRBD in a package that their images leave out."""
        # These packages are large and can bring a newer kernel, which nobody expects of an upgrade without mirrors.
        if not new and not any(Path("/run/skep/mirrors/disks").glob("*")):
            return
        installed, running = set(installed_versions()), os.uname().release
        kernels = [path.name.removeprefix("vmlinuz-") for path in Path("/boot").glob("vmlinuz-*")]
        extras = {f"linux-modules-extra-{kernel}" for kernel in kernels
                  if f"linux-modules-extra-{kernel}" in installed or not drbd_version(kernel)}
        if extras:
            # apt keeps such a package while it keeps the kernel. Without the mark, it would stay for ever.
            self.add_modules(extras, "--mark-auto")
            # A metapackage brings the newest kernel, which a hold is meant to prevent.
            self.add_modules(module_metapackages(installed - set(run("apt-mark", "showhold").split())))
        if running in kernels and not self.module.check_mode and not drbd_version(running).startswith("8.4."):
            self.module.warn(f"The running kernel, {running}, lacks DRBD 8.4. Before you use mirrors, remove "
                             "drbd-dkms if it is installed, and boot a current kernel that has the module, such as "
                             "that of linux-image-generic.")

    def prepare_mirrors(self, new: bool) -> None:
        """Debian's package has the usage count switched off, and loads the module only at the next boot."""
        try:
            self.add_missing(["drbd-utils", "e2fsprogs"])
        except Failure as failure:
            self.module.warn(f"The host lacks programs for mirrors. {failure}")
        self.prepare_kernels(new)
        if shutil.which("modprobe") and not self.module.check_mode:
            subprocess.run(["modprobe", "-qa", "drbd", "loop"], capture_output=True)

    def install(self, file: str, origin: str) -> None:
        try:
            run("dpkg-deb", "--contents", file)
        except Failure as failure:
            raise Failure(f"{failure}\nProbably {origin} is damaged or cut short. If it came with the client, download "
                          "that archive again, compare it with SHA256SUMS, and unpack it again.") from failure
        version = run("dpkg-deb", "--field", file, "Version").strip()
        present = installed_versions().get("skep", "")
        changes_kind = present != "" and ("+linux." in present) != ("+linux." in version)
        # Between the packages of `make deb` and `make dist`, dpkg would order the names of the systems.
        old, new = (text.partition("+")[0] if changes_kind else text for text in (present, version))
        if subprocess.run(["dpkg", "--compare-versions", old, "gt", new]).returncode == 0:
            # A colleague, or a host, may have compiled the same source later.
            source = run("dpkg-deb", "--field", file, "Skep-Source").strip()
            if source and source == run("dpkg-query", "-W", "-f", "${Skep-Source}", "skep"):
                self.module.warn(f"The host keeps {present}, a later build of the same source than {version}.")
                return
            raise Failure(f"A later version of Skep is already installed: {present}. The package has {version}.")
        if present != version:
            # The package takes the place of skep-client, which apt must therefore remove.
            removal = ["-o", "APT::Get::Remove=true"] if "skep-client" in installed_versions() else []
            self.apt_install("--no-install-recommends", "--allow-change-held-packages", "--allow-downgrades",
                             *removal, file)
        if changes_kind:
            libraries = "has libraries of its own, which apt does not update" if "+linux." in version \
                else "uses the system's libraries"
            self.module.warn(f"{version} replaces {present}. It {libraries}.")

    def upgrade_system(self, mirrors: bool) -> str:
        """Removes no package, and keeps the configuration files that the user has edited."""
        before = installed_versions()
        # With an old index, the host would seem to be up to date.
        run("apt-get", "-q", "update", "-o", "APT::Update::Error-Mode=any")
        self.updated = True
        with suppress(FileExistsError), POLICY_PATH.open("x") as policy:
            os.fchmod(policy.fileno(), 0o755)
            policy.write(POLICY)
        try:
            self.apt("upgrade", "--with-new-pkgs")
            self.prepare_kernels(mirrors)
        finally:
            if POLICY_PATH.exists() and POLICY_PATH.read_bytes() == POLICY.encode():
                POLICY_PATH.unlink()
        renew_services()
        kept = re.findall(r"^Inst (\S+) \[", run("apt-get", "-s", "--ignore-hold", "dist-upgrade"), re.MULTILINE)
        if kept:
            self.module.warn(f"These are on hold, or need the removal of another package: {', '.join(kept)}")
        names = sorted(name for name, version in installed_versions().items() if before.get(name) != version)
        listed = ", ".join(names[:5]) + (f" and {len(names) - 5} more" if len(names) > 5 else "")
        return f"Installed: {listed}" if names else "There was nothing more to install."

    def upgrade(self, record: Path, mirrors: bool) -> str:
        """Goes on when the connection is lost. The next run then waits for the lock."""
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        os.environ["SKEP_PATCH"] = "1"
        record.parent.mkdir(exist_ok=True)
        fcntl.flock(os.open(record.parent, os.O_RDONLY), fcntl.LOCK_EX)
        if not record.exists():
            return self.upgrade_system(mirrors)
        deed = "skipped this host" if record.read_text() == "skipped" else "installed the updates"
        return f"An earlier run has {deed}."

    def build(self, archive: Path) -> str:
        """Keeps the tree until the build ends, so that make continues after an interruption."""
        tree = archive.parent / "tree"
        make = ["make", "-s", "-C", str(tree)]
        with archive.open() as lock:
            # The build of an interrupted run may still be going on.
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not any(archive.parent.glob("*.deb")):
                self.changed = True
                tree.mkdir(exist_ok=True)
                try:
                    run("tar", "-xf", str(archive), "-C", str(tree), "--strip-components=1", "--no-same-owner")
                    self.add_missing(["make", "dpkg-dev"])
                    self.add_missing(run(*make, "--eval", "needs: ; @echo $(DEB_BUILD)", "needs").split())
                    run(*make, f"-j{len(os.sched_getaffinity(0))}", "deb")
                    run("sync", "--file-system", str(tree))
                    for package in tree.glob("build/packages/skep_*.deb"):
                        package.rename(archive.parent / package.name)
                finally:
                    shutil.rmtree(tree)
        return str(next(archive.parent.glob("*.deb")))


def main() -> None:
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "step": {"required": True, "choices": ["prepare", "install", "build", "upgrade"]},
        "engine": {"type": "list", "elements": "str", "default": []},
        "optional": {"type": "list", "elements": "str", "default": []},
        "mirrors": {"type": "bool", "default": False},
        "new": {"type": "bool", "default": False},
        "file": {},
        "origin": {},
        "record": {},
    })
    params, packages, result = module.params, Packages(module), {}
    os.umask(0o022)
    try:
        if params["step"] == "prepare":
            packages.prepare(params["engine"], params["optional"])
            if params["mirrors"]:
                packages.prepare_mirrors(params["new"])
        elif params["step"] == "install":
            packages.install(params["file"], params["origin"])
        elif params["step"] == "upgrade" and not module.check_mode:
            result["summary"] = packages.upgrade(Path(params["record"]), params["mirrors"])
        elif not module.check_mode:
            result["package"] = packages.build(Path(params["file"]))
    except (Failure, OSError) as failure:
        module.fail_json(msg=str(failure))
    module.exit_json(changed=packages.changed, **result)


if __name__ == "__main__":
    main()
