#!/usr/bin/python3
"""Keeps a page of `ctl ui` open for each ROUTE. Prints a line when all show the cluster, and ends with its input.

    test/ui/open_pages.py URL ROUTE...

Each page has a window and connections of its own, as if each had its own user.
"""
import sys

from browser import Browser

url, *routes = sys.argv[1:]
with Browser(record=False) as browser:
    driver = browser.driver
    pages = []
    for route in routes:
        context = driver.execute_cdp_cmd("Target.createBrowserContext", {})
        target = {"url": url + route, "width": 1280, "height": 800, "newWindow": True}
        pages.append(driver.execute_cdp_cmd("Target.createTarget", target | context)["targetId"])
        driver.switch_to.window(pages[-1])
        browser.find("h1")
    for page in pages:
        driver.switch_to.window(page)
        assert "not found" not in browser.text("h1") and not browser.js("return document.hidden"), driver.current_url
    print("open", flush=True)
    sys.stdin.read()
