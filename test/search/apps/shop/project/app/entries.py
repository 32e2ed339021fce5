"""Gives the shop's API the routes that the visitors use, and the defects of its release."""
import json
import os
import signal
import threading
import time
import urllib.request

import api

with open("release.json") as file:
    release = json.load(file)
query = api.database.query
api.database.query = lambda sql, *values: query(sql.replace("item", release["column"]), *values)

if release["defect"] == "crash":
    raise RuntimeError("this release cannot start")
time.sleep(release["start"])
started = time.monotonic()
if release["defect"] == "late-crash":
    threading.Timer(12, os.kill, [os.getppid(), signal.SIGQUIT]).start()


def route(environ):
    is_check = environ["PATH_INFO"] == "/health"
    if release["check"] == "deep" or not is_check:
        urllib.request.urlopen(release["provider"], timeout=3).close()
    if release["defect"] == ("unhealthy" if is_check else "errors"):
        raise RuntimeError("this release has a bug")
    if is_check:
        return "200 OK", ""
    if release["defect"] == "warm-up" and time.monotonic() < started + 5:
        return "503 Warming up", ""
    if environ["REQUEST_METHOD"] == "POST":
        status, _ = api.place_order(json.dumps({"item": environ["wsgi.input"].read().decode()}))
        return f"{status.value} {status.phrase}", ""
    limit = "ALL" if environ["PATH_INFO"] == "/entries" else 5
    return "200 OK", "".join(f"rows {item}\n" for item, in api.database.query(f"SELECT item FROM orders LIMIT {limit}"))


def application(environ, start_response):
    try:
        status, text = route(environ)
    except Exception as error:
        print(repr(error))
        status, text = "500 Internal Server Error", ""
    start_response(status, [("X-Version", str(release["version"])), ("Content-Length", str(len(text)))])
    return [text.encode()]
