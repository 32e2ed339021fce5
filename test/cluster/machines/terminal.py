#!/usr/bin/python3
"""Runs a shell command at a terminal, answers its questions, and prints all that the terminal has shown.

    terminal.py COMMAND [QUESTION ANSWER]...

The questions are regular expressions, and must come in their order. The answer ^C presses that key, and one that
begins with "slowly " is typed after 20 seconds. The last line says how the command has ended.
"""
import os
import pty
import re
import select
import subprocess
import sys
import termios
import time

SILENCE_SECONDS = 900 if os.environ.get("LAB_VM") else 90


def take_terminal() -> None:
    os.setsid()
    os.close(os.open(os.ttyname(0), os.O_RDWR))


def main() -> None:
    dialogue = list(zip(sys.argv[2::2], sys.argv[3::2]))
    keyboard, terminal = pty.openpty()
    # The shell outlasts the command, as a user's does.
    shell = subprocess.Popen(["sh", "-c", f"trap : INT; {sys.argv[1]}; echo status $?; read line"],
                             stdin=terminal, stdout=terminal, stderr=terminal, preexec_fn=take_terminal)
    shown, answered = "", 0
    while not re.search(r"status \d+\r\n", shown) and select.select([keyboard], [], [], SILENCE_SECONDS)[0]:
        shown += os.read(keyboard, 4096).decode(errors="replace")
        if dialogue and re.search(dialogue[0][0], shown[answered:]):
            answer, answered = dialogue.pop(0)[1], len(shown)
            time.sleep(20 if answer.startswith("slowly ") else 0)
            os.write(keyboard, b"\x03" if answer == "^C" else answer.removeprefix("slowly ").encode() + b"\n")
    time.sleep(1)
    echo = "on" if termios.tcgetattr(terminal)[3] & termios.ECHO else "off"
    shell.kill()
    print(shown.replace("\r", "").rstrip(), f"with the echo {echo} and {len(dialogue)} answers left")


main()
