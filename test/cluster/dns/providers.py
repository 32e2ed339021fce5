#!/usr/bin/python3
"""Stands in for the DNS interfaces of five providers, and for their name server. README.md describes it.
Usage: providers.py ADDRESS FOLDER CERTIFICATE KEY"""
import hashlib
import ipaddress
import json
import os
import re
import socket
import ssl
import struct
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit

ZONES = ("lab.example.com", "example.com", "example.org", "xn--bcher-kva.example", "xn--kse-qla.example")
TOKEN, READ_TOKEN, USER, GLOBAL_KEY = "s3cr3tT0k3n", "r3adT0k3n", "owner@mail.test", "gl0balK3y"
DATE = "2026-01-01T00:00:00Z"
# The seconds that 27 actions took at Hetzner in January 2026, by the recordings of lexicon's tests.
TOOK = (4, 2, 5, 3, 17, 4, 3, 6, 2, 4, 13, 3, 5, 2, 8, 4, 3, 5, 15, 3, 4, 2, 7, 3, 5, 4, 3)
FREE_QUOTA = 200
lock = threading.Lock()
actions, running, recent = [], [], {}


class Refusal(Exception):
    """Has the status, the provider's code, a message, and perhaps the detail that the provider nests."""


def need(condition, *refusal):
    if not condition:
        raise Refusal(*refusal)


# ---- the records, which all providers share

def load(name, default):
    try:
        with open(name) as file:
            return json.load(file)
    except FileNotFoundError:
        return default


def now() -> float:
    return load("clock", None) or time.monotonic()


def zone_of(name):
    return next((z for z in ZONES if f".{name}".endswith(f".{z}")), None)


def label_of(name):
    return name[:-len(zone_of(name)) - 1] or "@"


def name_of(label, zone):
    return zone if label == "@" else f"{label}.{zone}"


def id_of(thing):
    text = thing if isinstance(thing, str) else thing["name"] + thing["content"] + str(thing.get("copy"))
    return hashlib.md5(text.encode()).hexdigest()


class Call:
    def __init__(self, method, url, headers, text):
        self.method, self.headers, self.text = method, headers, text
        self.path, self.query = unquote(url.path).rstrip("/"), dict(parse_qsl(url.query))
        self.body = json.loads(text) if text.startswith("{") else {}
        self.records, self.faults = load("zone.json", []), load("faults.json", {})
        self.loaded = json.dumps(self.records)
        self.token = headers.get("Authorization", "").partition(" ")[2]

    def match(self, method, pattern):
        return self.method == method and re.fullmatch(pattern, self.path)

    def find(self, zone, name=None, kind=None):
        return [r for r in self.records
                if zone_of(r["name"]) == zone and name in (None, r["name"]) and kind in (None, r["type"])]

    def sets(self, *wanted):
        found = {}
        for r in self.find(*wanted):
            found.setdefault((r["name"], r["type"]), []).append(r)
        return found

    def add(self, name, kind, content, ttl, **more):
        need(not re.search(self.faults.get("refuse", "^$"), f"{name} {kind}"), 400, 1004, "invalid", "not allowed")
        self.records.append(dict(more, name=name, type=kind, content=content, ttl=ttl))
        return self.records[-1]

    def drop(self, records):
        self.records = [r for r in self.records if r not in records or r["type"] == self.faults.get("keep")]

    def save(self) -> None:
        if json.dumps(self.records) != self.loaded:
            with open("zone.new", "w") as file:
                json.dump(self.records, file)
            os.rename("zone.new", "zone.json")

    def page(self, items, usual, most):
        """Returns the page's items, its number, its size and the number of the last page."""
        size = min(int(self.query.get("per_page", usual)), self.faults.get("page", most))
        number = int(self.query.get("page", 1))
        return items[(number - 1) * size:number * size], number, size, max(1, -(-len(items) // size))


# ---- Cloudflare

def cloudflare_result(result, **more):
    return 200, dict(more, success=True, errors=[], messages=[], result=result)


def cloudflare_page(c, items, usual, most):
    part, number, size, last = c.page(items, usual, most)
    return cloudflare_result(part, result_info=dict(
        page=number, per_page=size, count=len(part), total_count=len(items), total_pages=last))


def in_unicode(name: str) -> str:
    return re.sub("xn--([^.]+)", lambda m: m[1].encode().decode("punycode"), name)


def cloudflare_record(r):
    return {"proxied": False, "comment": None, "tags": [], "settings": {}, **r, "id": id_of(r),
            "name": in_unicode(r["name"]), "ttl": 1 if r.get("proxied") else r["ttl"]}


def cloudflare(c):
    is_owner = (c.headers["X-Auth-Email"], c.headers["X-Auth-Key"]) == (USER, GLOBAL_KEY)
    need(is_owner or c.token in (TOKEN, READ_TOKEN), 403, 9109, f"Invalid access token {c.token}")
    need(c.method == "GET" or c.token != READ_TOKEN, 403, 10000, "Authentication error")
    zones = {z: dict(id=id_of(z), name=in_unicode(z), status="active") for z in ZONES}
    if c.match("GET", "/client/v4/zones"):
        return cloudflare_page(c, [zones[z] for z in zones if c.query.get("name") in (None, z)], 20, 50)
    m = re.fullmatch(r"/client/v4/zones/(\w+)(/dns_records)?(?:/(\w+))?", c.path)
    zone = next((z for z in zones if m and id_of(z) == m[1]), None)
    need(zone, 404, 7003, "No route for that URI")
    if not m[2]:
        return cloudflare_result(zones[zone])
    quota = c.faults.get("quota", FREE_QUOTA)
    if m[3] == "usage":
        return cloudflare_result(dict(record_quota=quota, record_usage=len(c.find(zone))))
    if c.method == "GET":
        found = c.find(zone, c.query.get("name"), c.query.get("type"))
        return cloudflare_page(c, list(map(cloudflare_record, found)), 100, 5000)
    if c.method == "POST":
        name, kind, content, ttl = c.body["name"], c.body["type"], c.body["content"], c.body.get("ttl", 1)
        name = name if zone_of(name) == zone else name_of(name, zone)
        need(ttl == 1 or 60 <= ttl <= 86400, 400, 1004, "DNS Validation Error", "Invalid TTL")
        need(kind != "TXT" or not c.body.get("proxied"), 400, 1004, "DNS Validation Error", "cannot be proxied")
        need(all(r["content"] != content for r in c.find(zone, name, kind)), 400, 81058, "identical record")
        need(quota is None or len(c.find(zone)) < quota, 400, 81045, "Record quota exceeded.")
        more = {k: c.body[k] for k in ("proxied", "comment", "tags", "settings") if c.body.get(k)}
        return cloudflare_result(cloudflare_record(c.add(name, kind, content, ttl, **more)))
    found = [r for r in c.find(zone) if id_of(r) == m[3]]
    need(found, 404, 81044, "Record does not exist")
    if c.method == "DELETE":
        c.drop(found)
        return cloudflare_result({"id": m[3]})
    found[0].update(c.body)
    return cloudflare_result(cloudflare_record(found[0]))


def cloudflare_error(code, message, detail):
    chain = {"error_chain": [{"code": 9000, "message": detail}]} if detail else {}
    return dict(success=False, messages=[], result=None, errors=[dict(chain, code=code, message=message)])


# ---- Hetzner

def hetzner_change(c, zone, name, kind, verb, body):
    old = c.find(zone, name, kind)
    if verb == "remove_records":
        return c.drop([r for r in old if r["content"] in [item["value"] for item in body["records"]]])
    for item in body["records"]:
        more = {"comment": item["comment"]} if item.get("comment") else {}
        c.add(name, kind, item["value"], old[0]["ttl"] if old else body.get("ttl"), **more)


def hetzner_finish() -> None:
    """An action takes effect only at its end, so a client that does not wait is noticed."""
    for entry in [entry for entry in running if entry[0] <= now()]:
        running.remove(entry)
        (_, action, change), c = entry, Call("", urlsplit(""), {}, "")
        try:
            hetzner_change(c, *change)
            action.update(status="success", progress=100, finished=DATE)
        except Refusal as refusal:
            action.update(status="error", finished=DATE, error={"code": "action_failed", "message": refusal.args[-1]})
        c.save()


def hetzner_work() -> None:
    while True:
        time.sleep(0.2)
        with lock:
            hetzner_finish()


def hetzner(c):
    need(c.token in (TOKEN, READ_TOKEN), 401, "unauthorized", f"unable to authenticate {c.token}")
    need(c.method == "GET" or c.token == TOKEN, 401, "token_readonly", "the token is read-only")
    if m := c.match("GET", r"/v1(?:/zones)?/actions/(\d+)"):
        return 200, {"action": actions[int(m[1]) - 1]}
    m = re.match("/v1/zones/([^/]+)", c.path)
    need(m and m[1] in ZONES[1:], 404, "not_found", "zone not found")
    zone, number = m[1], ZONES.index(m[1])
    if c.match("GET", m[0]):
        return 200, {"zone": dict(id=number, name=zone, mode="primary", ttl=3600, status="ok", created=DATE)}
    if c.match("GET", m[0] + "/rrsets"):
        sets = [dict(id=f"{label_of(name)}/{kind}", name=label_of(name), type=kind, ttl=rs[0]["ttl"], labels={},
                     protection={"change": False}, zone=number,
                     records=[{"value": r["content"], "comment": r.get("comment", "")} for r in rs])
                for (name, kind), rs in c.sets(zone).items() if c.query.get("name") in (None, label_of(name))]
        part, page, size, last = c.page(sets, 25, 100)
        return 200, {"rrsets": part, "meta": {"pagination": dict(
            page=page, per_page=size, previous_page=page - 1 or None, next_page=page + 1 if page < last else None,
            last_page=last, total_entries=len(sets))}}
    m = c.match("POST", m[0] + r"/rrsets/([^/]+)/(\w+)/actions/(add_records|remove_records)")
    need(m, 404, "not_found", "no such path")
    name, ttl, values = name_of(m[1], zone), c.body.get("ttl"), [item["value"] for item in c.body["records"]]
    old, invalid = c.find(zone, name, m[2]), (422, "invalid_input", "invalid input")
    locked = (zone,) if c.faults.get("lock") == "zone" else (zone, name, m[2])
    need(all(change[:len(locked)] != locked for _, _, change in running), 423, "locked", "an action is running")
    need(name != c.faults.get("protect"), 423, "protected", "the RRSet is protected")
    need(not m[1].endswith((zone, ".")), *invalid, "the name must be relative")
    need(m[2] != "TXT" or all(re.fullmatch('".*"', v) for v in values), *invalid, "TXT values need quotes")
    need(ttl is None or ttl >= 60 and all(r["ttl"] == ttl for r in old), *invalid, "wrong TTL")
    need(any(r["content"] in values for r in old) == (m[3] == "remove_records"), *invalid, "duplicate or missing")
    action = dict(id=len(actions) + 1, command=m[3], status="running", progress=0, started=DATE, finished=None,
                  error=None, resources=[{"id": number, "type": "zone"}])
    took = c.faults.get("took", TOOK)
    running.append((now() + took[len(actions) % len(took)], action, (zone, name, m[2], m[3], c.body)))
    actions.append(action)
    return 201, {"action": action}


def hetzner_error(code, message, detail):
    details = {"fields": [{"name": "records", "messages": [detail]}]} if detail else None
    return {"error": dict(code=code, message=message, details=details)}


# ---- DigitalOcean

def digitalocean_record(r):
    return dict(id=int(id_of(r)[:9], 16), type=r["type"], name=label_of(r["name"]), data=r["content"], ttl=r["ttl"],
                priority=None, port=None, weight=None, flags=None, tag=None)


def digitalocean(c):
    need(c.token in (TOKEN, READ_TOKEN), 401, "unauthorized", f"Unable to authenticate {c.token}")
    need(c.method == "GET" or c.token == TOKEN, 403, "forbidden", "not authorized")
    m = re.fullmatch(r"/v2/domains/([^/]+)(/records)?(?:/(\d+))?", c.path)
    need(m and m[1] in ZONES, 404, "not_found", "not found")
    if not m[2]:
        return 200, {"domain": {"name": m[1], "ttl": 1800}}
    if c.method == "GET":
        found = c.find(m[1], c.query.get("name"), c.query.get("type"))
        part, page, size, last = c.page(list(map(digitalocean_record, found)), 20, 200)
        url = f"https://{c.faults.get('elsewhere', c.headers['Host'])}{c.path}?per_page={size}&page="
        links = {"pages": {"next": f"{url}{page + 1}", "last": f"{url}{last}"}} if page < last else {}
        return 200, {"domain_records": part, "links": links, "meta": {"total": len(found)}}
    if c.method == "POST":
        ttl = c.body.get("ttl", 1800)
        need(ttl >= 30 and c.body["name"], 422, "unprocessable_entity", "invalid TTL or name")
        r = c.add(name_of(c.body["name"], m[1]), c.body["type"], c.body["data"], ttl)
        if c.records.count(r) > 1:
            r["copy"] = time.time_ns()
        return 201, {"domain_record": digitalocean_record(r)}
    found = [r for r in c.find(m[1]) if str(digitalocean_record(r)["id"]) == m[3]]
    need(found and c.method == "DELETE", 404, "not_found", "not found")
    c.drop(found)
    return 204, ""


def plain_error(code, message, detail):
    return {"id": str(code), "message": detail or message}


# ---- Route 53 and Gandi, as far as lexicon uses them

def tag(name, *texts):
    return f"<{name}>{''.join(map(str, texts))}</{name}>"


def route53(c):
    """Lists a star as an octal escape, and refuses to create a set that exists."""
    zone, end = "example.com", tag("IsTruncated", "false")
    if "hostedzonesbyname" in c.path:
        hosted = tag("HostedZone", tag("Id", "/hostedzone/Z"), tag("Name", zone, "."))
        return 200, tag("R", tag("HostedZones", hosted), end)
    if c.method == "GET":
        return 200, tag("R", tag("ResourceRecordSets", *(
            tag("ResourceRecordSet", tag("Name", name.replace("*", "\\052"), "."), tag("Type", kind),
                tag("TTL", rs[0]["ttl"]),
                tag("ResourceRecords", *(tag("ResourceRecord", tag("Value", r["content"])) for r in rs)))
            for (name, kind), rs in c.sets(zone).items())), end)
    (action,), (name,), (kind,), (ttl,), values = (
        re.findall(tag(key, "(.*?)"), c.text) for key in ("Action", "Name", "Type", "TTL", "Value"))
    name = name.rstrip(".").replace("\\052", "*")
    old = c.find(zone, name, kind)
    need(action != "CREATE" or not old, 400, "InvalidChangeBatch", "it already exists")
    need(len(set(values)) == len(values), 400, "InvalidChangeBatch", "Duplicate Resource Record")
    c.drop(old)
    for value in values if action != "DELETE" else []:
        c.add(name, kind, value, int(ttl))
    return 200, tag("R", tag("ChangeInfo", tag("Id", "c"), tag("Status", "INSYNC")))


def route53_error(code, message, detail):
    return tag("ErrorResponse", tag("Error", tag("Code", code), tag("Message", detail or message)))


def gandi(c):
    need(TOKEN in (c.token, c.headers["X-Api-Key"]), 403, 403, "access denied")
    m = re.fullmatch(r"/v5/livedns/domains/([^/]+)(?:/records/([^/]+)/(\w+))?", c.path)
    need(m and m[1] in ZONES, 404, 404, "not found")
    if not m[2]:
        return 200, {"fqdn": m[1]}
    name, values = name_of(m[2], m[1]), c.body.get("rrset_values", [])
    old, ttl = c.find(m[1], name, m[3]), c.body.get("rrset_ttl", 10800)
    if c.method == "GET":
        need(old, 404, 404, "not found")
        return 200, dict(rrset_name=m[2], rrset_type=m[3], rrset_ttl=old[0]["ttl"],
                         rrset_values=[r["content"] for r in old])
    need(c.method != "POST" or not old, 409, 409, "it already exists")
    need(ttl >= 300 and len(set(values)) == len(values), 400, 400, "invalid TTL or values")
    c.drop(old)
    for value in values:
        c.add(name, m[3], f'"{value}"' if m[3] == "TXT" else value, ttl)
    return (204, "") if c.method == "DELETE" else (201, {"message": "created"})


# ---- the servers

# Each host has its interface, its form of errors, and a limit of so many requests in so many seconds.
HOSTS = {"api.cloudflare.com": (cloudflare, cloudflare_error, (1200, 300)),
         "api.hetzner.cloud": (hetzner, hetzner_error, (3600, 3600)),
         "api.digitalocean.com": (digitalocean, plain_error, (250, 60)),
         "route53.amazonaws.com": (route53, route53_error, (300, 60)),
         "api.gandi.net": (gandi, plain_error, (1000, 60))}


def answer_call(c, host):
    serve, error, limit = HOSTS[host]
    count, seconds = c.faults.get("limit", limit)
    since = now() - seconds
    times = recent[host] = [t for t in recent.get(host, []) if t > since]
    if len(times) >= count:
        headers = {} if serve is hetzner else {"Retry-After": seconds}
        return 429, error("rate_limit_exceeded", "too many requests", None), headers
    times.append(since + seconds)
    if "status" in c.faults and re.search(c.faults.get("on", ""), f"{c.method} {c.path} {c.query.get('name')}"):
        headers = {"Location": f"https://{c.faults.get('elsewhere', host)}/"}
        return c.faults["status"], c.faults.get("body", "") * c.faults.get("times", 1), headers
    try:
        status, answer = serve(c)
    except Refusal as refusal:
        return refusal.args[0], error(*(*refusal.args, None)[1:4]), {}
    c.save()
    return status, answer, {}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        text, host = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode(), self.headers["Host"]
        time.sleep(load("faults.json", {}).get("latency", 0))
        with lock, open("requests", "a") as log:
            hetzner_finish()
            status, answer, headers = answer_call(Call(self.command, urlsplit(self.path), self.headers, text), host)
            print(status, self.command, host + self.path, text.strip(), file=log)
        data = (answer if isinstance(answer, str) else json.dumps(answer)).encode()
        self.send_response_only(status)
        for key, value in {**headers, "Content-Length": len(data), "Content-Type": "application/json"}.items():
            self.send_header(key, value)
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve


def resolve(name, kind, address):
    """Returns the data of a name's records. A proxied name leads here, where no visitor gets through."""
    records, parts = load("zone.json", []), name.split(".")
    names = [name] + [".".join(["*"] + parts[i:]) for i in range(1, len(parts))]
    found = next(filter(None, ([r for r in records if r["name"] == n] for n in names)), [])
    if kind == "NS":
        return [b"\2ns\4test\0"] * (name in ZONES)
    if kind != "TXT" and (name in (*HOSTS, "ns.test") or any(r.get("proxied") for r in found)):
        found = [{"type": "A", "content": address}]
    values = [r["content"].strip('"') for r in found if r["type"] == kind]
    return [bytes([len(v)]) + v.encode() if kind == "TXT" else ipaddress.ip_address(v).packed for v in values]


def serve_names(sock, address):
    while True:
        query, peer = sock.recvfrom(512)
        at, labels = 12, []
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
            at += query[at] + 1
        kind, = struct.unpack_from("!H", query, at + 1)
        found = resolve(".".join(labels), {1: "A", 2: "NS", 16: "TXT", 28: "AAAA"}.get(kind), address)
        answers = b"".join(struct.pack("!3HIH", 0xc00c, kind, 1, 0, len(data)) + data for data in found)
        sock.sendto(query[:2] + struct.pack("!5H", 0x8580, 1, len(found), 0, 0) + query[12:at + 5] + answers, peer)


def main(address, folder, certificate, key):
    server, context = ThreadingHTTPServer((address, 443), Handler, False), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(socket.create_server((address, 443)), server_side=True,
                                        do_handshake_on_connect=False)
    names = socket.socket(type=socket.SOCK_DGRAM)
    names.bind((address, 53))
    os.chdir(folder)
    threading.Thread(target=serve_names, args=(names, address), daemon=True).start()
    threading.Thread(target=hetzner_work, daemon=True).start()
    print("ready", flush=True)
    server.serve_forever()


main(*sys.argv[1:])
