"""Applies new files in migrations/, and creates the application's role."""
from pathlib import Path
from typing import Any

from psycopg import Connection
from psycopg.sql import SQL, Identifier, Literal

from backends import Database, read_login, read_secret


def apply_migrations(connection: Connection[Any]) -> None:
    connection.execute(
        "CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)"
    )
    for path in sorted(Path(__file__).with_name("migrations").glob("*.sql")):
        if connection.execute(
            "INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING",
            [path.name],
        ).rowcount:
            print("applying", path.name)
            connection.execute(path.read_bytes())


def set_login(connection: Connection[Any], role: str, password: str) -> None:
    """Leaves earlier roles alone, because tasks use them until an update ends."""
    exists = connection.execute(
        "SELECT 1 FROM pg_roles WHERE rolname = %s", [role]
    ).rowcount
    statement = (
        "ALTER ROLE {} LOGIN PASSWORD {}"
        if exists
        else "CREATE ROLE {} LOGIN PASSWORD {}"
        " IN ROLE pg_read_all_data, pg_write_all_data"
    )
    connection.execute(SQL(statement).format(Identifier(role), Literal(password)))


def main() -> None:
    database = Database(("shop", read_secret("POSTGRES_PASSWORD_FILE")), size=1)
    with database.pool.connection() as connection, connection.transaction():
        # A migration whose host was cut off may still run beside its successor.
        connection.execute("SELECT pg_advisory_xact_lock(1)")
        apply_migrations(connection)
        set_login(connection, *read_login())


if __name__ == "__main__":
    main()
