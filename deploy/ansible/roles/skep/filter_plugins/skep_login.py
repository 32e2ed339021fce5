"""Ansible filters that judge the login on a host, for tasks/login.yml. They do no I/O."""
import re
from typing import Any

SYSTEMS = "Skep needs Debian 12 or later, or Ubuntu 24.04 or later, with systemd, on amd64 or arm64."
# Older releases have a libcurl and an HAProxy that are too old. The C library tells the age of a derived system.
OLDEST = {"debian": [12], "ubuntu": [24, 4]}
OLDEST_LIBC = [2, 36]
FACTS = re.compile(r"user=\S+ python=.*")


def ssh_settings(listing: str) -> dict[str, Any]:
    """Reads the output of `ssh -G`."""
    settings = dict(line.partition(" ")[::2] for line in listing.splitlines())
    return {"hostname": settings.get("hostname", ""), "proxied": "proxyjump" in settings or "proxycommand" in settings}


def login_facts(output: str) -> dict[str, str]:
    """Reads what the first command has printed. The login may print text of its own around it."""
    return dict(re.findall(r"(\w+)=(\S*)", "".join(FACTS.findall(output)[-1:])))


def is_older(version: str, oldest: list[int]) -> bool:
    numbers = [int(number) for number in re.findall(r"\d{1,9}", version)]
    return bool(numbers) and numbers < oldest


def system_fault(facts: dict[str, str]) -> str:
    system = f"{facts['system'].capitalize()} {facts['version']}".strip() or "an unknown system"
    if not facts["arch"]:
        return f"runs {system}, which takes no Debian packages"
    if is_older(facts["version"], OLDEST.get(facts["system"], [])) or is_older(facts["libc"], OLDEST_LIBC):
        return f"runs {system}, whose libraries are too old"
    if facts["arch"] not in ("amd64", "arm64"):
        return f"has the architecture {facts['arch']}"
    return "" if facts["systemd"] else "does not run systemd"


def unfit(facts: dict[str, str], name: str, skipped: list[str]) -> str:
    """Returns why the host cannot be used, or "". A system that has Skep is not judged, so that it can be repaired."""
    if "skep" not in facts:
        return f"The login on {name} did not run the command. Check that ssh can run commands there."
    if not facts["skep"] and "system" not in skipped and (fault := system_fault(facts)):
        return f"{name} {fault}. {SYSTEMS} No host was changed."
    return "" if facts["python"] else "The host has no Python. Run there: apt install python3"


def setup_advice(result: dict[str, Any], user: str, login_output: str) -> list[str]:
    """Explains why the first module has failed."""
    error = "\n".join(str(result.get(key) or "") for key in ("module_stderr", "module_stdout")).strip()
    error = error or str(result.get("msg", ""))
    rule = f'put "{user} ALL=(ALL) NOPASSWD: ALL" in /etc/sudoers.d/skep'
    if "Missing sudo password" in error:
        return [f"sudo wants the password of {user}. ctl asks for it in a terminal, and ansible-playbook does with -K. "
                f"In a script, set ANSIBLE_BECOME_PASSWORD_FILE to a file that holds it, or {rule}."]
    if "Incorrect sudo password" in error:
        return [f"sudo has not accepted the password of {user}."]
    if user != "root" and re.search("sudo(-rs)?:|sudoers|not allowed to|may not run sudo", error):
        return [f"{user} cannot use sudo. Log in as root, or install sudo and {rule}. The error was:", error]
    if re.search(r"^[\[{]", login_output, re.MULTILINE):
        return [f"The login of {user} prints a line that begins with a bracket, which Ansible takes for a result. "
                "In .bashrc, move it behind the test for an interactive shell."]
    return [error]


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"skep_ssh_settings": ssh_settings, "skep_login_facts": login_facts, "skep_unfit": unfit,
                "skep_setup_advice": setup_advice}
