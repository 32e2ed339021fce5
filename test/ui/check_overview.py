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
const modules = ['/state.js', '/health.js', '/problems.js', `/views/${name}.js`].map(path => import(path));
Promise.all(modules).then(([{applySnapshot, applyChange}, {setHealth}, {report}, {mount}]) => {
  setHealth(snapshot.health ?? {});
  Object.assign(report, {Healthy: true, Frozen: false, Problems: [], Upcoming: [], at: Date.now()}, snapshot.report);
  const root = document.createElement('div');
  applySnapshot(snapshot);
  const view = mount(root, params);
  view.update();
  if (change) { applyChange(change); view.update(); }
  view.close();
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
                schedule="", lastRun="", error="", updatedAt=0, state="running", cause="", finished=0) | fields


def task(name: str, slot: int, host: str, **fields: Any) -> Row:
    return dict(id=f"{name}.{slot}", service=name, node=host, slot=slot, state="running", desired="running",
                since=time.time() * 1000) | fields


def problem(**fields: Any) -> Row:
    return dict(Code="port-closed", Severity="warning", Kind="service", ID="web", Name="web", Summary="refuses",
                Explanation="", Command="", Detail="", StartedAt="2001-01-01T00:00:00Z") | fields


def snapshot(nodes: list[Row], services: list[Row], tasks: list[Row]) -> Row:
    return dict(version=1, write=False, cluster=dict(id="c", name="default"), nodes=nodes, services=services,
                tasks=tasks, networks=[], volumes=[])


def draw(browser: Browser, view: str, state: Row, selectors: list[str], change: Row | None = None) -> list[list[str]]:
    """Returns the texts of the elements that each selector finds in a view."""
    found = browser.driver.execute_async_script(DRAW, state, change, view, {"id": "a", "name": "shop"}, selectors)
    assert isinstance(found, list), found
    return found


def expect(found: Any, expected: Any) -> None:
    assert found == expected, f"expected {expected!r}, found {found!r}"


def check_problems(browser: Browser) -> None:
    state = snapshot([node("a")], [service("web", cause="none")], [])
    for report, title in ((dict(at=1), "The current state is unknown"),
                          (dict(Healthy=False), "Not everything was checked"),
                          (dict(Frozen=True, Problems=[problem()]), "The cluster's state is frozen"),
                          (dict(Problems=[problem()]), "Service web refuses")):
        state["report"] = report
        expect(draw(browser, "overview", state, [".verdict h2"]), [[title]])
    expect(draw(browser, "services", state, [".service .badge.warn"]), [["Has a problem"]])
    state["report"] = dict(Upcoming=[problem(Severity="notice", Kind="node", ID="a", Name="a", Summary="waits")])
    for view in ("overview", "host"):
        (title,), (since,) = draw(browser, view, state, [".notice .problem > :first-child", ".notice time"])
        assert title == "Host a waits" and since.endswith(" ago"), (title, since)


def check_incident(browser: Browser) -> None:
    """Each view has the leader's three lines, and no other command."""
    lines = ["Service a refuses", "It is broken.", "ctl mend a"]
    paused = problem(ID="a", Name="a", Explanation="it is broken.", Command=lines[2], Detail="More.")
    state = snapshot([node("a")], [service("a", stack="shop", state="update-failed", updateState="paused", routes=[])],
                     [task("a", 1, "a"), task("a", 2, "a", outdated=True)])
    state["report"] = dict(Problems=[paused], NoBackups=True,
                           FloatingAddresses=[dict(Address="10.0.0.1", Node="a", State="held")])
    expect(draw(browser, "overview", state, [".verdict", ".tile.ok", ".totals > :nth-child(3) .stat-value"]),
           [["".join(lines)], ["a.2"], ["2"]])
    for view in ("stack", "service"):
        expect(draw(browser, view, state, [".problem > *", ".command", ".new .replica.ok, .meter.ok", ".task-error"]),
               [lines, lines[2:], [], []])
    state["report"]["PausedRoutes"] = [dict(Name="a.test", Allow=[])]
    expect(draw(browser, "overview", state, [".notes strong"]), [["a.test is paused"]])
    state["services"][0]["updateState"] = "rollback_paused"
    expect(draw(browser, "overview", state, [".tile.ok"]), [["a.1"]])
    state["services"][0].update(updateState="paused", canary="waiting")
    expect(draw(browser, "overview", state, [".tile.ok"]), [["a.1", "a.2"]])
    for fields, title in ((dict(StartedAt=time.strftime("%FT%TZ", time.gmtime())), "The last hour"),
                          (dict(Severity="critical"), "The last hour"), ({}, "The last 24 hours")):
        state["report"] = dict(Problems=[problem(Detail="From 0.6.0.", **fields)])
        (cause,), (head,) = draw(browser, "overview", state, [".verdict p", "#timeline h2"])
        assert cause == "From 0.6.0." and head.startswith(title), (cause, head)


def check_usage(browser: Browser) -> None:
    state = snapshot([node("a"), node("b", reservedCpus=2), node("c"), node("z", state="down")], [], [])
    state["health"] = dict(usage=dict(a=dict(cpu=0.25, memory=2 << 30), b=dict(cpu=0.75, memory=1 << 30)))
    selectors = [".resources > :not(:last-child) .muted", ".stat:has(.gauge) .stat-value", ".host .mark"]
    hosts, totals, marks = draw(browser, "overview", state, selectors)
    expect(hosts[2:], ["1 of 4 cores", "2 of 8 GiB", "3 of 4 cores", "1 of 8 GiB", "– of 4 cores", "– of 8 GiB"])
    expect((totals, len(marks)), (["50 %", "19 %"], 1))


def check_half_working(browser: Browser) -> None:
    services = [service("web"), service("db", state="waiting", running=0), service("job", state="completed", running=0)]
    state = snapshot([node("a", unfitFor="tasks", unfitReason="oops")], services, [])
    totals, badges = draw(browser, "overview", state, [".totals .stat-value", ".host .badge"])
    expect([c for c in totals[1] if c.isdigit()], ["1", "2"])
    assert "Unfit for tasks" in badges, badges


def check_changes(browser: Browser) -> None:
    state = snapshot([node("a"), node("b")], [service("web")], [task("web", 1, ""), task("web", 2, "a")])
    change = dict(version=2, put=dict(tasks=[task("web", 1, "b")]), removed=dict(tasks=["web.2"]))
    expect(draw(browser, "overview", state, [".verdict h2", ".host h3, .tile"], change),
           [["Everything is healthy"], ["a", "b", "web.1"]])


def check_long_lists(browser: Browser) -> None:
    """Only a part is drawn, and it has the problems, although their names sort last."""
    state = snapshot([node("a"), *(node(f"h{n}") for n in range(100)), node("z", diskFull="full")],
                     [*(service(f"s{n}", stack="a") for n in range(200)), service("z", stack="z", state="failed")],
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
    state["report"] = dict(Problems=[problem(ID=ref, Name=MARKUP, Summary=MARKUP, Explanation=MARKUP, Command=MARKUP)
                                     for ref in (MARKUP, "a")])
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
        check_incident(browser)
        check_usage(browser)
        check_half_working(browser)
        check_changes(browser)
        check_long_lists(browser)
        check_markup_stays_text(browser)
    finally:
        browser.driver.refresh()
    browser.go("#/")
    browser.find(".host")
