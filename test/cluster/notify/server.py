"""Receives webhooks on port 8080 and mail on 2525 and 2587, and writes each message as a line into the given folder."""
import base64
import email
import http.server
import pathlib
import socketserver
import ssl
import sys
import threading

FOLDER = pathlib.Path(sys.argv[1])


def record(name, text):
    with open(FOLDER / name, "a", encoding="utf-8") as file:
        file.write(text.replace("\n", " ") + "\n")


class Webhook(http.server.BaseHTTPRequestHandler):
    """Serves /NAME/TOKEN, and fails while the file NAME.down exists. It answers /unknown as healthchecks.io does."""

    def do_POST(self):
        name = self.path.split("/")[1]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if (FOLDER / f"{name}.down").exists():
            self.send_error(503, self.path)
            return
        if name == "unknown":
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"OK (not found)")
            return
        record(name, body or self.command)
        self.send_response(204)
        self.end_headers()

    do_GET = do_POST


class Mail(socketserver.StreamRequestHandler):
    """Offers a login, but no TLS."""

    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        self.converse("")

    def converse(self, prefix):
        for line in self.rfile:
            record(f"{prefix}commands", line.decode().strip())
            if line.startswith(b"EHLO"):
                self.wfile.write(b"250-hello\r\n250-AUTH PLAIN\r\n")
            elif line.startswith(b"AUTH"):
                self.wfile.write(b"334 \r\n")
                record(f"{prefix}logins", base64.b64decode(self.rfile.readline()).decode().replace("\0", ":"))
                self.wfile.write(b"235 welcome\r\n")
                continue
            elif line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                self.read_mail(prefix)
            self.wfile.write(b"250 ok\r\n")

    def read_mail(self, prefix):
        data = b""
        for line in self.rfile:
            if line == b".\r\n":
                mail = email.message_from_bytes(data)
                record(f"{prefix}mail", f"{mail['To']} {mail.get_payload(decode=True).decode()}")
                return
            data += line


class SecureMail(Mail):
    """Requires STARTTLS, for which it uses cert.pem and key.pem of the folder."""

    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        self.rfile.readline()
        self.wfile.write(b"250-hello\r\n250 STARTTLS\r\n")
        if self.rfile.readline() != b"STARTTLS\r\n":
            return
        self.wfile.write(b"220 go on\r\n")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(FOLDER / "cert.pem", FOLDER / "key.pem")
        with context.wrap_socket(self.request, server_side=True) as self.request:
            self.setup()
            self.converse("tls-")


threading.Thread(target=socketserver.ThreadingTCPServer(("", 2587), SecureMail).serve_forever).start()
threading.Thread(target=socketserver.ThreadingTCPServer(("", 2525), Mail).serve_forever).start()
socketserver.ThreadingTCPServer(("", 8080), Webhook).serve_forever()
