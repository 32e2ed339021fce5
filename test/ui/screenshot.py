#!/usr/bin/python3
"""Makes docs/overview.png from a lab of its own, in which the example shop runs and one service has no place (root)."""
import os
from pathlib import Path

from browser import Browser
from cluster import IMAGE, create, ctl, lab

ROOT = Path(__file__).resolve().parents[2]
IMAGES = [f"{name.upper()}_IMAGE={name}:lab" for name in ("nginx", "postgres", "redis", "python")]


def deploy() -> None:
    lab("debian-images")
    lab("exec", "m1", "cp", "-r", str(ROOT / "deploy" / "examples" / "shop"), "/run/shop")
    lab("exec", "m1", "env", "-C", "/run/shop", *IMAGES, "ctl", "compose", "up", "-d", "--pull", "never",
        "--scale", "front=3", "--scale", "api=4", "--scale", "worker=3")
    ctl("service", "update", "--reserve-cpu", "0.5", "--reserve-memory", "2G", "shop_db")
    create("reports", "--constraint", "node.labels.zone==b", IMAGE, "sleep", "1d")


def photograph() -> None:
    with Browser(1360, 760) as browser:
        browser.open(lab("ui", "m1", "--listen", "127.0.0.1:0").strip())
        browser.wait_text("1 problem needs attention")
        browser.wait("the usage of all hosts", lambda: "–" not in browser.text(".resources"))
        browser.screenshot(str(ROOT / "docs" / "overview.png"))


def main() -> None:
    os.environ.setdefault("SKEP_LAB_DIR", "/run/skep-screenshot")
    lab("up", "-m", "3", "-w", "2")
    try:
        deploy()
        photograph()
    finally:
        lab("down")


if __name__ == "__main__":
    main()
