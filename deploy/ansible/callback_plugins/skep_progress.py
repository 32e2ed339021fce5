"""Shows the playbook's progress for `ctl cluster`: one line per step, the role's notes, and each host's error.

A step is a named import or include of tasks. A task outside of any is shown when it changes a host. After a
silence, a line says which task is running on which hosts, and how long the step has taken.
"""
import os
import re
import signal
import sys
import threading
import time
from typing import Any

from ansible.playbook.task_include import TaskInclude  # type: ignore
from ansible.plugins.callback import CallbackBase  # type: ignore

ERROR_LINES = 20
SILENCE_SECONDS = 15
GRACE_SECONDS = 15  # for the other hosts, after a lost connection
TIMED_OUT = re.compile(r"in the expected time frame|Timed out after \d+ second")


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


def user_is_asked() -> bool:
    """ctl/cmd/cluster/askpass.h describes the file."""
    link = os.environ.get("SKEP_ASKPASS", "")
    return link != "" and os.path.exists(os.path.join(os.path.dirname(link), "asking"))


class CallbackModule(CallbackBase):  # type: ignore
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "skep_progress"

    def __init__(self) -> None:
        super().__init__()
        self.said = {""}
        self.has_failed = False
        self.step = self.task = ""
        self.step_began = self.silence_began = time.monotonic()
        self.running: tuple[str, ...] = ()  # is replaced, not changed, because the other thread reads it
        threading.Thread(target=self.show_life, daemon=True).start()

    def show_life(self) -> None:
        while True:
            time.sleep(1)
            now, hosts = time.monotonic(), self.running
            if user_is_asked():
                self.silence_began = now
            elif hosts and now - self.silence_began >= SILENCE_SECONDS:
                self.silence_began = now
                minutes, seconds = divmod(int(now - self.step_began), 60)
                try:
                    # print() takes a lock, which a worker that is forked meanwhile would find taken for ever.
                    os.write(1, f"  {minutes}:{seconds:02} {', '.join(hosts)}: {self.task}\n".encode())
                except OSError:
                    return

    def note_end(self, result: Any) -> None:
        self.running = tuple(name for name in self.running if name != result._host.name)

    def say(self, line: str) -> None:
        if line in self.said:
            return
        self.said.add(line)
        self.silence_began = time.monotonic()
        try:
            print(line, flush=True)
        except BrokenPipeError:
            sys.exit(1)  # ctl was killed, and its next run must not meet this one

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        step = step_of(task)
        if step != self.step:
            self.step, self.step_began = step, time.monotonic()
        # The name of a task that only reports a failure would announce one, although the task is then skipped.
        name = "" if task.action in ("ansible.builtin.fail", "ansible.builtin.assert") else task.name
        self.task, self.running = name or step or self.task, ()
        self.say(step)

    def v2_runner_on_start(self, host: Any, task: Any) -> None:
        self.running += (host.name,)

    def v2_runner_on_skipped(self, result: Any) -> None:
        self.note_end(result)

    def v2_runner_on_ok(self, result: Any) -> None:
        self.note_end(result)
        if result._task.action.startswith("skep_"):
            for line in lines_of(list(result._result.get("warnings", []))):
                self.say(f"  {result._host.name}: {line}")
        if "stderr" in result._task.tags:
            for line in lines_of(result._result.get("msg")):
                print(f"  {line}", file=sys.stderr, flush=True)
        elif result._task.action == "ansible.builtin.debug":
            for item in result._result.get("results", [result._result]):
                for line in lines_of(item.get("msg")):
                    self.say(f"  {line}")
        elif result.is_changed() and not step_of(result._task):
            self.say(result._task.name)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        self.note_end(result)
        if not ignore_errors:
            self.report(result)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        self.note_end(result)
        if not result._task.ignore_unreachable:
            host = result._task.delegate_to or result._host.name
            self.report(result, f"The SSH connection to {host} has failed or was lost.")
            if self.running and not self.has_failed:
                signal.signal(signal.SIGALRM, self.give_up)
                signal.alarm(GRACE_SECONDS)
            self.has_failed = True

    def give_up(self, *_: Any) -> None:
        """Ansible would wait for the task on every host, and a build takes minutes. It ends its workers on exit."""
        if user_is_asked():  # the rest of a passphrase would go to the shell
            signal.alarm(GRACE_SECONDS)
        elif self.running:
            print(f'"{self.task}" may go on for a while on {", ".join(self.running)}.', file=sys.stderr, flush=True)
            sys.exit(1)

    def report(self, result: Any, *reasons: str) -> None:
        title = f'{result._host.name}: "{result._task.name}" failed:'
        lines = error_of(result._result)
        if any(TIMED_OUT.search(line) for line in lines):
            lines.append("If the host is only slow, raise the variable skep_check_seconds.")
        print(title, *reasons, *lines, sep="\n  ", file=sys.stderr, flush=True)
