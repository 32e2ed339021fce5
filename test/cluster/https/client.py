"""Talks to server.py where curl cannot. The first argument names a function, and the others are its arguments."""
import http.client
import itertools
import os
import queue
import socket
import ssl
import sys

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


COMMANDS = {"stream": stream, "proxied": proxied, "websocket": websocket, "grpc_echo": grpc_echo}
COMMANDS[sys.argv[1]](*sys.argv[2:])
