"""Shows the playbook's progress for `ctl cluster`: one line per step, the role's notes, and each host's error.

A step is a named import or include of tasks. A task outside of any is shown when it changes a host.
"""
import re
import sys
from typing import Any

from ansible.playbook.task_include import TaskInclude  # type: ignore
from ansible.plugins.callback import CallbackBase  # type: ignore

ERROR_LINES = 20


def step_of(task: Any) -> str:
    """Returns the name of the innermost step that contains the task, or an empty string."""
    parent = task._parent
    while parent is not None and not (isinstance(parent, TaskInclude) and parent.name and "{{" not in parent.name):
        parent = parent._parent
    return "" if parent is None else str(parent.name)


def lines_of(text: Any) -> list[str]:
    parts = text if isinstance(text, list) else [text or ""]
    lines = [line for part in parts for line in str(part).splitlines() if line.strip()]
    # A host's output must not control the user's terminal.
    return [re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", "?", line) for line in lines]


def error_of(result: dict[str, Any]) -> list[str]:
    """Returns the message of a failed task, and the end of its program's output."""
    items = [item for item in result.get("results", []) if isinstance(item, dict)]
    failed = [item for item in items if item.get("failed") or item.get("unreachable")]
    if failed:
        return [line for item in failed for line in error_of(item)]
    lines = lines_of(result.get("msg"))
    for stream in ("stdout", "stderr", "module_stdout", "module_stderr"):
        lines += [line for line in lines_of(result.get(stream))[-ERROR_LINES:] if line not in lines]
    return lines or lines_of(result.get("censored"))


class CallbackModule(CallbackBase):  # type: ignore
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "skep_progress"

    def __init__(self) -> None:
        super().__init__()
        self.said = {""}

    def say(self, line: str) -> None:
        if line in self.said:
            return
        self.said.add(line)
        try:
            print(line, flush=True)
        except BrokenPipeError:
            sys.exit(1)  # ctl was killed, and its next run must not meet this one

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        self.say(step_of(task))

    def v2_runner_on_ok(self, result: Any) -> None:
        if result._task.action.startswith("skep_"):
            for line in lines_of(list(result._result.get("warnings", []))):
                self.say(f"  {result._host.name}: {line}")
        if result._task.action == "ansible.builtin.debug":
            for item in result._result.get("results", [result._result]):
                for line in lines_of(item.get("msg")):
                    self.say(f"  {line}")
        elif result.is_changed() and not step_of(result._task):
            self.say(result._task.name)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        if not ignore_errors:
            title = f'{result._host.name}: "{result._task.name}" failed:'
            print(title, *error_of(result._result), sep="\n  ", file=sys.stderr, flush=True)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.v2_runner_on_failed(result, bool(result._task.ignore_unreachable))
