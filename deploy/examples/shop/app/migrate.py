"""Applies the files in migrations/ that the database has not seen yet."""
from pathlib import Path

from backends import Database


def main() -> None:
    database = Database(size=1)
    with database.pool.connection() as connection, connection.transaction():
        # A migration whose host was cut off may still run beside its successor.
        connection.execute("SELECT pg_advisory_xact_lock(1)")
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


if __name__ == "__main__":
    main()
