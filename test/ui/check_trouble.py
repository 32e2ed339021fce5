"""Checks real usage, a failing network path, the drain of a host with a volume, and failures of the page's requests."""
from typing import Any

from browser import Browser
from cluster import IMAGE, create, ctl, field, lab
from dialog import APPLY, apply, open_dialog

BLOCK_VXLAN = "add table inet cut; add chain inet cut in { type filter hook input priority -10; }; " \
              "add rule inet cut in udp dport 4789 drop"
# Holds back the request that applies a change, until window.fail() is called.
HOLD_APPLY = """
const real = fetch;
window.fetch = (path, options) => path !== '/api/changes/apply' ? real(path, options)
  : new Promise((_, reject) => { window.fail = () => { window.fetch = real; reject(new Error()); }; });
"""
# Opens a stream that never brings anything, and returns how it has ended.
STALLED_STREAM = """
const [done] = arguments, real = fetch;
window.fetch = async (path, options) => path === '/stalled' ? new Response(new ReadableStream()) : real(path, options);
import('/api.js').then(({stream}) => {
  const stalled = stream('/stalled', {}, {silenceMs: 100, onError(error) { stalled.close(); done(error.message); }});
});
"""


def health(browser: Browser, name: str) -> Any:
    return browser.driver.execute_async_script(
        "import('/health.js').then(({health}) => arguments[1](health[arguments[0]]))", name)


def check_usage(browser: Browser) -> None:
    browser.go("#/")
    browser.wait("the usage of three hosts", lambda: len(health(browser, "usage")) == 3)
    browser.wait("figures in all bars", lambda: "–" not in browser.text(".resources"))
    assert all(host["memory"] > 0 for host in health(browser, "usage").values())
    assert health(browser, "rootExpiresAt") > browser.js("return Date.now()")


def check_backup(browser: Browser) -> None:
    """The leader learns of a backup that another manager has made."""
    browser.go("#/")
    browser.wait("the answer that there is no backup", lambda: health(browser, "backedUpAt") == 0)
    ctl("node", "promote", "w1")
    try:
        browser.wait_text("2 of 2 managers up")
        lab("exec", "w1", "ctl", "cluster", "backup", "/run/cluster.backup")
        browser.wait("the time of the backup", lambda: health(browser, "backedUpAt"))
    finally:
        ctl("node", "demote", "w1")
    browser.wait_text("1 of 1 manager up")


def check_path(browser: Browser) -> None:
    ctl("network", "create", "-d", "overlay", "probed")
    create("probed", "--mode", "global", "--network", "probed", IMAGE, "sleep", "1d")
    try:
        browser.wait("a task on each host", lambda: browser.text(".tile.ok").count("probed") == 3)
        lab("exec", "w2", "nft", BLOCK_VXLAN)
        try:
            browser.wait_text("Host w2 cannot reach", ".problem")
            browser.click(".problem a[href='#/networks']")
            browser.wait_text("4789/udp", "#network-check")
        finally:
            lab("exec", "w2", "nft", "delete table inet cut")
        browser.wait_text("No problems on 3 hosts", "#network-check")
        browser.go("#/")
        browser.wait("the end of the problem", lambda: "cannot reach" not in browser.text(".health"))
    finally:
        ctl("service", "rm", "probed")


def check_drain(browser: Browser) -> None:
    """The task ignores SIGTERM, so the move waits for it long enough to be seen."""
    ctl("node", "update", "--availability", "pause", "w1")
    create("kept", "--constraint", "node.role==worker", "--mount", "source=kept-data,target=/data",
           "--stop-grace-period", "15s", "--volume-standby", "5m", IMAGE, "sleep", "1d")
    try:
        browser.find(".tile.ok", "kept.1")
        ctl("node", "update", "--availability", "active", "w1")
        browser.wait("the standby's interval", lambda: 300000 in health(browser, "standbyIntervals").values())
        browser.go("#/hosts/" + field("node", "w2", ".ID"))
        open_dialog(browser, "drain", "ctl node update --availability drain w2")
        browser.wait_text("kept.1 from w2 to w1", "dialog")
        apply(browser)
        browser.go("#/")
        browser.wait_text("Host w2 is draining", ".health")
        browser.click(".activity", "Volume kept-data is moving to w1")
        browser.wait_text("w2 → w1", "main")
        browser.wait("the new holder", lambda: "w1" in browser.text("td[data-label=Holder]").split()
                     and "Moving" not in browser.text("main"))
        browser.go("#/")
        browser.wait_text("Drained", ".host")
    finally:
        for host in ("w1", "w2"):
            ctl("node", "update", "--availability", "active", host)
        ctl("service", "rm", "kept")


def check_failed_requests(browser: Browser) -> None:
    browser.go("#/hosts/" + field("node", "w2", ".ID"))
    open_dialog(browser, "drain", "ctl node update --availability drain w2")
    browser.js(HOLD_APPLY)
    browser.click(APPLY)
    browser.click("dialog button", "Cancel")
    browser.js("window.fail()")
    browser.wait_text("Drain w2: The change was not confirmed", ".toasts")
    browser.click(".toasts button", "Dismiss")
    assert "has ended" in browser.driver.execute_async_script(STALLED_STREAM)


def check(browser: Browser) -> None:
    check_usage(browser)
    check_path(browser)
    check_drain(browser)
    check_failed_requests(browser)
    check_backup(browser)
