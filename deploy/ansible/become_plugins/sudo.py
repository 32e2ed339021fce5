"""Extends Ansible's plugin for sudo to sudo-rs, which words its prompt and its refusals differently."""
from importlib import machinery, util
from typing import Any

from ansible.plugins import become  # type: ignore

# This file takes the name of Ansible's own, so an import could find itself.
spec: Any = machinery.PathFinder.find_spec("sudo", become.__path__)
classic = util.module_from_spec(spec)
spec.loader.exec_module(classic)
DOCUMENTATION = classic.DOCUMENTATION  # declares the options


class BecomeModule(classic.BecomeModule):  # type: ignore
    fail = (*classic.BecomeModule.fail, "Authentication failed, try again.")
    missing = (*classic.BecomeModule.missing, "interactive authentication is required")

    def check_password_prompt(self, output: bytes) -> bool:
        """sudo-rs prints "[sudo: PROMPT] Password: ", whose last word depends on the locale."""
        return bool(super().check_password_prompt(output) or self.prompt and f": {self.prompt}]".encode() in output)
