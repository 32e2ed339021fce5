#!/usr/bin/python3
"""Makes docs/overview.png from a lab of its own, in which the shop runs and one service has no place (root)."""
import os
from pathlib import Path

from browser import Browser
from cluster import IMAGE, create, lab

# Name, replicas, and the cores and memory that each task reserves. The containers only sleep.
SERVICES = [("shop_front", 3, 0.1, "512M"), ("shop_api", 5, 0.25, "2G"), ("shop_worker", 3, 0.3, "3G"),
            ("shop_db", 1, 0.5, "8G"), ("shop_queue", 1, 0.2, "4G"), ("blog_web", 2, 0.1, "1G")]


def main() -> None:
    os.environ.setdefault("SKEP_LAB_DIR", "/run/skep-screenshot")
    lab("up", "-m", "3", "-w", "1")
    try:
        for name, replicas, cores, memory in SERVICES:
            create(name, "--label", "com.docker.stack.namespace=" + name.split("_")[0], "--replicas", str(replicas),
                   "--reserve-cpu", str(cores), "--reserve-memory", memory, IMAGE, "sleep", "1d")
        create("reports", "--constraint", "node.labels.zone==b", IMAGE, "sleep", "1d")
        with Browser(1360, 760) as browser:
            browser.open(lab("ui", "m1", "--listen", "127.0.0.1:0").strip())
            total = sum(service[1] for service in SERVICES)
            browser.wait("all tasks", lambda: len(browser.text(".tile.ok").split()) == total, 300)
            browser.wait_text("1 problem needs attention")
            browser.screenshot(str(Path(__file__).resolve().parents[2] / "docs" / "overview.png"))
    finally:
        lab("down")


if __name__ == "__main__":
    main()
