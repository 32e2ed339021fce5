"""Connects the API and the worker to PostgreSQL and Redis."""
import atexit
import os
from pathlib import Path
from typing import Any

import psycopg
import redis
from psycopg_pool import ConnectionPool

QUEUE = "orders"


def read_secret(variable: str) -> str:
    """Reads the file that an environment variable names."""
    return Path(os.environ[variable]).read_text().rstrip("\n")


def read_login() -> tuple[str, str]:
    """Returns the role and the password of the API and the worker."""
    role, _, password = read_secret("DB_LOGIN_FILE").partition(":")
    if not role or not password:
        raise ValueError("the secret db-login must have the form ROLE:PASSWORD")
    return role, password


class Database:
    """A pool of connections. libpq reads PGHOST and PGDATABASE."""

    def __init__(self, login: tuple[str, str], size: int) -> None:
        options = {
            "user": login[0],
            "password": login[1],
            "autocommit": True,
            "connect_timeout": 5,
            # Without this, a query to a host that lost power waits 15 minutes.
            "tcp_user_timeout": 15_000,
        }
        self.pool = ConnectionPool(
            kwargs=options,
            min_size=1,
            max_size=size,
            timeout=20,
            open=True,
            # The pause between attempts to connect doubles. Starting over
            # keeps it short, so that a database that is back is soon in use.
            reconnect_timeout=2,
            reconnect_failed=lambda pool: pool.check(),
        )
        # Python 3.13 otherwise waits 5 s for each of the pool's threads.
        atexit.register(self.pool.close)

    def query(self, sql: str, *values: object) -> list[tuple[Any, ...]]:
        """Runs one statement, which is committed when this returns."""
        try:
            with self.pool.connection() as connection:
                return connection.execute(sql, values).fetchall()
        except psycopg.OperationalError:
            # After a restart of the server the other connections are dead too.
            self.pool.check()
            raise


def connect_redis() -> Any:
    """Returns a client. Its types differ between versions of redis-py."""
    return redis.Redis.from_url(
        os.environ["REDIS_URL"],
        socket_connect_timeout=1,
        socket_timeout=3,
        decode_responses=True,
    )
