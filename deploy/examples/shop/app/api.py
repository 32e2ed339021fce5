"""The shop's HTTP API, a WSGI application. README.md lists its routes."""
import json
import logging
import os
from collections.abc import Iterable
from http import HTTPStatus
from uuid import UUID
from wsgiref.types import StartResponse, WSGIEnvironment

import psycopg
import redis

from backends import QUEUE, Database, connect_redis, read_login

BODY_BYTES_MAX = 4096
VERSION = os.environ.get("SHOP_VERSION", "1")

Answer = tuple[HTTPStatus, dict[str, object]]

database = Database(read_login(), size=8)
queue = connect_redis()


def place_order(body: bytes) -> Answer:
    try:
        item = json.loads(body)["item"]
    except (ValueError, TypeError, KeyError, RecursionError):
        item = None
    if not isinstance(item, str) or not item or not item.isprintable():
        return HTTPStatus.BAD_REQUEST, {"error": 'send {"item": "NAME"}'}
    [(order,)] = database.query(
        "INSERT INTO orders (item) VALUES (%s) RETURNING id::text", item
    )
    try:
        queue.rpush(QUEUE, order)
    except redis.RedisError as error:
        # The order is stored, and the worker queues it later.
        logging.warning("order %s is not queued yet: %s", order, error)
    return HTTPStatus.CREATED, {"id": order, "version": VERSION}


def show_order(name: str) -> Answer:
    try:
        order = UUID(name)
    except ValueError:
        return HTTPStatus.NOT_FOUND, {"error": "no such order"}
    rows = database.query(
        "SELECT item, shipped_at IS NOT NULL FROM orders WHERE id = %s", order
    )
    if not rows:
        return HTTPStatus.NOT_FOUND, {"error": "no such order"}
    [(item, shipped)] = rows
    return HTTPStatus.OK, {"id": str(order), "item": item, "shipped": shipped}


def count_orders() -> Answer:
    [(placed, shipped)] = database.query(
        "SELECT count(*), count(shipped_at) FROM orders"
    )
    return HTTPStatus.OK, {"placed": placed, "shipped": shipped}


def route(environ: WSGIEnvironment) -> Answer:
    method, path = environ["REQUEST_METHOD"], environ["PATH_INFO"]
    if (method, path) == ("POST", "/orders"):
        return place_order(environ["wsgi.input"].read(BODY_BYTES_MAX))
    if (method, path) == ("GET", "/orders"):
        return count_orders()
    if method == "GET" and path.startswith("/orders/"):
        return show_order(path.removeprefix("/orders/"))
    if (method, path) == ("GET", "/health"):
        # Does not ask the database: a restart of the API would not repair it.
        return HTTPStatus.OK, {"version": VERSION}
    return HTTPStatus.NOT_FOUND, {"error": "no such route"}


def application(
    environ: WSGIEnvironment, start_response: StartResponse
) -> Iterable[bytes]:
    try:
        status, answer = route(environ)
    except psycopg.OperationalError as error:
        logging.warning("the database is unavailable: %s", error)
        status = HTTPStatus.SERVICE_UNAVAILABLE
        answer = {"error": "the database is unavailable"}
    body = json.dumps(answer).encode() + b"\n"
    start_response(
        f"{status.value} {status.phrase}",
        [
            ("Content-Type", "application/json"),
            ("Content-Length", str(len(body))),
        ],
    )
    return [body]
