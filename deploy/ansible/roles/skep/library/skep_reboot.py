#!/usr/bin/python
"""An Ansible module that decides whether a host reboots in its turn of `ctl cluster patch`.

With `decides`, it writes a lasting decision to the file `record`: the ID of the boot that is to end, or nothing.
With `skips`, it writes "skipped" there, whatever was decided before. Another run then fails, because it would count
the host as patched, unless it has `inherited` the turn and so gives the host a new one.
It reports as `due` whether that reboot is still to come. With `mirrors`, it refuses a kernel that lacks their module.
"""
import fcntl
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore


def ask_agent(module: Any) -> dict[str, Any]:
    """The running agent's report may be some seconds old, and a dedicated manager has none."""
    result = subprocess.run(["agentd", "--check-reboot"], capture_output=True, text=True, errors="replace")
    if result.returncode != 0:
        module.fail_json(msg=f"agentd --check-reboot has failed. If the host has an older Skep, run 'ctl cluster "
                             f"upgrade'.\n{result.stderr}")
    return dict(json.loads(result.stdout))


def main() -> None:
    module = AnsibleModule(argument_spec={
        "record": {"required": True},
        "mirrors": {"type": "bool", "default": False},
        "skips": {"type": "bool", "default": False},
        "inherited": {"type": "bool", "default": False},
        "decides": {"type": "bool", "default": False},
    })
    record = Path(module.params["record"])
    boot = Path("/proc/sys/kernel/random/boot_id").read_text()
    record.parent.mkdir(exist_ok=True)
    fcntl.flock(os.open(record.parent, os.O_RDONLY), fcntl.LOCK_EX)  # another run may still be installing
    if module.params["skips"]:
        record.write_text("skipped")
    if record.exists() and record.read_text() == "skipped":
        if not module.params["skips"] and not module.params["inherited"]:
            module.fail_json(msg="Another run has skipped this host. To patch it, repeat the command.")
        module.exit_json(due=False, summary="Its turn ends without a reboot.")
    verdict = ask_agent(module)
    decision = record.read_text() if record.exists() else boot if verdict["Needed"] else ""
    cause = f" for {verdict['Reason']}" if verdict["Reason"] else ""
    if decision == boot and module.params["mirrors"] and verdict["LosesMirrors"]:
        module.fail_json(msg=f"It was not rebooted, because it could then hold no mirror. {verdict['LosesMirrors']}.")
    if module.params["decides"]:
        record.with_suffix(".new").write_text(decision)
        record.with_suffix(".new").rename(record)
    if decision not in ("", boot) and verdict["Needed"]:
        module.warn(f"It has rebooted, and still asks for a reboot{cause}. Check which kernel it boots.")
    summaries = {"": "It is not rebooted." if verdict["Needed"] else "It needs no reboot.", boot: f"It reboots{cause}."}
    module.exit_json(due=decision == boot, summary=summaries.get(decision, "It has rebooted already."))


if __name__ == "__main__":
    main()
