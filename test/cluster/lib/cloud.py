"""A stand-in for the floating addresses of Hetzner Cloud (/v1) and DigitalOcean (/v2), after their API descriptions.

It runs in the lab's switch, and moves the traffic there. cloud.sh starts it with a NAME=ADDRESS for each host.
Where the descriptions are silent, it is strict: an address with a running action takes no other, and DigitalOcean's
IPv6 address must be unassigned first."""
import json
import re
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

ADDRESSES = {1: "203.0.113.10", 2: "2001:db8:f::1"}
TIME = "2026-01-01T00:00:00Z"
# The lab's hosts are on the second page, and have other names than their nodes.
SERVERS = dict(enumerate([(f"other{i}", f"10.76.0.{i}") for i in range(1, 56)]
                         + [f"srv-{host}".split("=") for host in sys.argv[1:]], 1))
holders = dict.fromkeys(ADDRESSES)
actions = {}
knobs = {"seconds": 1, "fail": 0, "locked": 0, "limited": 0, "unpaid": 0}
lock = threading.Lock()


class Refusal(Exception):
    """Has a status, a code and a message."""


def take(knob):
    left = knobs[knob]
    knobs[knob] = max(left - 1, 0)
    return left > 0


def direct(ip, server, hetzner):
    """Hetzner routes the address to the server. DigitalOcean translates IPv4 to another address of the droplet."""
    address, via = ADDRESSES[ip], server and SERVERS[server][1]
    if ip == 1:
        rules = "add table ip cloud; delete table ip cloud\n"
        if via and not hetzner:
            rules += f"""table ip cloud {{
                chain in {{ type nat hook prerouting priority -100; ip daddr {address} dnat to {via}; }}
                chain out {{ type nat hook postrouting priority 100; ct status dnat masquerade; }}
            }}\n"""
        subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True)
    elif via:
        via = "fd77::" + via.split(".")[3]
    route = [address, "via", via, "dev", "br0", "onlink"] if via else ["unreachable", address]
    subprocess.run(["ip", "route", "replace", *route], check=True)
    holders[ip] = server


def running(ip):
    return [number for number, action in actions.items() if action["ip"] == ip and action["status"] == "running"]


def begin(ip, server, hetzner):
    def end():
        with lock:
            action["status"] = "error" if take("fail") else "success"
            if action["status"] == "success":
                direct(ip, server, hetzner)

    if running(ip) or take("locked"):
        raise (Refusal(423, "locked", "an action is running") if hetzner
               else Refusal(422, "unprocessable_entity", "Droplet already has a pending event."))
    if server is not None and server not in SERVERS:
        raise KeyError(server)
    if server and (holders[ip] == server or (not hetzner and ip == 2 and holders[ip])):
        raise Refusal(422, "floating_ip_assigned" if hetzner else "unprocessable_entity", "it is already assigned")
    action = actions[len(actions) + 1] = {"ip": ip, "status": "running"}
    threading.Timer(knobs["seconds"], end).start()
    return len(actions)


def page_of(items, query, default, most):
    """Returns the items of a page, its number and size, and the number of the last."""
    page, size = int(query.get("page", 1)), min(int(query.get("per_page", default)), most)
    return items[(page - 1) * size:page * size], page, size, max(1, -(-len(items) // size))


def hetzner_api(path, query, body):
    def listed(kind, items):
        items = [item for item in items if all(item[key] == query[key] for key in ("name", "status") if key in query)]
        part, page, size, last = page_of(items, query, 25, 50)
        return {kind: part, "meta": {"pagination": {
            "page": page, "per_page": size, "previous_page": page - 1 or None, "last_page": last,
            "next_page": page + 1 if page < last else None, "total_entries": len(items)}}}

    def server(n):
        return {"id": n, "name": SERVERS[n][0], "status": "running", "created": TIME,
                "public_net": {"ipv4": {"ip": f"192.0.2.{n}"} if n > 1 else None, "ipv6": {"ip": f"2001:db8:{n}::/64"}},
                "private_net": [{"network": 1, "ip": SERVERS[n][1], "alias_ips": []}]}

    def floating_ip(n):
        return {"id": n, "name": f"ip{n}", "ip": ADDRESSES[n].replace("::1", "::/64"), "server": holders[n],
                "type": "ipv4" if n == 1 else "ipv6", "blocked": False, "created": TIME}

    def action(n):
        status = actions[n]["status"]
        return {"id": n, "command": "assign_floating_ip", "status": status, "started": TIME,
                "progress": 0 if status == "running" else 100,
                "error": {"code": "action_failed", "message": "the router says no"} if status == "error" else None}

    n = int((re.findall(r"\d+", path) or [0])[0])
    return {
        "GET servers": lambda: listed("servers", map(server, SERVERS)),
        "GET servers/N": lambda: {"server": server(n)},
        "GET floating_ips": lambda: listed("floating_ips", map(floating_ip, ADDRESSES)),
        "GET floating_ips/N": lambda: {"floating_ip": floating_ip(n)},
        "GET floating_ips/N/actions": lambda: listed("actions", [action(a) for a in actions if actions[a]["ip"] == n]),
        "GET actions": lambda: listed("actions", [action(int(query["id"]))]),
        "GET actions/N": lambda: {"action": action(n)},
        "POST floating_ips/N/actions/assign": lambda: {"action": action(begin(n, body["server"], True))},
    }[re.sub(r"\d+", "N", path)]()


def digitalocean_api(path, query, body):
    def droplet(n):
        return n and {"id": n, "name": SERVERS[n][0], "networks": {"v6": [], "v4": [
            {"ip_address": SERVERS[n][1], "type": "private"}, {"ip_address": f"192.0.2.{n}", "type": "public"}]}}

    def droplets():
        part, page, size, last = page_of(list(map(droplet, SERVERS)), query, 20, 200)
        pages = {"next": f"http://10.77.0.1:8900/v2/droplets?page={page + 1}&per_page={size}"} if page < last else {}
        return {"droplets": part, "links": {"pages": pages}, "meta": {"total": len(SERVERS)}}

    def action(n):
        status = {"running": "in-progress", "success": "completed", "error": "errored"}[actions[n]["status"]]
        return {"action": {"id": n, "status": status, "type": "assign_ip", "started_at": TIME}}

    def act(ip):
        return action(begin(ip, body["droplet_id"] if body["type"] == "assign" else None, False))

    if path.startswith("GET actions/"):
        return action(int(path.split("/")[1]))
    v4, v6 = ADDRESSES.values()
    return {
        "GET droplets": droplets,
        f"GET reserved_ips/{v4}": lambda: {
            "reserved_ip": {"ip": v4, "droplet": droplet(holders[1]), "locked": bool(running(1))}},
        f"GET reserved_ipv6/{v6}": lambda: {"reserved_ipv6": {"ip": v6, "droplet": droplet(holders[2])}},
        f"POST reserved_ips/{v4}/actions": lambda: act(1),
        f"POST reserved_ipv6/{v6}/actions": lambda: act(2),
    }[path]()


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        if url.path == "/lab" and query.keys() <= knobs.keys():
            knobs.update({name: int(value) for name, value in query.items()})
            return {"holders": [server and SERVERS[server][0] for server in holders.values()],
                    "running": len(running(1) + running(2)), "actions": len(actions), **knobs}
        api = {"/v1/": hetzner_api, "/v2/": digitalocean_api}[url.path[:4]]
        if self.headers.get("Authorization") != "Bearer lab":
            raise Refusal(401, "unauthorized", "the token is not known")
        if take("limited"):
            raise Refusal(429, "rate_limit_exceeded" if api is hetzner_api else "too_many_requests", "too many calls")
        if body and knobs["unpaid"]:
            raise Refusal(403, "forbidden", "the account has an unpaid bill")
        return api(f"{self.command} {url.path[4:]}", query, body)

    def do_GET(self):
        hetzner = self.path.startswith("/v1/")
        try:
            with lock:
                status, answer = 201 if self.command == "POST" else 200, self.answer()
        except (Refusal, KeyError) as error:
            status, code, message = error.args if isinstance(error, Refusal) else (404, "not_found", "no such resource")
            answer = {"error": {"code": code, "message": message}} if hetzner else {"id": code, "message": message}
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        if status == 429:
            self.send_header("RateLimit-Reset", str(int(time.time()) + 3600))
            if not hetzner:
                self.send_header("Retry-After", "3")
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode() + b"\n")

    do_POST = do_GET


ThreadingHTTPServer(("10.77.0.1", 8900), Handler).serve_forever()
