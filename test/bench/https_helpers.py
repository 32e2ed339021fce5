"""Runs a helper of bench_https.sh in the background, and prints its process ID once it listens.

https_helpers.py syslog SOCKET FILE             writes the lines that arrive at a socket to a file
https_helpers.py relay PORT HOST PORT MS        passes connections on, with a round trip of so many milliseconds
"""
import asyncio
import os
import socket
import sys

FILE_BYTES_MAX = 16 << 20


def detach():
    pid = os.fork()
    if pid != 0:
        print(pid, flush=True)
        os._exit(0)
    for stream in range(3):
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)


def syslog(path, file):
    source = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    source.bind(path)
    detach()
    with open(file, "wb") as log:
        while True:
            log.seek(0)  # the file is in memory
            size = 0
            while size < FILE_BYTES_MAX:
                size += log.write(source.recv(4096))


def relay(port, far_host, far_port, round_trip_ms):
    delay = int(round_trip_ms) / 2000
    listener = socket.create_server(("127.0.0.1", int(port)))

    async def pipe(reader, writer):
        loop = asyncio.get_running_loop()
        while data := await reader.read(1 << 20):
            loop.call_later(delay, writer.write, data)
        loop.call_later(2 * delay, writer.close)

    async def connect(reader, writer):
        far_reader, far_writer = await asyncio.open_connection(far_host, int(far_port))
        await asyncio.gather(pipe(reader, far_writer), pipe(far_reader, writer), return_exceptions=True)

    async def serve():
        await (await asyncio.start_server(connect, sock=listener)).serve_forever()

    detach()
    asyncio.run(serve())


{"syslog": syslog, "relay": relay}[sys.argv[1]](*sys.argv[2:])
