"""The outside world of a project: its visitors, and a provider that the application calls for each request."""
import base64
import contextlib
import ctypes
import http.client
import http.server
import itertools
import os
import socket
import ssl
import threading
import time

from judge import PATIENCE_S, Request

SITE = 'www.example.com'
FLOATING = '10.77.0.50'
PROVIDER = ('10.77.0.200', 9000)
TEAM = '10.77.0.199'  # a second address of the lab's client
PAUSES_S = {'busy': 1 / 4, 'quiet': 8}
CLONE_NEWNET = 0x40000000


def in_background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def result_of(answer):
    return 'paused' if answer.status == 503 and answer.getheader('Retry-After') == '60' else str(answer.status)


class Visitors:
    """Reads and writes in turn through the floating address. No request is repeated, and each has its own connection.

    `due` has the acknowledged entries that the project must have.
    """

    def __init__(self, lab, app):
        self.lab, self.app = lab, app
        self.tls = ssl.create_default_context(cafile=lab.folder / 'acme-root.pem')
        self.requests, self.open, self.due, self.due_since = [], [], set(), 0
        self.answered_at = {}
        self.patience_s = PATIENCE_S
        self.lock, self.expect_page = threading.Lock(), False
        self.numbers, self.streams = itertools.count(), contextlib.ExitStack()
        self.traffic, self.provider_works, self.ended = 'busy', True, threading.Event()
        self.provider = self.as_client(self.open_provider)
        in_background(self.provider.serve_forever)

    def as_client(self, function, *arguments):
        """Makes a socket in the network of the lab's client. Only the calling thread enters that, and it returns."""
        setns = ctypes.CDLL(None, use_errno=True).setns
        with open('/proc/thread-self/ns/net') as own, open(self.lab.client_network()) as client:
            if setns(client.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "cannot enter the client's network")
            try:
                return function(*arguments)
            finally:
                setns(own.fileno(), CLONE_NEWNET)

    def open_provider(self):
        visitors = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                with contextlib.suppress(OSError):
                    self.wfile.write(b'HTTP/1.0 %d -\r\n\r\n' % (200 if visitors.provider_works else 503))

        return http.server.socketserver.ThreadingTCPServer(PROVIDER, Handler)

    def through_websocket(self, link, entry):
        link.request('GET', self.app['websocket'], headers={
            'Connection': 'Upgrade', 'Upgrade': 'websocket', 'Sec-WebSocket-Version': '13',
            'Sec-WebSocket-Key': base64.b64encode(os.urandom(16)).decode()})
        if (answer := link.getresponse()).status != 101:
            return result_of(answer)
        link.sock.sendall(bytes([0x81, 0x80 | len(entry), 0, 0, 0, 0]) + entry.encode())  # masked with zeros
        return link.sock.recv(5)[2:].decode(errors='replace') or 'closed'

    def connect(self, link, source=''):
        link.sock = self.as_client(socket.socket)
        link.sock.settimeout(self.patience_s * self.lab.patience)
        link.sock.bind((source, 0))
        link.sock.connect((FLOATING, 443))
        link.sock = self.tls.wrap_socket(link.sock, server_hostname=link.host)

    def open_stream(self):
        """Keeps an event stream open until `streams` is closed. Its end is no failure, because browsers reconnect."""
        link = self.streams.enter_context(contextlib.closing(http.client.HTTPConnection(SITE)))
        with contextlib.suppress(OSError, http.client.HTTPException):
            self.connect(link)
            link.request('GET', self.app['stream'])
            self.streams.enter_context(link.getresponse())

    def ask(self, path, body=None, site=SITE, by_websocket=False, source=''):
        """Returns the record of one request, and the text of its answer."""
        request, text = Request(time.time(), 0, ''), ''
        link = http.client.HTTPConnection(site)
        self.open.append(request.began)
        try:
            self.connect(link, source)
            if by_websocket:
                request.result = self.through_websocket(link, body)
            else:
                form = {'Content-Type': 'application/x-www-form-urlencoded'}
                link.request('POST' if body else 'GET', path, body, form if body else {})
                answer = link.getresponse()
                text, request.result = answer.read().decode(errors='replace'), result_of(answer)
                request.version, request.setting = (answer.getheader(name, '') for name in ('X-Version', 'X-Setting'))
        except (OSError, http.client.HTTPException) as error:
            request.result = type(error).__name__
        link.close()
        request.ended = time.time()
        if site == SITE and not source and not (self.expect_page and request.result == 'paused'):
            self.requests.append(request)
        self.open.remove(request.began)
        return request, text

    def has_open_request(self, before):
        return min(self.open, default=before) < before

    def visit(self):
        number = next(self.numbers)
        if number % 2:
            return self.ask('/')[0]
        entry = f'entry{number}'
        request, _ = self.ask('/entries', entry, by_websocket='websocket' in self.app and number % 4 == 0)
        with self.lock:
            if request.result == '201' and request.began >= self.due_since:
                self.due.add(entry)
                self.answered_at[entry] = request.ended
        return request

    def acknowledged(self, before=float('inf')):
        with self.lock:
            return {entry for entry in self.due if self.answered_at.get(entry, 0) < before}

    def expect_only(self, entries):
        """Records that the team has knowingly replaced the data. What was written meanwhile may be on either side."""
        with self.lock:
            self.due, self.due_since = set(entries), time.time()

    def start(self):
        def keep_visiting():
            while not self.ended.wait(max(PAUSES_S[self.traffic], 1 if self.lab.has_mirror else 0)):
                in_background(self.visit)

        in_background(keep_visiting)

    def stop(self):
        self.ended.set()
        self.provider.shutdown()
        self.provider.server_close()
