"""The dialog that every action of the page opens."""
from browser import Browser

APPLY = "dialog button[type=submit]"


def open_dialog(browser: Browser, action: str, command: str, within: str = ".page-head") -> None:
    """Clicks an action's button and waits for its plan, which comes with the command."""
    browser.click(f"{within} button[data-action={action}]")
    browser.wait_text(command, "dialog .command")


def apply(browser: Browser) -> None:
    browser.click(APPLY)
    browser.wait("the dialog to close", lambda: not browser.text("dialog"))
