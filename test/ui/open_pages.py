#!/usr/bin/python3
"""Keeps a window of `ctl ui` open for each ROUTE. Prints a line when all show the cluster, and ends with its input.

    test/ui/open_pages.py URL ROUTE...
"""
import sys
from contextlib import ExitStack

from browser import Browser

# A browser has six connections to a server, and a page uses up to three when hosts do not answer.
PAGES_PER_BROWSER = 2

url, *routes = sys.argv[1:]
with ExitStack() as browsers:
    for first in range(0, len(routes), PAGES_PER_BROWSER):
        browser = browsers.enter_context(Browser(record=False))
        for index, route in enumerate(routes[first:first + PAGES_PER_BROWSER]):
            if index > 0:
                browser.driver.switch_to.new_window("window")
            browser.open(url + route)
            browser.find("h1")
        for window in browser.driver.window_handles:
            browser.driver.switch_to.window(window)
            assert "not found" not in browser.text("h1"), browser.driver.current_url
            assert not browser.js("return document.hidden"), "a hidden page makes no requests"
    print("open", flush=True)
    sys.stdin.read()
