"""Ships the orders that the API has put into the queue."""
import logging
import signal
import time
from typing import Any

import psycopg
import redis

from backends import QUEUE, Database, connect_redis, read_login


def ship(database: Database, order: str) -> None:
    """Ships an order once, however often it was queued."""
    if database.query(
        "UPDATE orders SET shipped_at = now()"
        " WHERE id = %s AND shipped_at IS NULL RETURNING id",
        order,
    ):
        logging.info("shipped %s", order)


def queue_forgotten(database: Database, queue: Any) -> None:
    """Queues orders that were lost with a Redis server or a worker."""
    rows = database.query(
        "SELECT id::text FROM orders WHERE shipped_at IS NULL"
        " AND placed_at < now() - interval '3 seconds'"
        " ORDER BY placed_at LIMIT 1000"
    )
    if rows:
        queue.rpush(QUEUE, *(order for (order,) in rows))


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    signals: list[int] = []
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda received, _: signals.append(received))
    database, queue = Database(read_login(), size=1), connect_redis()
    next_search = 0.0
    while not signals:
        try:
            if time.monotonic() >= next_search and queue.llen(QUEUE) == 0:
                queue_forgotten(database, queue)
                next_search = time.monotonic() + 3
            if entry := queue.blpop([QUEUE], timeout=1):
                ship(database, entry[1])
        except (psycopg.OperationalError, redis.RedisError) as error:
            logging.warning("trying again in a second: %s", error)
            time.sleep(1)


if __name__ == "__main__":
    main()
