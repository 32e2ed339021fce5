#!/usr/bin/python3
"""Prints how long a view of `ctl ui` takes from opening its address until it is usable.

    test/ui/time_to_usable.py URL overview|services FILTER

Usable means that the view is painted down to the window's lower edge, that FILTER was then typed into its filter, and
that the shorter list is painted too. Each load has a new tab and no cache. The browser's processor time, of all its
processes together, depends less on the machine's load than the other figures do.
"""
import statistics
import sys
import time
from pathlib import Path

from browser import Browser

LOADS = 7
# The route, what must be there, and the items of the list.
VIEWS = {"overview": ("#/", ".verdict", ".card.host"), "services": ("#/services", "h1", "tr.service")}
OBSERVER = """
const [head, item, filter] = %r;
const items = () => [...document.querySelectorAll(item)];
// The timer after an animation frame runs when that frame has been painted.
const painted = (condition) => new Promise((resolve) => {
  const observer = new MutationObserver(() => {
    if (!condition()) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
  });
  observer.observe(document, {childList: true, characterData: true, subtree: true});
});
window.measured = (async () => {
  const shown = await painted(() =>
    document.querySelector(head) && items().at(-1)?.getBoundingClientRect().bottom >= innerHeight);
  const filtered = painted(() => items().length > 0 && items().every((e) => e.textContent.includes(filter)));
  const input = document.querySelector('main input[type="search"]');
  input.value = filter;
  input.dispatchEvent(new Event('input'));
  return [shown, await filtered];
})();
"""


def processor_ms(pid: int) -> dict[str, float]:
    """Returns the processor time of each thread of a process and of its descendants."""
    times = {}
    for thread in Path(f"/proc/{pid}/task").glob("*"):
        try:
            times[thread.name] = int((thread / "schedstat").read_text().split()[0]) / 1e6
            for child in (thread / "children").read_text().split():
                times.update(processor_ms(int(child)))
        except OSError:
            pass  # The thread has ended.
    return times


def load(browser: Browser, url: str, view: str, text: str) -> tuple[float, float, float]:
    route, head, item = VIEWS[view]
    driver = browser.driver
    first = driver.current_window_handle
    driver.switch_to.new_window("tab")
    browser.resize(1920, 1080)
    driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": OBSERVER % [head, item, text]})
    driver.execute_cdp_cmd("Network.clearBrowserCache", {})
    time.sleep(1)  # The browser finishes the new tab.
    before = processor_ms(driver.service.process.pid)
    browser.open(url + route)
    shown, usable = driver.execute_async_script("measured.then(arguments[0])")
    used = sum(ms - before.get(thread, 0) for thread, ms in processor_ms(driver.service.process.pid).items())
    driver.close()
    driver.switch_to.window(first)
    return shown, usable, used


def main() -> None:
    url, view, text = sys.argv[1:]
    with Browser(record=False) as browser:
        shown, usable, used = zip(*(load(browser, url, view, text) for _ in range(LOADS)))
    print(f"{statistics.median(usable):.0f} ms ({min(usable):.0f} - {max(usable):.0f}); painted after "
          f"{statistics.median(shown):.0f} ms; {statistics.median(used):.0f} ms of the browser's processor time")


if __name__ == "__main__":
    main()
