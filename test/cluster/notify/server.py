"""Receives webhooks on port 8080 and mail on port 2525, and writes each message as a line into the given folder."""
import email
import http.server
import pathlib
import socketserver
import sys
import threading

FOLDER = pathlib.Path(sys.argv[1])


def record(name, text):
    with open(FOLDER / name, "a", encoding="utf-8") as file:
        file.write(text.replace("\n", " ") + "\n")


class Webhook(http.server.BaseHTTPRequestHandler):
    """Serves /NAME/TOKEN, and fails while the file NAME.down exists."""

    def do_POST(self):
        name = self.path.split("/")[1]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if (FOLDER / f"{name}.down").exists():
            self.send_error(503, self.path)
            return
        record(name, body or self.command)
        self.send_response(204)
        self.end_headers()

    do_GET = do_POST


class Mail(socketserver.StreamRequestHandler):
    """Offers a login, but no TLS."""

    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        for line in self.rfile:
            record("commands", line.decode().strip())
            if line.startswith(b"EHLO"):
                self.wfile.write(b"250-hello\r\n250-AUTH PLAIN\r\n")
            elif line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                self.read_mail()
            self.wfile.write(b"250 ok\r\n")

    def read_mail(self):
        data = b""
        for line in self.rfile:
            if line == b".\r\n":
                mail = email.message_from_bytes(data)
                record("mail", f"{mail['To']} {mail.get_payload(decode=True).decode()}")
                return
            data += line


threading.Thread(target=socketserver.ThreadingTCPServer(("", 2525), Mail).serve_forever).start()
socketserver.ThreadingTCPServer(("", 8080), Webhook).serve_forever()
