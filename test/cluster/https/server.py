"""Serves HTTP on port 8000 for the tests of HTTPS, and on request WebSockets on 8001 and gRPC on 8002.

It keeps connections open for ever and exits at once on SIGTERM, so it hides no request that arrives too late.
"""
import hashlib
import http.server
import json
import os
import signal
import socket
import ssl
import sys
import threading
import time


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    may_continue = threading.Event()

    def log_message(self, *arguments):
        pass

    def respond(self, status, **fields):
        body = json.dumps(fields).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-Task", socket.gethostname())
        self.send_header("X-Version", os.environ.get("VERSION", "1"))
        self.end_headers()
        self.wfile.write(body)

    def stream(self):
        """Sends the second line only after the client has confirmed the first, so a proxy that buffers hangs."""
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.wfile.write(b"6\r\nfirst\n\r\n")
        self.may_continue.wait()
        self.may_continue.clear()
        self.wfile.write(b"7\r\nsecond\n\r\n0\r\n\r\n")

    def do_GET(self):
        if self.path == "/stream":
            self.stream()
        elif self.path == "/continue":
            self.may_continue.set()
            self.respond(200)
        else:
            headers = {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers}
            self.respond(200, path=self.path, **headers)

    def work(self, number, milliseconds):
        """Notes in the file RUNS that the request has begun, and takes its time."""
        with open(os.environ["RUNS"], "a") as runs:
            runs.write(f"{number}\n")
        time.sleep(int(milliseconds) / 1000)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path.startswith("/work/"):
            self.work(*self.path.split("/")[2:])
        self.respond(200, sha256=hashlib.sha256(body).hexdigest())


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 1024


def serve_websockets():
    import asyncio
    import websockets

    async def echo(connection):
        async for message in connection:
            await connection.send(message)

    async def serve():
        async with websockets.serve(echo, "0.0.0.0", 8001, ping_interval=None):
            await asyncio.Future()

    asyncio.run(serve())


def serve_grpc():
    import concurrent.futures
    import grpc

    def echo(messages, context):
        yield from messages
        context.abort(grpc.StatusCode.OUT_OF_RANGE, "no more messages")

    methods = {"Echo": grpc.stream_stream_rpc_method_handler(echo)}
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("test.Echo", methods)])
    server.add_insecure_port("0.0.0.0:8002")
    server.start()
    server.wait_for_termination()


signal.signal(signal.SIGTERM, lambda *arguments: os._exit(0))
for protocol in sys.argv[1:]:
    threading.Thread(target={"websockets": serve_websockets, "grpc": serve_grpc}[protocol], daemon=True).start()
web = Server(("", 8000), Handler)
if "TLS" in os.environ:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(os.environ["TLS"])
    web.socket = context.wrap_socket(web.socket, server_side=True, do_handshake_on_connect=False)
web.serve_forever()
