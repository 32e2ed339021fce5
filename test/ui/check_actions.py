"""Checks the actions with their plans, and the views of volumes, networks and events."""
from browser import Browser
from cluster import IMAGE, create, ctl, field
from dialog import APPLY, apply, open_dialog

NAME = "acted"
STACK = "it's <b>"


def replicas() -> str:
    return field("service", NAME, ".Spec.Mode.Replicated.Replicas")


def check_service(browser: Browser) -> None:
    browser.go("#/services/" + field("service", NAME, ".ID"))
    browser.wait_text("1 of 1 running", ".replicas")
    open_dialog(browser, "scale", f"ctl service scale {NAME}=1")
    browser.wait_text("Nothing would change", "dialog")
    browser.click("dialog button[aria-label=More]")
    browser.wait_text("1 to start", "dialog")
    assert replicas() == "1", "a plan has changed the service"

    ctl("service", "update", "-d", "--label-add", "rival=1", NAME)
    browser.click(APPLY)
    browser.wait_text("nothing was applied", "dialog")
    assert replicas() == "1", "an outdated plan was applied"
    apply(browser)
    assert replicas() == "2"

    open_dialog(browser, "restart", f"ctl service update --force {NAME}")
    apply(browser)
    assert field("service", NAME, ".Spec.TaskTemplate.ForceUpdate") == "1"

    browser.go("#/stacks/it's%20%3Cb%3E")
    open_dialog(browser, "rollback-stack", "'it'\\''s <b>'")
    # The revision before the restart would change nothing, so the one before the scaling is proposed.
    browser.wait_text("ctl stack rollback --to 2 ", "dialog .command")
    browser.wait_text("1 to stop", "dialog")
    browser.choose("dialog select", "1")
    browser.wait_text("ctl stack rollback --to 1 ", "dialog .command")
    apply(browser)
    assert replicas() == "1"


def check_host(browser: Browser) -> None:
    browser.go("#/hosts/" + field("node", "w2", ".ID"))
    for action, availability in ("drain", "drain"), ("activate", "active"):
        open_dialog(browser, action, f"ctl node update --availability {availability} w2")
        apply(browser)
        assert field("node", "w2", ".Spec.Availability") == availability


def check_views(browser: Browser) -> None:
    browser.go("#/networks")
    browser.wait_text("Checked", "#network-check")
    browser.find("main tr", "ingress")
    browser.go("#/events")
    browser.wait_text("1 → 2", ".events")
    ctl("service", "scale", "-d", f"{NAME}=0")
    browser.wait_text("1 → 0", ".events")
    browser.click("main button", "Hosts")
    browser.wait_text("drain → active", ".events")
    browser.wait("only the events of hosts", lambda: NAME not in browser.text(".events"))


def check(browser: Browser) -> None:
    create(NAME, "--label", f"com.docker.stack.namespace={STACK}", "--constraint", "node.hostname==m1",
           "--mount", "source=acted-data,target=/data", IMAGE, "sleep", "3600")
    try:
        browser.go("#/volumes")
        browser.find("main tr", "acted-data")
        check_service(browser)
        check_host(browser)
        check_views(browser)
    finally:
        ctl("node", "update", "--availability", "active", "w2")
        ctl("service", "rm", NAME)
