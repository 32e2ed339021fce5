#!/usr/bin/python3
"""The browser's steps of test/cluster/test_ui_night.sh. Prints "ok" or "FAILED" and a statement for each."""
import json
import os
import tempfile
import time
import traceback
from pathlib import Path

from browser import Browser
from cluster import IMAGE, ctl, lab

MARKUP = "<img id=injected src=x>"
WEB = "echo hello >/data/index.html; echo serving; exec httpd -f -h /data"
WORKER = rf"printf 'first {MARKUP} (a.*) \033[2J \342\200\256 \377\n'; seq 5000; sleep 9999"
# Answers the page's requests for one path, for what a lab cannot produce in minutes.
ANSWER = """
const [path, body, status] = arguments, real = window.fetch;
window.fetch = (url, options) => url === path ? Promise.resolve(Response.json(body, {status})) : real(url, options);
"""
MIRROR = """
const [mirror, done] = arguments;
import('/state.js').then(({state}) => done(state.volumes.forEach(volume => { volume.mirror = mirror; })));
"""


def stamp(seconds_ago: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - seconds_ago))


class Night:
    def __init__(self, browser: Browser, folder: str) -> None:
        self.browser, self.folder = browser, folder
        self.address = lab("ui", "m1", "--listen", "127.0.0.1:0").strip()

    def show(self, route: str) -> None:
        """Leaves the view first, so that it reads everything anew."""
        self.browser.go("#/volumes")
        self.browser.go(route)

    def show_until(self, route: str, selector: str, text: str) -> None:
        def shown() -> bool:
            self.show(route)
            time.sleep(2)
            return text in self.browser.text(selector)
        self.browser.wait(f"{text!r} in {selector}", shown)

    def look(self, name: str) -> None:
        for suffix, dark, width in (("-phone", False, 390), ("-dark", True, 1280), ("", False, 1280)):
            self.browser.theme(dark)
            self.browser.resize(width)
            if os.environ.get("UI_SHOTS"):
                self.browser.screenshot(f"{os.environ['UI_SHOTS']}/{name}{suffix}.png")
            assert self.browser.js("return document.documentElement.scrollWidth") <= width, "the page is too wide"
        assert not self.browser.js("return document.getElementById('injected')"), "text became markup"
        assert "\u202e" not in self.browser.js("return document.body.outerHTML"), "a direction mark acts"

    def deploy(self, web: str) -> None:
        def service(program: str, role: str) -> dict:
            return {"image": IMAGE, "command": ["sh", "-c", program], "stop_grace_period": "0s",
                    "deploy": {"placement": {"constraints": [f"node.role=={role}"]}}}
        extras = {"volumes": ["data:/data"], "x-skep": {"https": ["shop.test:80"]}}
        file = Path(self.folder, "shop.yaml")
        file.write_text(json.dumps({"version": "3.9", "volumes": {"data": {}}, "services": {
            "web": service(web, "manager") | extras, "worker": service(WORKER, "worker")}}))
        ctl("stack", "deploy", "--detach=true", "--resolve-image", "never", "-c", str(file), "shop")

    def visit(self, status: str) -> None:
        command = "curl -sI -m 10 --noproxy '*' 'https://shop.test/?[1-5]' || true"
        self.browser.wait(status, lambda: f" {status} " in lab("exec", "client", "sh", "-c", command))

    def safeguards(self) -> None:
        """a project shows its certificate, that it has no mirror, and its backup once there is one"""
        lab("acme", "dns", "shop.test", "m1")
        self.deploy(WEB)
        self.visit("200")
        self.browser.open(self.address)
        self.show_until("#/stacks/shop", "#certificates .badge.ok", "Ready")
        self.browser.wait_text("makes no backups", "#backups")
        self.browser.wait_text("Never", "#backups .badge.warn")
        self.browser.wait_text("No mirror", "#mirror .badge.idle")
        ctl("backup", "configure", "--repository", tempfile.mkdtemp(dir=self.folder))
        ctl("backup", "run")
        self.show_until("#/stacks/shop", "#backups", "Last check: ")

    def search(self) -> None:
        """a range shows its newest lines and says so; a search finds an older line, which stays text"""
        self.show("#/services/shop_worker/logs")
        self.browser.wait_text("5000", "#log")
        self.browser.choose("#range", "60")
        self.browser.wait_text("Finished", ".log-foot")
        assert "Only the newest 2,000 lines" in self.browser.text(".log-foot")
        assert self.browser.text(".log-foot").count("begin") == 1, self.browser.text(".log-foot")
        assert self.browser.text("#log .text").split() == [str(n) for n in range(3001, 5001)]
        self.browser.find(".logs .filter input").send_keys(f"{MARKUP.upper()} (a.*")
        self.browser.wait_text(f"{MARKUP} (a.*", "#log mark")
        self.browser.driver.refresh()
        self.browser.wait_text(r"\x1b[2J \xe2\x80\xae ", "#log")  # Some log drivers replace the malformed byte.
        assert "Only the newest" not in self.browser.text(".log-foot")
        self.look("search")
        self.browser.js("until.value = '2001-01-01T00:00'; until.dispatchEvent(new Event('change'))")
        self.browser.wait_text("ends before it begins", ".log-foot")
        self.show("#/services/shop_worker/logs?since=1000&until=2000")
        self.browser.wait_text("No line was found", "#log")

    def bad_release(self) -> None:
        """a bad release and its failed requests are marked, and the timeline leads to the cause"""
        self.deploy("echo no such table >&2; exit 3")
        self.visit("503")
        self.show_until("#/stacks/shop/logs", "#log", "no such table")
        self.deploy(WEB)
        self.visit("200")
        self.show_until("#/stacks/shop", "#timeline", "Logs of shop_web")
        for mark in ("failed-requests", "release"):
            self.browser.find(f"#timeline path.{mark}")
        self.look("project")
        self.browser.click("#timeline li:is(.warn, .bad) a", "Logs of shop_web")
        self.browser.wait_text("no such table", "#log")

    def roles(self) -> None:
        """a deployer's page has nothing of another project, and does not claim that there are no backups"""
        ctl("user", "create", "-o", f"{self.folder}/ci", "--role", "deployer", "--stack", "blog", "ci")
        credential = Path(self.folder, "ci/credential").read_text().strip()
        lab("exec", "client", "env", f"SKEP_CREDENTIAL={credential}", "sh", "-c",
            f"setsid -f ctl ui --listen 127.0.0.1:8399 >{self.folder}/address 2>/dev/null </dev/null")
        token = self.browser.wait("the address", Path(self.folder, "address").read_text).strip().split("=")[-1]

        def ask(path: str) -> str:
            return lab("exec", "client", "curl", "-sS", "--noproxy", "*", "-H", f"Authorization: Bearer {token}",
                       f"http://127.0.0.1:8399/api/{path}")
        assert json.loads(ask("stacks/shop/backups")) == {"repository": "hidden"}
        assert json.loads(ask("certificates")) == []
        assert "shop" not in str(json.loads(ask("timeline"))["Entries"])
        for name in ("stack=shop", "service=shop_web"):
            assert '"text"' not in ask(f"logs?{name}&since=1&tail=1")

    def whole_day(self) -> None:
        """five seconds of a day are visible, gaps are stated, and what is unknown or unsafe is not green"""
        def entry(kind: str, age: int, seconds: int, text: str) -> dict:
            return {"Type": kind, "Severity": "critical" if seconds else "notice", "Stack": "shop", "Text": text,
                    "StartedAt": stamp(age), "EndedAt": stamp(age - seconds), "Services": ["shop_web"]}
        self.browser.js(ANSWER, "/api/timeline", {
            "Now": time.time() * 1000, "Gaps": ["An hour is missing."],
            "Entries": [entry("release", 60000, 0, f"{MARKUP}\u202e"), entry("failed-requests", 30000, 5, "3 failed")],
            "Traffic": [{"At": stamp(300 * n), "Stack": "shop", "Requests": 900 + 40 * abs(n - 110) + n * n % 500,
                         "Failed": 3 * (n == 100)} for n in range(1, 288) if not 150 < n < 163]}, 200)
        self.browser.js(ANSWER, "/api/certificates", {"message": "no answer"}, 503)
        for safe, state, tone in ((True, "two copies (m1, w1)", "ok"), (False, "one copy", "warn")):
            self.browser.driver.execute_async_script(MIRROR, {"id": "x", "safe": safe, "state": state})
            self.show("#/stacks/shop")
            self.browser.find(f"#mirror .badge.{tone}")
        self.browser.wait_text("not known", "#certificates")
        self.browser.wait_text("An hour is missing", "#timeline")
        if "The last hour" not in self.browser.text("#timeline h2"):
            self.browser.click("#timeline button", "Show the last hour")
        self.browser.wait("an hour's bars", lambda: self.browser.js(
            "return document.querySelectorAll('.bar.requests').length") in (12, 13))
        assert "3 failed" not in self.browser.text("#timeline")
        self.browser.click("#timeline button", "Show 24 hours")
        self.look("day")
        assert self.browser.js("const {x, y} = arguments[0].getBoundingClientRect();"
                               "return document.elementFromPoint(x + 2, y) === arguments[0]",
                               self.browser.find("path.failed-requests")), "the outage cannot be seen"

    def removed(self) -> None:
        """the logs of a removed project and service remain, and a host that does not answer is named"""
        self.browser.open(self.address)
        self.browser.find("#timeline li")
        self.look("overview")
        ctl("stack", "rm", "shop")
        self.browser.wait("the end of the containers", lambda: "shop" not in lab("containers"))
        self.show_until("#/stacks/shop/logs?search=first", "#log", "worker.1")
        lab("stop", "w1", "agentd")
        self.show("#/services/shop_web")
        self.browser.click(".empty a", "kept logs")
        self.browser.wait_text("no such table", "#log")
        self.browser.wait_text("w1", ".log-foot")
        self.look("removed")


def main() -> None:
    with Browser() as browser, tempfile.TemporaryDirectory(dir="/tmp") as folder:
        night = Night(browser, folder)
        for step in (night.safeguards, night.search, night.bad_release, night.roles, night.whole_day, night.removed):
            try:
                step()
                errors = [error for error in browser.errors() if "Failed to load resource" not in error]
                assert not errors, errors
                print("ok", step.__doc__, flush=True)
            except Exception:
                print("FAILED", step.__doc__, flush=True)
                traceback.print_exc()


if __name__ == "__main__":
    main()
