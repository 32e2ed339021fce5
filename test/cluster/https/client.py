"""Talks to server.py where curl cannot. The first argument names a function, and the others are its arguments."""
import http.client
import itertools
import os
import queue
import socket
import ssl
import sys
import threading
import time

ROOTS = "/etc/ssl/certs/ca-certificates.crt"
TLS = ssl.create_default_context(cafile=ROOTS)
TIMEOUT_S = 30


class Connection(http.client.HTTPSConnection):
    """Connects to a name through the given host."""

    def __init__(self, name, through):
        super().__init__(name, context=TLS)
        self.through = through

    def connect(self):
        plain = socket.create_connection((self.through, 443), TIMEOUT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sock = TLS.wrap_socket(plain, server_hostname=self.host)


def stream(name):
    reader, confirmer = Connection(name, name), Connection(name, name)
    reader.request("GET", "/stream")
    response = reader.getresponse()
    first = response.readline()
    confirmer.request("GET", "/continue")
    print(*(first + response.read()).decode().split())


def proxied(name, through, source, client):
    """Acts as an outer proxy that states a client's address with the PROXY protocol."""
    plain = socket.create_connection((through, 443), TIMEOUT_S, (source, 0))
    plain.sendall(f"PROXY TCP4 {client} {source} 50000 443\r\n".encode())
    connection = Connection(name, through)
    connection.sock = TLS.wrap_socket(plain, server_hostname=name)
    connection.request("GET", "/")
    print(connection.getresponse().read().decode())


def websocket(url, flag_file=""):
    """Exchanges messages over one connection while the file exists, and once more."""
    import asyncio
    import websockets

    async def talk():
        async with websockets.connect(url, ssl=TLS, open_timeout=TIMEOUT_S, ping_interval=None) as connection:
            for number in itertools.count(1):
                is_last = not os.path.exists(flag_file)
                await connection.send(f"echo {number}")
                print(await asyncio.wait_for(connection.recv(), TIMEOUT_S), flush=True)
                if is_last:
                    return
                await asyncio.sleep(0.5)

    asyncio.run(talk())


def grpc_echo(name):
    """Sends each message after the previous one has returned, and prints the status from the trailers."""
    import grpc

    with open(ROOTS, "rb") as roots:
        channel = grpc.secure_channel(name, grpc.ssl_channel_credentials(roots.read()))
    outgoing = queue.Queue()
    call = channel.stream_stream("/test.Echo/Echo")(iter(outgoing.get, None), timeout=TIMEOUT_S)
    for message in b"one", b"two":
        outgoing.put(message)
        print(next(call).decode(), end=" ")
    outgoing.put(None)
    print(call.code().name, call.details())


def post_repeatedly(flag_file, connection, kind, pause_s):
    while os.path.exists(flag_file):
        began_ms = time.time_ns() // 1000000
        try:
            connection.request("POST", "/", b"honey")
            response = connection.getresponse()
            response.read()
            result = f"{response.status} {response.getheader('X-Task')} {response.getheader('X-Version')}"
        except (OSError, http.client.HTTPException) as error:
            result = repr(error)
            connection.close()
        os.write(1, f"{began_ms} {connection.through} {connection.host} {kind} {result}\n".encode())
        if kind == "new":
            connection.close()
        time.sleep(pause_s)


def load(flag_file, names, hosts):
    """Posts to every name through every host while the file exists. Unlike curl, it never repeats a request.

    It prints `MILLISECONDS HOST NAME KIND STATUS TASK VERSION` for each. An idle connection outlasts a reload and a
    task, so its next request reaches a former worker of the proxy.
    """
    pauses_s = {"busy": 0.05, "new": 0.25, "idle": 7}
    for name, host, kind in itertools.product(names.split(), hosts.split(), pauses_s):
        threading.Thread(target=post_repeatedly, args=(flag_file, Connection(name, host), kind, pauses_s[kind])).start()


COMMANDS = {"stream": stream, "proxied": proxied, "websocket": websocket, "grpc_echo": grpc_echo, "load": load}
COMMANDS[sys.argv[1]](*sys.argv[2:])
