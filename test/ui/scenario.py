#!/usr/bin/python3
"""The browser's part of test/cluster/test_ui.sh. It prints "ok" or "FAILED" and a statement for each step.

    test/ui/scenario.py READ_ONLY_URL WRITE_URL [STEP...]

The lab has the hosts m1, w1 and w2. The last steps kill w2 and make w1 a manager.
The steps in LONG_STEPS run only when they are named, as test/cluster/test_ui_trouble.sh does.
"""
import base64
import importlib
import sys
import traceback
from pathlib import Path

from selenium.webdriver import ActionChains
from selenium.webdriver.common.keys import Keys

from browser import Browser
from cluster import IMAGE, create, ctl, field, lab
from dialog import apply, open_dialog

MARKUP = "<img/src=x/id=injected><script>alert(1)</script>"
SECRET = "the-data-of-a-secret"
PASSWORD = "the-password-in-the-environment"
VALUE = "a-value-under-a-harmless-name"
REVERSE = "\u202e"
LONG_STEPS = ("check_service", "check_trouble")

# Keeps a copy of all that the page receives, streams included, and of every violation of its policy.
RECORDER = """
window.received = [];
window.violations = [];
addEventListener('securitypolicyviolation', e => violations.push(`${e.violatedDirective} ${e.blockedURI}`));
const original = fetch;
window.fetch = async (...args) => {
  const response = await original(...args);
  const index = received.push('') - 1;
  response.clone().body?.pipeThrough(new TextDecoderStream())
    .pipeTo(new WritableStream({write(text) { received[index] += text; }})).catch(() => {});
  return response;
};
"""


class Scenario:
    def __init__(self, browser: Browser, read_only: str, write: str) -> None:
        self.browser, self.read_only, self.write = browser, read_only, write
        browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": RECORDER})

    def load(self, url: str) -> None:
        self.browser.resize(1280)
        self.browser.open(url)
        self.browser.find(".host")

    def host_card(self, name: str) -> str:
        return str(self.browser.js(
            "return [...document.querySelectorAll('.host')]"
            ".find(e => e.querySelector('h3').textContent === arguments[0])?.textContent ?? ''", name))

    def failover_refusal(self, copy: str) -> str:
        """Asks for the plan as a dialog does that was opened before the cluster changed."""
        return str(self.browser.driver.execute_async_script(
            "import('/api.js').then(api => api.postJson('/api/changes/plan', arguments[0]))"
            ".then(answer => answer.refusal, error => error.message).then(arguments[1])",
            {"action": "failover", "target": "rows", "copy": copy}))

    def empty_cluster(self) -> None:
        """a new cluster is shown as healthy, with its hosts and its leader"""
        self.load(self.write)
        self.browser.wait_text("Everything is healthy")
        self.browser.wait("the hosts", lambda: "Leader" in self.host_card("m1") and self.host_card("w2"))
        assert self.host_card("w1"), self.browser.text()
        assert "token" not in self.browser.driver.current_url

    def hostile_text(self) -> None:
        """labels, logs, errors and the names of stacks stay text"""
        browser = self.browser
        self.load(self.write)
        ctl("secret", "create", "key", "-", stdin=SECRET)
        ctl("node", "update", "--label-add", f"note={MARKUP}", "--label-add", f"{REVERSE}a={REVERSE}b", "w1")
        create("talker", "--label", f"com.docker.stack.namespace={MARKUP}", "--secret", "key",
               "--env", f"DB_PASSWORD={PASSWORD}", "--env", f"NOTE={MARKUP}", "--constraint", "node.hostname==m1",
               "--mount", "type=volume,source=notes,target=/notes", IMAGE, "sh", "-c", 'echo "$NOTE"; exec sleep 1d')
        create("broken", "--restart-condition", "none", IMAGE, f"/{MARKUP}{REVERSE}")
        ctl("service", "update", "-d", "--label-add", f"note={MARKUP}", "--env-add", f"DB_PASSWORD={PASSWORD}-2",
            "talker")
        for route, selector in ((self.host_route("w1"), "main"), ("#/services", "main"), ("#/services/broken", "main"),
                                ("#/services/talker/logs", "#log"), ("#/services/talker/history", "#differences")):
            browser.go(route)
            browser.wait(f"the markup as text in {route}", lambda: MARKUP in browser.js(
                "return document.querySelector(arguments[0])?.textContent ?? ''", selector))
            self.assert_no_markup()

    def host_route(self, name: str) -> str:
        return "#/hosts/" + field("node", name, ".ID")

    def assert_no_markup(self) -> None:
        assert not self.browser.js("return document.querySelector('body script, img[src^=x]')?.outerHTML")
        assert REVERSE not in self.browser.js("return document.documentElement.outerHTML"), "a direction mark acts"

    def problems(self) -> None:
        """a failed task is a problem, then part of the timeline, and an event; a host shows its disk"""
        self.load(self.read_only)
        self.browser.wait_text("iB", ".resources > :last-child")
        create("crash", "--restart-condition", "none", IMAGE, "false")
        self.browser.wait_text("Service crash", ".health .problem")
        self.browser.go("#/events")
        self.browser.wait_text("Failed", ".events .badge.bad")
        ctl("service", "rm", "crash")
        self.browser.go("#/")
        self.browser.wait_text("Logs of crash", "#timeline")

    def settings(self) -> None:
        """a service's page has its settings, without the values of variables and without passwords"""
        create("set", "--replicas", "0", "--env", f"PLAIN={VALUE}", "--secret", "key", "--health-cmd", "test -e /well",
               "--mount", "type=bind,source=/srv,target=/served", "--constraint", "node.labels.disk==ssd",
               IMAGE, "serve", f"--password={PASSWORD}")
        self.browser.go("#/services/set")
        for text in ("PLAIN", "key", "test -e /well", "source=/srv", "node.labels.disk==ssd", "--password=(hidden)"):
            self.browser.wait_text(text, "#settings")
        assert VALUE not in "".join(self.browser.js("return received")), "a response has the value of a variable"
        ctl("service", "rm", "set")
        self.browser.go("#/hosts/x")
        marked = self.browser.driver.execute_async_script(
            "import('/dom.js').then(({h}) => arguments[1](h('p', {title: arguments[0]}, arguments[0]).outerHTML))",
            REVERSE)
        assert marked == r'<p title="\u202e">\u202e</p>', marked

    def phone(self) -> None:
        """no view scrolls sideways at 390 pixels"""
        browser = self.browser
        browser.resize(390)
        stack = "#/stacks/" + browser.js("return encodeURIComponent(arguments[0])", MARKUP)
        for route in ("#/", self.host_route("w1"), "#/services", "#/services/broken", "#/services/talker",
                      "#/services/talker/logs", "#/services/talker/history", stack, "#/volumes", "#/networks",
                      "#/events"):
            browser.go(route)
            browser.wait(f"the content of {route}", lambda: browser.text("h1") and "Loading" not in browser.text())
            assert "Page not found" not in browser.text("h1"), route
            browser.wait(f"{route} to fit", lambda: browser.js("return document.documentElement.scrollWidth") <= 390)
            self.assert_no_markup()
        browser.resize(1280)

    def secrets(self) -> None:
        """no response has a secret's data, a password or a join token"""
        received = "\n".join(self.browser.js("return received"))
        assert "snapshot" in received and "DB_PASSWORD" in received, "the responses were not recorded"
        tokens = [ctl("swarm", "join-token", "-q", role).strip().split("-")[-1] for role in ("worker", "manager")]
        for text in (SECRET, base64.b64encode(SECRET.encode()).decode(), PASSWORD, "SWMTKN", "PRIVATE KEY", *tokens):
            assert text not in received, f"a response has {text}"

    def keyboard(self) -> None:
        """the keyboard alone leads from the overview to a service"""
        self.load(self.write)
        for name in ("Services", "talker"):
            for _ in range(60):
                ActionChains(self.browser.driver).send_keys(Keys.TAB).perform()
                if self.browser.js("return document.activeElement.closest('a')?.textContent.trim()") == name:
                    break
            else:
                raise AssertionError(f"the Tab key does not reach {name}")
            ActionChains(self.browser.driver).send_keys(Keys.ENTER).perform()
            self.browser.wait(f"the page {name}", lambda: name.lower() in self.browser.text("h1").lower())

    def read_only_page(self) -> None:
        """only a page that may write offers changes"""
        self.browser.go("#/services/talker")
        self.browser.find("main button", "Scale")
        self.load(self.read_only)
        self.browser.wait_text("Read-only")
        self.browser.go("#/services/talker")
        self.browser.wait_text("talker", "h1")
        assert "Scale" not in self.browser.text("main button")

    def host_dies(self) -> None:
        """a host that loses power is shown as down, and its task appears on another host"""
        self.load(self.read_only)
        ctl("service", "rm", "broken")
        ctl("node", "update", "--availability", "pause", "w1")
        create("web", "--constraint", "node.role==worker", IMAGE, "sleep", "1d")
        create("db", "--constraint", "node.role==worker", "--mount", "source=rows,target=/rows",
               "--volume-standby", "5m", IMAGE, "sleep", "1d")
        self.browser.wait("the tasks on w2", lambda: "web.1" in self.host_card("w2") and "db.1" in self.host_card("w2"))
        ctl("node", "update", "--availability", "active", "w1")
        self.browser.go("#/volumes")
        self.browser.wait_text("w1, copied", "main")
        self.load(self.write)
        assert "which is not down" in self.failover_refusal("w1")
        self.load(self.read_only)
        lab("kill", "w2")
        self.browser.wait_text("Host w2 is down")
        self.browser.wait("web.1 on w1", lambda: "web.1" in self.host_card("w1") and "Down" in self.host_card("w2"))

    def failover(self) -> None:
        """a page that may write fails a lost volume over, after it has shown the age of the copy"""
        browser = self.browser
        assert "Fail over" not in browser.text(), "a read-only page offers a failover"
        self.load(self.write)
        browser.go("#/volumes")
        assert "none of the complete copies" in self.failover_refusal("gone")
        copy = ctl("volume", "inspect", "--format", "{{(index .Copies 0).ID}}", "rows").strip()
        open_dialog(browser, "failover", f"ctl volume failover --from {copy} rows@w2", "main")
        browser.wait_text("The standby copy on w1 was taken", "dialog")
        browser.wait_text("lose everything that was written after that", "dialog")
        assert "w2" in browser.text("td[data-label=Holder]"), "a plan has moved the volume"
        apply(browser)
        browser.go("#/")
        browser.wait("db.1 on w1", lambda: "db.1" in self.host_card("w1"))
        assert "Fail over" not in browser.text("main"), browser.text()

    def no_leader(self) -> None:
        """without a leader the page says so and shows what it last knew, and it recovers by itself"""
        ctl("node", "promote", "w1")
        self.browser.wait_text("2 of 2 managers up")
        # A new manager has no vote until it has caught up, and m1 would go on leading without it.
        self.browser.wait("the vote of w1", lambda: 'skep_raft_members{role="voter"} 2' in ctl("metrics"))
        lab("kill", "w1", "managerd")
        self.browser.wait_text("no leader", "#banner")
        self.browser.wait_text("last knew", "#banner")
        assert "talker" in self.host_card("m1"), self.browser.text()
        lab("start", "w1", "managerd")
        self.browser.wait("the end of the banner", lambda: not self.browser.text("#banner").strip())

    def wrong_token(self) -> None:
        """a page with a wrong token uses the stored one, or else says so and shows nothing of the cluster"""
        self.load(self.read_only)
        self.browser.open(self.read_only + "0")
        self.browser.wait("the hosts or a refusal", lambda: self.browser.text(".host, #banner").strip())
        assert self.host_card("m1"), "the stored token was not tried"
        self.browser.open(self.read_only.split("?")[0])
        self.browser.wait("the hosts or a refusal", lambda: self.browser.text(".host, #banner").strip())
        assert self.host_card("m1"), "the wrong token has replaced the stored one"
        self.browser.js("localStorage.clear()")
        self.browser.open(self.read_only + "0")
        self.browser.wait_text("token is missing or wrong", "#banner")
        assert not self.host_card("m1") and "talker" not in self.browser.text()

    def only_own_requests(self) -> None:
        """no request went anywhere else"""
        own = tuple(url.split("?")[0] for url in (self.read_only, self.write))
        requests = [event["params"] for event in self.browser.network()
                    if event["method"] == "Network.requestWillBeSent"]
        urls = {request["request"]["url"] for request in requests if request["documentURL"].startswith(own)}
        assert any("/api/state" in url for url in urls), "the requests were not recorded"
        assert not [url for url in urls if not url.startswith(own)], urls

    def assert_no_errors(self) -> None:
        # The browser also logs refused API requests, which the page handles, such as one for a removed service.
        errors = [error for error in self.browser.errors()
                  if not ("Failed to load resource" in error and "/api/" in error)]
        errors += self.browser.js("return window.violations?.splice(0) ?? []")
        assert not errors, errors

    def view_checks(self, name: str):
        def step() -> None:
            self.load(self.write)
            importlib.import_module(name).check(self.browser)
        step.__name__, step.__doc__ = name, f"test/ui/{name}.py holds"
        return step

    def steps(self) -> list:
        views = [self.view_checks(path.stem) for path in sorted(Path(__file__).parent.glob("check_*.py"))]
        return [self.empty_cluster, *views, self.problems, self.hostile_text,
                self.settings, self.phone, self.secrets, self.keyboard,
                self.read_only_page, self.host_dies, self.failover, self.no_leader, self.wrong_token, self.only_own_requests]


def main() -> None:
    read_only, write, *chosen = sys.argv[1:]
    with Browser() as browser:
        scenario = Scenario(browser, read_only, write)
        unknown = set(chosen) - {step.__name__ for step in scenario.steps()}
        assert not unknown, f"no such steps: {unknown}"
        for step in scenario.steps():
            if step.__name__ not in chosen and (chosen or step.__name__ in LONG_STEPS):
                continue
            try:
                step()
                scenario.assert_no_errors()
                print("ok", step.__doc__, flush=True)
            except Exception:
                print("FAILED", step.__doc__, flush=True)
                traceback.print_exc()


if __name__ == "__main__":
    main()
