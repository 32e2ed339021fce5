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
Promise.all([import('/state.js'), import(`/views/${name}.js`)]).then(([{applySnapshot, applyChange}, {mount}]) => {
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
    state = snapshot([node("a")], [service("cron", running=0, schedule="@daily", lastRun="timed out")], [])
    expect(draw(browser, "services", state, [".service .badge"]), [["Last run failed"]])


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
        check_changes(browser)
        check_long_lists(browser)
        check_markup_stays_text(browser)
    finally:
        browser.driver.refresh()
    browser.go("#/")
    browser.find(".host")
