"""The lab that SKEP_LAB_DIR names, for the checks of the page."""
import subprocess
from pathlib import Path

IMAGE = "busybox:latest"
LAB = Path(__file__).resolve().parent.parent / "cluster" / "lab"


def lab(*arguments: str, stdin: str = "") -> str:
    """Runs a command of the lab and returns its output."""
    done = subprocess.run([LAB, *arguments], input=stdin, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, f"lab {' '.join(arguments)}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def ctl(*arguments: str, stdin: str = "") -> str:
    return lab("ctl", *arguments, stdin=stdin)


def create(name: str, *arguments: str) -> None:
    """Creates a service without waiting for it."""
    ctl("service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "0s", "--name", name, *arguments)


def field(kind: str, name: str, path: str) -> str:
    """Returns a field of an object, such as .Spec.Availability of a node."""
    return ctl(kind, "inspect", "--format", "{{" + path + "}}", name).strip()
