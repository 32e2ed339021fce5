#!/usr/bin/python3
"""Prints the milliseconds from opening the address URL until the overview is painted: the median of five loads.

    test/ui/time_to_usable.py URL
"""
import statistics
import sys

from browser import Browser

# The timer after an animation frame runs when that frame has been painted.
OBSERVER = """
new MutationObserver((_, observer) => {
  if (!document.querySelector('.host')) return;
  observer.disconnect();
  requestAnimationFrame(() => setTimeout(() => { window.usableAt = performance.now(); }));
}).observe(document, {childList: true, subtree: true});
"""

with Browser() as browser:
    browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": OBSERVER})
    browser.driver.execute_cdp_cmd("Network.setCacheDisabled", {"cacheDisabled": True})
    times = []
    for _ in range(5):
        browser.open("about:blank")
        browser.open(sys.argv[1])
        times.append(browser.wait("the overview", lambda: browser.js("return window.usableAt")))
    print(round(statistics.median(times)))
