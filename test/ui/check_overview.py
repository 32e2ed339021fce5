"""Checks the frame, the overview, a host's page and the list of services.

States that a lab cannot produce quickly are given to the page's own modules as a snapshot.
"""
import time
from typing import Any

from selenium.webdriver.common.keys import Keys

from browser import Browser

Row = dict[str, Any]
MARKUP = "<img src=x id=injected>"

# One script loads the snapshot and draws the view, so no event of the real stream can come between.
DRAW = """
const [snapshot, change, name, params, selectors, done] = arguments;
const modules = ['/state.js', '/health.js', `/views/${name}.js`].map(path => import(path));
Promise.all(modules).then(([{applySnapshot, applyChange}, {setHealth}, {mount}]) => {
  setHealth(snapshot.health ?? {});
  const root = document.createElement('div');
  applySnapshot(snapshot);
  const view = mount(root, params);
  view.update();
  if (change) { applyChange(change); view.update(); }
  done(selectors.map(selector => [...root.querySelectorAll(selector)].map(e => e.textContent)));
}).catch(error => done(String(error.stack)));
"""


def node(name: str, **fields: Any) -> Row:
    return dict(id=name, name=name, state="ready", message="", since=0, availability="active", role="worker",
                leader=False, reachability="", address="", platform="", version="", engineVersion="", cpus=4,
                memory=8 << 30, reservedCpus=0, reservedMemory=0, maxTasks=0, diskFull="", faults=[],
                certificateExpiresAt=0, drainDeadline=0, labels={}) | fields


def service(name: str, **fields: Any) -> Row:
    return dict(id=name, name=name, stack="", mode="replicated", image="app:1", ports=[], networks=[], wanted=1,
                running=1, completed=0, replicas=1, updateState="", updateMessage="", canary="", stopped=False,
                schedule="", lastRun="", error="", updatedAt=0) | fields


def task(name: str, slot: int, host: str, **fields: Any) -> Row:
    return dict(id=f"{name}.{slot}", service=name, node=host, slot=slot, state="running", desired="running",
                since=time.time() * 1000) | fields


def snapshot(nodes: list[Row], services: list[Row], tasks: list[Row]) -> Row:
    return dict(version=1, write=False, cluster=dict(id="c", name="default"), nodes=nodes, services=services,
                tasks=tasks, networks=[], volumes=[])


def draw(browser: Browser, view: str, state: Row, selectors: list[str], change: Row | None = None) -> list[list[str]]:
    """Returns the texts of the elements that each selector finds in a view."""
    found = browser.driver.execute_async_script(DRAW, state, change, view, {"id": "a"}, selectors)
    assert isinstance(found, list), found
    return found


def expect(found: Any, expected: Any) -> None:
    assert found == expected, f"expected {expected!r}, found {found!r}"


def check_problems(browser: Browser) -> None:
    crashes = [task("loop", 1, "a", id=str(n), state="failed", desired="shutdown", exitCode=3) for n in range(3)]
    state = snapshot(
        [node("a"), node("z", state="down", message="no heartbeat")],
        [service("big", running=0), service("loop"), service("new", running=0), service("off", running=0, stopped=True),
         service("job", mode="replicated-job", running=0, completed=1)],
        [task("big", 1, "", state="pending", error="no suitable node"), task("loop", 1, "a"), *crashes,
         task("new", 1, "a", state="preparing"), task("job", 1, "a", state="complete", desired="complete")])
    selectors = [".verdict h2", ".problem > :nth-child(2)", ".reason"]
    verdict, subjects, reasons = draw(browser, "overview", state, selectors)
    expect(verdict, ["3 problems need attention"])
    expect(subjects, ["Host z is down", "Service big runs 0 of 1 replica", "Service loop keeps restarting"])
    expect(reasons[:2], ["No heartbeat", "No suitable node"])
    assert reasons[2].endswith(": exit code 3"), reasons
    # A new service whose only task has failed for good is down, and not still starting.
    state = snapshot([node("a")], [service("loop", running=0, updatedAt=time.time() * 1000)], crashes[:1])
    expect(draw(browser, "services", state, [".service .badge"]), [["Down"]])
    # A Compose project's migration is a replicated service that exits for good.
    done = task("once", 1, "a", state="complete", desired="shutdown")
    for may_exit, text in ((True, "Completed"), (False, "Down")):
        state = snapshot([node("a")], [service("once", running=0, mayExit=may_exit)], [done])
        expect(draw(browser, "services", state, [".service .badge"]), [[text]])
    state = snapshot([node("a")], [service("cron", running=0, schedule="@daily", lastRun="timed out")], [])
    expect(draw(browser, "services", state, [".service .badge"]), [["Last run failed"]])


def check_ages(browser: Browser) -> None:
    """Each limit of deploy/monitoring/alerts.yml, from both sides."""
    now, hour, day = time.time() * 1000, 3600e3, 24 * 3600e3

    def volume(name: str, **fields: Any) -> Row:
        return dict(id=name, name=name, holder="a", holderName="a", services=["db"], backedUpAt=0, missing=False,
                    standby="b", standbyAt=0, standbyError="", move="", moveError="") | fields

    state = snapshot(
        [node("a", certificateIssuedAt=now - 84 * day, certificateExpiresAt=now + 16 * day),
         node("b", certificateIssuedAt=now - 86 * day, certificateExpiresAt=now + 14.5 * day),
         node("off", state="down", availability="drain")], [service("db")], [task("db", 1, "a")])
    state["cluster"]["createdAt"] = now - day
    state["volumes"] = [volume("cache"), volume("fresh", backedUpAt=now - 47 * hour, standbyAt=now - 2 * hour),
                        volume("old", backedUpAt=now - 49 * hour), volume("late", standbyAt=now - 4 * hour),
                        volume("unclaimed", backedUpAt=1, services=[]), volume("uncopied")]
    state["health"] = dict(rootExpiresAt=now + 29.5 * day, backedUpAt=0,
                           standbyIntervals=dict(fresh=hour, late=hour, uncopied=hour))
    subjects = [".problem > :nth-child(2)", ".health .more span"]
    expect(draw(browser, "overview", state, subjects),
           [["Cluster default has a root CA that expires in 29 days", "Cluster default has no recent backup",
             "Host b has a certificate that expires in 14 days", "Volume late has no current standby copy",
             "Volume old has no recent backup"], ["Showing 5 of 6"]])
    state.update(nodes=state["nodes"][:1], volumes=[])
    for backup in (now - 47 * hour, None):
        state["health"] = dict(rootExpiresAt=now + 31 * day, backedUpAt=backup)
        expect(draw(browser, "overview", state, [".verdict h2"]), [["Everything is healthy"]])
    state["health"] = dict(error="too old")
    expect(draw(browser, "overview", state, [".verdict h2"]), [["No known problems"]])


def check_paths_and_usage(browser: Browser) -> None:
    state = snapshot([node("a"), node("b", reservedCpus=2), node("c"), node("z", state="down")], [], [])
    state["networks"] = [dict(id="n", name="back")]
    state["health"] = dict(usage=dict(a=dict(cpu=0.25, memory=2 << 30), b=dict(cpu=0.75, memory=1 << 30)),
                           paths=[{"from": x, "to": y, "network": "n"} for x, y in ("ac", "bc", "ca", "az")])
    selectors = [".problem > :nth-child(2)", ".resources .muted", ".stat:has(.gauge) .stat-value", ".host .mark"]
    subjects, hosts, totals, marks = draw(browser, "overview", state, selectors)
    expect(subjects, ["Host c cannot reach a and b", "Host z is down"])
    expect(hosts[2:], ["1 of 4 cores", "2 of 8 GiB", "3 of 4 cores", "1 of 8 GiB", "– of 4 cores", "– of 8 GiB"])
    expect((totals, len(marks)), (["50 %", "19 %"], 1))


def check_changes(browser: Browser) -> None:
    state = snapshot([node("a"), node("b")], [service("web")], [task("web", 1, ""), task("web", 2, "a")])
    change = dict(version=2, put=dict(tasks=[task("web", 1, "b")]), removed=dict(tasks=["web.2"]))
    expect(draw(browser, "overview", state, [".verdict h2", ".host h3, .tile"], change),
           [["Everything is healthy"], ["a", "b", "web.1"]])


def check_long_lists(browser: Browser) -> None:
    """Only a part is drawn, and it has the problems, although their names sort last."""
    state = snapshot([node("a"), *(node(f"h{n}") for n in range(100)), node("z", diskFull="full")],
                     [*(service(f"s{n}", stack="a") for n in range(200)), service("z", stack="z", error="bad port")],
                     [*(task("s0", n, "a") for n in range(1, 99)), task("s0", 99, "a", unready=True)])
    hosts, tiles = draw(browser, "overview", state, [".host h3", ".tile"])
    expect((len(hosts), hosts[0], tiles[0], tiles[-1]), (24, "z", "s0.99", "+ 88 more"))
    names, more = draw(browser, "services", state, [".name", ".more span"])
    expect((len(names), names[0], more), (50, "z", ["Showing 50 of 201"]))
    tasks, = draw(browser, "host", state, [".host-tasks tbody a"])
    expect((len(tasks), tasks[0]), (25, "s0.99"))


def check_markup_stays_text(browser: Browser) -> None:
    state = snapshot([node("a", labels={MARKUP: MARKUP}, faults=[MARKUP])], [service(MARKUP, error=MARKUP)],
                     [task(MARKUP, 1, "a", error=MARKUP)])
    for view in ("overview", "host", "services"):
        images, texts = draw(browser, view, state, ["img", "a"])
        assert not images and any(MARKUP in text for text in texts), view


def check_keyboard_and_theme(browser: Browser) -> None:
    browser.find(".host")
    browser.driver.switch_to.active_element.send_keys("/")
    for letter in "@@":
        browser.driver.switch_to.active_element.send_keys(letter)
    browser.wait_text("Nothing matches the filter")
    expect(browser.js("return document.activeElement.value"), "@@")
    browser.driver.switch_to.active_element.send_keys(Keys.BACKSPACE * len("@@"))
    browser.find(".host")
    colours = []
    for _ in ("light", "dark", "system"):
        browser.click("#theme")
        colours.append(browser.js("return getComputedStyle(document.documentElement).backgroundColor"))
    assert colours[0] != colours[1], colours


def check(browser: Browser) -> None:
    browser.go("#/")
    check_keyboard_and_theme(browser)
    # The open view is redrawn by a timer. This one reads no rows, so the made-up ones cannot disturb it.
    browser.go("#/none")
    try:
        check_problems(browser)
        check_ages(browser)
        check_paths_and_usage(browser)
        check_changes(browser)
        check_long_lists(browser)
        check_markup_stays_text(browser)
    finally:
        browser.driver.refresh()
    browser.go("#/")
    browser.find(".host")
