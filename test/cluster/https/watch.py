"""Asks the sites of docs/how-to/from-traefik.md, each time over a new connection.

watch.py once traefik|skep   fails unless that proxy serves every site rightly, with a valid certificate
watch.py until FILE          asks until the file exists, prints the gaps, and fails if a guard was ever open
"""
import base64
import http.client
import json
import os
import ssl
import sys
import threading
import time

CLIENT, STRANGER = "10.77.0.200", "10.77.0.202"
PASSWORD = {"Authorization": "Basic " + base64.b64encode(b"admin:change-me").decode()}
VERIFYING = ssl.create_default_context()
# A guard must hold also for a client that accepts any certificate.
CARELESS = ssl._create_unverified_context()


def ask(url, headers=None, source=CLIENT, context=VERIFYING):
    scheme, _, name, path = url.split("/", 3)
    options = {"timeout": 2, "source_address": (source, 0)}
    if scheme == "https:":
        connection = http.client.HTTPSConnection(name, context=context, **options)
    else:
        connection = http.client.HTTPConnection(name, **options)
    try:
        connection.request("GET", "/" + path, headers=headers or {})
        response = connection.getresponse()
        response.seen = json.load(response) if response.status == 200 else {}
        return response
    finally:
        connection.close()


def redirects(url):
    return ask(url).getheader("Location") == "https://shop.example.com/x"


SITES = {
    "shop": lambda: ask("https://shop.example.com/").getheader("Strict-Transport-Security") == "max-age=31536000",
    "api": lambda: ask("https://shop.example.com/api/x").seen.get("path") == "/x",
    "www": lambda: redirects("https://www.example.com/x"),
    "admin": lambda: ask("https://admin.example.com/", PASSWORD).status == 200,
    "console": lambda: ask("https://console.example.com/").status == 200,
    "http": lambda: redirects("http://shop.example.com/x"),
}
GUARDS = {
    "password": lambda: ask("https://admin.example.com/", context=CARELESS).status,
    "address": lambda: ask("https://console.example.com/", source=STRANGER, context=CARELESS).status,
}


def once(proxy):
    for name, works in SITES.items():
        assert works(), name
    assert [status() for status in GUARDS.values()] == [401, 403]
    assert "authorization" not in ask("https://admin.example.com/", PASSWORD).seen
    first = ask("https://shop.example.com/")
    assert ("x-forwarded-server" in first.seen) == (proxy == "traefik"), first.seen
    cookie = {"Cookie": first.getheader("Set-Cookie").split(";")[0]}
    tasks = {ask("https://shop.example.com/", cookie).getheader("X-Task") for _ in range(6)}
    assert tasks == {first.getheader("X-Task")}


def answers(question, end):
    """Yields the time at which each question was asked, and its answer or None."""
    while not os.path.exists(end):
        asked = time.monotonic()
        try:
            yield asked, question()
        except (OSError, ValueError, http.client.HTTPException):
            yield asked, None
        time.sleep(0.2)


def until(end):
    results = {name: [] for name in {**SITES, **GUARDS}}
    threads = [threading.Thread(target=results[name].extend, args=(answers(question, end),))
               for name, question in {**SITES, **GUARDS}.items()]
    start = time.monotonic()
    for thread in threads:
        thread.start()
    print("watching", flush=True)
    for thread in threads:
        thread.join()
    for name in SITES:
        gaps, since = [], None
        for asked, worked in results[name] + [(time.monotonic(), True)]:
            if not worked and since is None:
                since = asked
            elif worked and since is not None:
                gaps.append(f"{asked - since:.1f} s from second {since - start:.0f}")
                since = None
        print(f"{name}: {len(results[name])} requests; gaps: {', '.join(gaps) or 'none'}")
    for name, refusal in zip(GUARDS, (401, 403)):
        statuses = {status for _, status in results[name]}
        assert refusal in statuses and 200 not in statuses, (name, statuses)


{"once": once, "until": until}[sys.argv[1]](sys.argv[2])
