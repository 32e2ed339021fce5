#!/usr/bin/env python3
"""Makes a Docker Engine look like one without POST /grpc, which speaks HTTP/2 on its socket instead.

    engine_30.py SOCKET ENGINE-SOCKET

It prints a line for each refusal and each connection with HTTP/2. The engine's own gRPC server answers those.
"""
import re
import socket
import sys
import threading

REMOVED = re.compile(rb"POST (?:/v[0-9.]+)?(/grpc) ")
NOT_FOUND = (b"HTTP/1.1 404 Not Found\r\nContent-Type: application/json\r\nContent-Length: 29\r\n\r\n"
             b'{"message":"page not found"}\n')
UPGRADE = b"POST /grpc HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"


def copy(source: socket.socket, target: socket.socket) -> None:
    try:
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        pass


def serve(client: socket.socket) -> None:
    with client, socket.socket(socket.AF_UNIX) as engine:
        first = client.recv(65536)
        if removed := REMOVED.match(first):
            print("refused", removed[1].decode(), flush=True)
            client.sendall(NOT_FOUND)
            return
        engine.connect(sys.argv[2])
        if first.startswith(b"PRI "):
            print("http2", flush=True)
            engine.sendall(UPGRADE)
            head = b""
            while not head.endswith(b"\r\n\r\n") and (byte := engine.recv(1)):
                head += byte
        engine.sendall(first)
        upload = threading.Thread(target=copy, args=(client, engine))
        upload.start()
        copy(engine, client)
        upload.join()


with socket.socket(socket.AF_UNIX) as listener:
    listener.bind(sys.argv[1])
    listener.listen(128)
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
