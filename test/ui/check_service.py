"""Checks the pages of a service and of a stack against real tasks."""
import time

from browser import Browser
from cluster import IMAGE, ctl, field
from dialog import apply, open_dialog

NAME = "page_app"
# Both lines repeat, because a page that opens late gets only the last ones.
PROGRAM = r"while printf '\033[31m<img id=injected>\033[0m \033[2Jmarked\ntick\n'; do sleep 1; done"


def wait_for_diagnosis(browser: Browser, text: str, selector: str) -> None:
    """The page repeats a diagnosis only twice by itself, and a busy host may have been late each time."""
    def shown() -> bool:
        if text in browser.text(selector).lower():
            return True
        browser.click(".summary button[aria-busy=false]", "Check again")
        time.sleep(1)
        return False
    browser.find("#why .verdict")
    browser.wait(f"{text!r} in {selector}", shown)


def environment() -> str:
    return field("service", NAME, ".Spec.TaskTemplate.ContainerSpec.Env")


def check_overview(browser: Browser) -> None:
    browser.go(f"#/services/{NAME}")
    browser.wait_text("2 of 2 running", ".replicas")
    wait_for_diagnosis(browser, NAME, "#why .verdict.ok")
    browser.wait_text("iB", "#chart-memory .legend")
    browser.wait_text("%", "#chart-cpu .legend")
    browser.find("#chart-cpu .curve")


def check_logs(browser: Browser) -> None:
    browser.click("#tasks a", "Logs")
    browser.wait_text(r"<img id=injected> \x1b[2Jmarked", "#log")
    assert not browser.js("return document.getElementById('injected')"), "a log line became markup"
    assert set(browser.text("#log .source").split()) == {"app.1"}, browser.text("#log")
    browser.click("#pause")
    held = browser.text("#log")
    browser.wait("a line during the pause", lambda: "Paused, 0" not in browser.text(".log-foot"))
    assert browser.text("#log") == held, "the lines changed during a pause"
    browser.click("#pause", "Follow")
    browser.wait("new lines", lambda: browser.text("#log") != held)

    browser.go("#/stacks/page/logs")
    browser.find(".logs input").send_keys("marked")
    browser.find("#log mark")
    browser.wait("lines of each task", lambda: set(browser.text("#log .source").split()) == {"app.1", "app.2"})
    assert "tick" not in browser.text("#log"), "the filter lets other lines pass"


def check_update(browser: Browser) -> None:
    browser.go(f"#/services/{NAME}")
    browser.find("#why .verdict")
    ctl("service", "update", "-d", "--env-add", "MODE=<b>new</b>", "--env-add", "DB_PASSWORD=hunter2", NAME)
    browser.wait_text("The canaries await promotion", ".rollout")
    browser.wait_text("1 of 2 replicas updated", ".rollout")
    browser.wait_text("Awaiting promotion", ".page-head")
    browser.wait_text("Old 1", ".lane")
    wait_for_diagnosis(browser, "promot", "#why")
    for route in (f"#/services/{NAME}/history", "#/stacks/page/history"):
        browser.go(route)
        browser.wait_text("<b>new</b>", "#differences ins")
        assert browser.text("#differences del") == "old", browser.text("#differences")
        assert "DB_PASSWORD" in browser.text("#differences") and "hunter2" not in browser.text(), browser.text()


def check_promote(browser: Browser) -> None:
    browser.go(f"#/services/{NAME}")
    open_dialog(browser, "promote", f"ctl service promote {NAME}")
    browser.wait_text("1 to replace", "dialog")
    browser.click("dialog button", "Cancel")
    assert field("service", NAME, ".UpdateStatus.State") != "completed", "a plan has promoted the canaries"
    open_dialog(browser, "promote", f"ctl service promote {NAME}")
    apply(browser)
    browser.wait("the end of the update", lambda: not browser.text(".rollout"))
    assert field("service", NAME, ".UpdateStatus.State") == "completed"
    assert "Promote" not in browser.text(".page-head")


def check_rollback(browser: Browser) -> None:
    open_dialog(browser, "rollback", f"ctl service rollback {NAME}")
    browser.wait_text("<b>new</b> → old", "dialog")
    browser.wait_text("(hidden) removed", "dialog")
    assert "hunter2" not in browser.text(), browser.text()
    apply(browser)
    assert environment() == "[MODE=old]", environment()
    browser.wait_text("The service was rolled back")

    browser.go(f"#/services/{NAME}/history")
    browser.wait_text("Revision 3", ".history")
    browser.click(".revisions li:nth-child(2) button")
    open_dialog(browser, "rollback", f"ctl service rollback --to 2 {NAME}", ".history")
    apply(browser)
    assert "MODE=<b>new</b>" in environment(), environment()
    browser.wait_text("4", ".revisions li:first-child .revision")


def check(browser: Browser) -> None:
    browser.go(f"#/services/{NAME}")
    browser.wait_text("Service not found", "h1")
    ctl("service", "create", "-d", "--name", NAME, "--label", "com.docker.stack.namespace=page", "--replicas", "2",
        "--no-resolve-image", "--stop-grace-period", "0s", "--env", "MODE=old", "--update-canary", "1",
        "--update-monitor", "1s", "--rollback-monitor", "1s", IMAGE, "sh", "-c", PROGRAM)
    try:
        browser.wait_text(NAME, "h1")
        browser.go("#/stacks/page")
        browser.wait_text("2 of 2 running", "#stack-services")
        check_overview(browser)
        check_logs(browser)
        check_update(browser)
        check_promote(browser)
        check_rollback(browser)
    finally:
        browser.go("#/")
        ctl("service", "rm", NAME)
