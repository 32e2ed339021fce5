"""Keeps notes in the store that STORE names. POST / adds a note, and GET / lists the version and the notes."""
import os
import sqlite3
from contextlib import closing
from pathlib import Path

from flask import Flask, request

VERSION = 'version-1'
STORE = os.environ['STORE']
app = Flask(__name__)


def connect():
    """Imports only the driver in use, because the tests start this program many times."""
    if STORE == 'sqlite':
        return sqlite3.connect('/data/notes.db')
    if STORE == 'redis':
        import redis
        return redis.Redis('redis', decode_responses=True, socket_timeout=10)
    password = os.environ.get('PGPASSWORD') or Path('/run/secrets/db-password').read_text().strip()
    if STORE == 'mysql':
        import pymysql
        return pymysql.connect(host='db', user='root', password=password, database='example')
    import psycopg
    return psycopg.connect(password=password, connect_timeout=10)


def notes_in_redis(client, note):
    if note:
        client.sadd('notes', note)
        client.save()
    return client.smembers('notes')


def notes_in_table(connection, note):
    cursor = connection.cursor()
    cursor.execute('CREATE TABLE IF NOT EXISTS notes (note text)')
    if note:
        cursor.execute(f'INSERT INTO notes VALUES ({"?" if STORE == "sqlite" else "%s"})', [note])
    connection.commit()
    cursor.execute('SELECT note FROM notes')
    return [row[0] for row in cursor.fetchall()]


@app.route('/', methods=['GET', 'POST'])
def index():
    with closing(connect()) as connection:
        notes = (notes_in_redis if STORE == 'redis' else notes_in_table)(connection, request.form.get('note'))
    return '\n'.join([VERSION, *notes, ''])


@app.route('/health-check')
@app.route('/flask-health-check')
def health():
    return 'ok\n'
