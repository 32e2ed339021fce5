#!/usr/bin/python3
"""Debian's Chromium without a window, for the tests and screenshots of `ctl ui`.

    test/ui/browser.py [--width N] [--height N] [--dark] [--all] URL PNG [ROUTE PNG]...

URL is the address that `ctl ui` printed, and a ROUTE is a view such as '#/services'. With --all, every view is
saved three times: NAME.png, NAME-dark.png and NAME-phone.png. Errors in the browser's console are printed.

A file test/ui/check_TOPIC.py has a function check(browser), which test/ui/scenario.py calls with the page of
`ctl ui --write` open. It raises an exception when the page is wrong, and it removes what it has created.
"""
import argparse
import base64
import json
import os
import shutil
import tempfile
import time
from typing import Any, Callable

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service

PATIENCE = 180  # seconds; the machine may be very busy
FLAGS = [
    "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars",
    "--no-first-run", "--no-default-browser-check", "--no-pings", "--no-proxy-server", "--password-store=basic",
    "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-default-apps",
    "--disable-extensions", "--disable-domain-reliability", "--disable-breakpad", "--disable-crash-reporter",
    "--disable-client-side-phishing-detection", "--metrics-recording-only", "--force-prefers-reduced-motion",
    "--disable-features=Translate,OptimizationHints,MediaRouter,AutofillServerCommunication,NetworkTimeServiceQuerying",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]
FIND = """
const found = [...document.querySelectorAll(arguments[0])].find(
  e => e.getClientRects().length && !e.disabled && e.textContent.includes(arguments[1]));
"""
# WebDriver's own click aims first and presses later, so it misses when a live page moves the element in between.
CLICK = FIND + """
if (!found) return false;
found.scrollIntoView({block: 'center'});
const {x, y, width, height} = found.getClientRects()[0];
if (!found.contains(document.elementFromPoint(x + width / 2, y + height / 2))) return false;
found.focus();
found.click();
return true;
"""
CHOOSE = """
const select = document.querySelector(arguments[0]);
if (![...select?.options ?? []].some(option => option.value === arguments[1])) return false;
select.value = arguments[1];
return select.dispatchEvent(new Event('change'));
"""


class Browser:
    """One browser with one tab. `driver` is Selenium's WebDriver.

    With `record`, errors() and network() work. Recording slows pages down, so measurements go without it.
    """

    def __init__(self, width: int = 1280, height: int = 800, dark: bool = False, record: bool = True) -> None:
        self._profile = tempfile.mkdtemp(prefix="skep-browser-")
        options = webdriver.ChromeOptions()
        # Debian's /usr/bin/chromium is a script that adds extensions and the keys of online services.
        options.binary_location = "/usr/lib/chromium/chromium"
        for flag in FLAGS + [f"--user-data-dir={self._profile}"]:
            options.add_argument(flag)
        if record:
            options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        os.environ.update(no_proxy="*", SE_OFFLINE="true", SE_AVOID_STATS="true")
        environment = dict(os.environ, HOME=self._profile, TMPDIR=self._profile)
        self.driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver", env=environment), options=options)
        self.driver.set_script_timeout(PATIENCE)
        self.resize(width, height)
        self.theme(dark)

    def __enter__(self) -> "Browser":
        return self

    def __exit__(self, *_: object) -> None:
        self.driver.quit()
        shutil.rmtree(self._profile, ignore_errors=True)

    def resize(self, width: int, height: int = 800) -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def theme(self, dark: bool) -> None:
        feature = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [feature]})

    def open(self, url: str) -> None:
        self.driver.get(url)

    def go(self, route: str) -> None:
        """Shows a view such as '#/services', and returns after the page has handled the change."""
        self.driver.execute_async_script(
            "const [route, done] = arguments;"
            "if (location.hash === route) return done();"
            "addEventListener('hashchange', () => setTimeout(done), {once: true}); location.hash = route;", route)

    def js(self, script: str, *arguments: object) -> Any:
        return self.driver.execute_script(script, *arguments)

    def text(self, selector: str = "body") -> str:
        """Returns the visible text of all elements that match."""
        return str(self.js("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText).join('\\n')",
                           selector))

    def wait(self, what: str, condition: Callable[[], Any], seconds: float = PATIENCE) -> Any:
        """Returns the first true result of the condition."""
        deadline = time.monotonic() + seconds
        while True:
            try:
                result = condition()
                if result:
                    return result
            except StaleElementReferenceException:
                pass  # The page has replaced the element meanwhile.
            if time.monotonic() > deadline:
                raise AssertionError(f"waited in vain for {what}; the page says:\n{self.text()[:3000]}")
            time.sleep(0.2)

    def wait_text(self, text: str, selector: str = "body") -> None:
        self.wait(f"{text!r} in {selector}", lambda: text in self.text(selector))

    def find(self, selector: str, text: str = "") -> Any:
        """Waits for a visible, enabled element that matches and contains the text."""
        return self.wait(f"{selector} with {text!r}", lambda: self.js(FIND + "return found;", selector, text))

    def click(self, selector: str, text: str = "") -> None:
        """Waits for an element as find() does, and clicks it as soon as nothing covers it."""
        self.wait(f"a click on {selector} with {text!r}", lambda: self.js(CLICK, selector, text))

    def choose(self, selector: str, value: str) -> None:
        """Waits for an option of a select element, and chooses it."""
        self.wait(f"the option {value!r} of {selector}", lambda: self.js(CHOOSE, selector, value))

    def errors(self) -> list[str]:
        """Returns the console's errors since the last call. They include violations of the content security policy."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["level"] == "SEVERE"]

    def network(self) -> list[dict[str, Any]]:
        """Returns the DevTools events of the network since the last call."""
        events = (json.loads(entry["message"])["message"] for entry in self.driver.get_log("performance"))
        return [event for event in events if event["method"].startswith("Network.")]

    def screenshot(self, path: str) -> None:
        """Saves the whole page, down to 3000 pixels."""
        width, height = self.js("return [innerWidth, document.documentElement.scrollHeight]")
        clip = {"x": 0, "y": 0, "width": width, "height": min(height, 3000), "scale": 1}
        shot = self.driver.execute_cdp_cmd("Page.captureScreenshot", {"clip": clip, "captureBeyondViewport": True})
        with open(path, "wb") as file:
            file.write(base64.b64decode(shot["data"]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--width", type=int, default=1280)
    parser.add_argument("--height", type=int, default=800)
    parser.add_argument("--dark", action="store_true")
    parser.add_argument("--all", action="store_true", help="light, dark and 390 pixels wide")
    parser.add_argument("--pause", type=float, default=2, help="seconds that a view gets to load its data")
    parser.add_argument("views", nargs="+", metavar="URL|ROUTE PNG")
    args = parser.parse_args()
    if len(args.views) % 2:
        parser.error("every URL or route needs the name of a PNG file")
    with Browser(args.width, args.height, args.dark) as browser:
        for view, path in zip(args.views[::2], args.views[1::2]):
            (browser.go if view.startswith("#") else browser.open)(view)
            time.sleep(args.pause)
            browser.screenshot(path)
            if args.all:
                browser.theme(True)
                browser.screenshot(path.removesuffix(".png") + "-dark.png")
                browser.theme(args.dark)
                browser.resize(390)
                browser.screenshot(path.removesuffix(".png") + "-phone.png")
                browser.resize(args.width, args.height)
            for error in browser.errors():
                print(f"{view}: {error}")


if __name__ == "__main__":
    main()
