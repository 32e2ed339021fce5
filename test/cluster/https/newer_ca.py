"""Stands before Debian's pebble, and adds what newer CAs have: a challenge without a token, and renewal information.

    newer_ca.py ADDRESS FOLDER

It listens on port 14001 with api.pem and api.key of the current folder, and asks pebble on port 14000. The
renewal information is the file FOLDER/advice, whose first line is the status and Retry-After. The requested
certificates are added to FOLDER/asked.
"""
import http.client
import http.server
import json
import pathlib
import ssl
import sys

ADDRESS, FOLDER = sys.argv[1], pathlib.Path(sys.argv[2])
TOKENLESS = {"type": "dns-persist-01", "url": "https://ca.test/persist", "status": "pending"}


class Front(http.server.BaseHTTPRequestHandler):
    def log_message(self, *arguments):
        pass

    def answer(self, status, headers, body):
        self.send_response(status)
        for name, value in headers + [("Content-Length", len(body))]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def advise(self):
        with open(FOLDER / "asked", "a", encoding="utf-8") as file:
            print(self.path.split("/")[-1], file=file)
        head, body = (FOLDER / "advice").read_bytes().split(b"\n", 1)
        status, retry_after = head.decode().split(" ", 1)
        self.answer(int(status), [("Retry-After", retry_after)], body)

    def do_GET(self):
        if self.path.startswith("/renewal/"):
            self.advise()
            return
        pebble = http.client.HTTPSConnection(ADDRESS, 14000, context=ssl.create_default_context(cafile="api.pem"))
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        pebble.request(self.command, self.path, request, self.headers)
        reply = pebble.getresponse()
        body = reply.read()
        if body.startswith(b"{"):
            content = json.loads(body)
            if "newOrder" in content:
                content["renewalInfo"] = f"https://{ADDRESS}:14001/renewal"
            content.get("challenges", []).insert(0, TOKENLESS)
            body = json.dumps(content).encode()
        headers = [h for h in reply.getheaders() if h[0] not in ("Content-Length", "Transfer-Encoding")]
        self.answer(reply.status, headers, body)

    do_POST = do_GET


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("api.pem", "api.key")
server = http.server.ThreadingHTTPServer((ADDRESS, 14001), Front)
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
