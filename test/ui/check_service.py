"""Checks the pages of a service and of a stack against real tasks."""
from browser import Browser
from cluster import IMAGE, ctl

NAME = "page_app"
PROGRAM = r"printf '\033[31m<img id=injected>\033[0m \033[2Jfirst\n'; while sleep 1; do echo tick; done"


def check_overview(browser: Browser) -> None:
    browser.go(f"#/services/{NAME}")
    browser.wait_text("2 of 2 running", ".replicas")
    browser.find("#why .verdict.ok")
    browser.wait_text("iB", "#chart-memory .legend")
    browser.wait_text("%", "#chart-cpu .legend")
    browser.find("#chart-cpu .curve")


def check_logs(browser: Browser) -> None:
    browser.click("#tasks a", "Logs")
    browser.wait_text(r"<img id=injected> \x1b[2Jfirst", "#log")
    assert not browser.js("return document.getElementById('injected')"), "a log line became markup"
    assert set(browser.text("#log .source").split()) == {"app.1"}, browser.text("#log")
    browser.click("#pause")
    held = browser.text("#log")
    browser.wait("a line during the pause", lambda: "Paused, 0" not in browser.text(".log-foot"))
    assert browser.text("#log") == held, "the lines changed during a pause"
    browser.click("#pause", "Follow")
    browser.wait("new lines", lambda: browser.text("#log") != held)

    browser.go("#/stacks/page/logs")
    browser.find(".logs input").send_keys("first")
    browser.wait("one line of each task", lambda: sorted(browser.text("#log .source").split()) == ["app.1", "app.2"])


def check_update(browser: Browser) -> None:
    browser.go(f"#/services/{NAME}")
    browser.find("#why .verdict.ok")
    ctl("service", "update", "-d", "--env-add", "MODE=<b>new</b>", "--env-add", "DB_PASSWORD=hunter2", NAME)
    browser.wait_text("The canaries await promotion", ".rollout")
    browser.wait_text("1 of 2 replicas updated", ".rollout")
    browser.wait_text("Awaiting promotion", ".page-head")
    browser.wait_text("Old 1", ".lane")
    browser.wait_text("promot", "#why")
    for route in (f"#/services/{NAME}/history", "#/stacks/page/history"):
        browser.go(route)
        browser.wait_text("<b>new</b>", "#differences ins")
        assert browser.text("#differences del") == "old", browser.text("#differences")
        assert "DB_PASSWORD" in browser.text("#differences") and "hunter2" not in browser.text(), browser.text()
    browser.click(".revisions button", "Created")
    browser.click(".history button", "Roll back")
    browser.wait_text("--to 1", "dialog")
    browser.click("dialog button", "Cancel")


def check(browser: Browser) -> None:
    ctl("service", "create", "-d", "--name", NAME, "--label", "com.docker.stack.namespace=page", "--replicas", "2",
        "--no-resolve-image", "--stop-grace-period", "0s", "--env", "MODE=old", "--update-canary", "1",
        "--update-monitor", "1s", IMAGE, "sh", "-c", PROGRAM)
    try:
        browser.go("#/stacks/page")
        browser.wait_text("2 of 2 running", "#stack-services")
        check_overview(browser)
        check_logs(browser)
        check_update(browser)
    finally:
        browser.go("#/")
        ctl("service", "rm", NAME)
