#!/usr/bin/python3 -I
"""Moves a floating address at Hetzner Cloud or DigitalOcean. Without an address, it only tries the token.

Usage: skep-floating hetzner|digitalocean TOKEN-FILE [ADDRESS HOSTNAME HOST-ADDRESS]"""
import http.client
import json
import os
import re
import sys
import time
from ipaddress import ip_address, ip_network
from typing import Any, Iterator
from urllib.parse import urlsplit

SECONDS_MAX = 170  # managerd ends a hook after 180 s, and would not learn the cause
ANSWER_BYTES_MAX = 8 << 20
PAGES_MAX = 100


class Failure(Exception):
    def __init__(self, text: str, status: int = 400) -> None:
        super().__init__(text)
        self.status = status
        self.passes = status == 429 or status >= 500


def covers(network: str, address: str) -> bool:
    return bool(address) and ip_address(address) in ip_network(network, strict=False)


class Api:
    def __init__(self, url: str, token_file: str, seconds: int) -> None:
        with open(token_file, encoding="ascii", errors="replace") as file:
            if os.stat(token_file).st_mode & 0o077:
                raise Failure(f"other users have access to the token; run: chmod 600 {token_file}")
            found = re.fullmatch(r"\s*([\w-]+)(?:\s+(https?://\S+))?\s*", file.read(4096))
        if not found:
            raise Failure(f"{token_file} must hold the API token alone")
        self.token, self.url = found[1], urlsplit(found[2] or url)
        self.token_file = token_file
        self.deadline = time.monotonic() + seconds

    def pause(self, why: Failure, seconds: float = 2) -> None:
        if time.monotonic() + seconds > self.deadline:
            raise why
        time.sleep(seconds)

    def send(self, path: str, body: Any) -> tuple[int, str, Any]:
        """Returns the status, Retry-After and the JSON. Unlike urllib, it never takes the token through a redirect."""
        connect = http.client.HTTPSConnection if self.url.scheme == "https" else http.client.HTTPConnection
        connection = connect(self.url.netloc, timeout=10)
        try:
            connection.request("POST" if body else "GET", self.url.path + path, body and json.dumps(body), {
                "Authorization": f"Bearer {self.token}", "Content-Type": "application/json", "User-Agent": "skep"})
            answer = connection.getresponse()
            return answer.status, answer.getheader("Retry-After", ""), json.loads(answer.read(ANSWER_BYTES_MAX))
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Failure(f"no valid answer from {self.url.netloc}: {error}", 503) from error
        finally:
            connection.close()

    def call(self, path: str, body: Any = None) -> Any:
        """Waits out a rate limit. The leader repeats the whole hook after any other failure, and shows it meanwhile."""
        seconds = 1
        while True:
            status, retry_after, answer = self.send(path, body)
            if status < 300:
                return answer
            advice = {401: f"; check {self.token_file}", 404: f" for {path}"}.get(status, "")
            failure = Failure(f"{answer.get('error', answer)['message']} (HTTP {status}){advice}", status)
            if status != 429:
                raise failure
            seconds *= 2
            self.pause(failure, max(seconds, min(int(retry_after), 60) if retry_after.isdecimal() else 0))

    def each(self, kind: str) -> Iterator[Any]:
        for page in range(1, PAGES_MAX + 1):
            answer = self.call(f"/{kind}?per_page=50&page={page}")
            yield from answer[kind]
            if not (answer.get("meta", {}).get("pagination", {}).get("next_page")
                    or answer.get("links", {}).get("pages", {}).get("next")):
                return
        raise Failure(f"the list of {kind} has more than {PAGES_MAX} pages")

    def act(self, path: str, body: Any) -> None:
        action = self.call(path, body)["action"]
        while action["status"] not in ("success", "completed"):
            if action["status"] in ("error", "errored"):
                cause = (action.get("error") or {}).get("message", "it gives no cause")
                raise Failure(f"the provider's action {action['id']} has failed: {cause}")
            self.pause(Failure(f"the provider's action {action['id']} has not ended yet"))
            action = self.call(f"/actions/{action['id']}")["action"]


class Hetzner:
    URL, SERVERS = "https://api.hetzner.cloud/v1", "servers"

    def __init__(self, api: Api, address: str) -> None:
        found = next((ip for ip in api.each("floating_ips") if covers(ip["ip"], address)), None)
        if not found:
            raise Failure(f"the token's project has no floating IP {address}")
        if found["blocked"]:
            raise Failure(f"Hetzner has blocked {address}; ask its support")
        self.api, self.path = api, f"/floating_ips/{found['id']}"

    def networks(self, server: Any) -> list[str]:
        return [n["ip"] for n in (*map(server["public_net"].get, ("ipv4", "ipv6")), *server["private_net"]) if n]

    def state(self) -> tuple[bool, Any]:
        """Tells whether an action is under way, and which server has the address."""
        return (bool(self.api.call(f"{self.path}/actions?status=running")["actions"]),
                self.api.call(self.path)["floating_ip"]["server"])

    def assign(self, server: int, holder: Any) -> None:
        self.api.act(f"{self.path}/actions/assign", {"server": server})


class DigitalOcean:
    URL, SERVERS = "https://api.digitalocean.com/v2", "droplets"

    def __init__(self, api: Api, address: str) -> None:
        self.api, self.is_v6 = api, ":" in address
        kind = "reserved_ipv6" if self.is_v6 else "reserved_ips"
        self.path = f"/{kind}/{ip_address(address)}"

    def networks(self, server: Any) -> list[str]:
        return [n["ip_address"] for family in ("v4", "v6") for n in server["networks"].get(family) or ()]

    def state(self) -> tuple[bool, Any]:
        ip = self.api.call(self.path)["reserved_ipv6" if self.is_v6 else "reserved_ip"]
        return ip.get("locked", False), (ip.get("droplet") or {}).get("id")

    def assign(self, server: int, holder: Any) -> None:
        # The API's description does not promise that an assigned IPv6 address can move in one step.
        if self.is_v6 and holder:
            self.api.act(f"{self.path}/actions", {"type": "unassign"})
        self.api.act(f"{self.path}/actions", {"type": "assign", "droplet_id": server})


def find_server(cloud: Hetzner | DigitalOcean, hostname: str, address: str) -> int:
    """Refuses to guess, because neither a name nor a private address need be unique in an account."""
    named, addressed = set(), set()
    for server in cloud.api.each(cloud.SERVERS):
        if server["name"].lower().split(".")[0] == hostname.lower().split(".")[0]:
            named.add(server["id"])
        if any(covers(network, address) for network in cloud.networks(server)):
            addressed.add(server["id"])
    found = addressed if addressed and ip_address(address).is_global else named & addressed or named | addressed
    if len(found) != 1:
        raise Failure(f"{len(found) or 'no'} {cloud.SERVERS} have the address {address} or the name {hostname}; "
                      "give only the node's own that name at the provider")
    return int(found.pop())


def move(cloud: Hetzner | DigitalOcean, server: int) -> None:
    """An action of an earlier call may still take the address away, so only a state without one counts."""
    while True:
        why = Failure("the provider has not finished moving the address")
        busy, holder = cloud.state()
        try:
            if not busy and holder != server:
                cloud.assign(server, holder)
                busy, holder = cloud.state()
        except Failure as failure:
            # DigitalOcean has no code of its own for a busy droplet.
            if failure.status not in (409, 423) and "pending event" not in str(failure):
                raise
            why = failure
        if not busy and holder == server:
            return
        cloud.api.pause(why, 3)


def main(args: list[str]) -> int:
    if len(args) not in (2, 5) or args[0] not in ("hetzner", "digitalocean"):
        sys.exit(__doc__)
    provider: type[Hetzner | DigitalOcean] = Hetzner if args[0] == "hetzner" else DigitalOcean
    try:
        if len(args) == 2:
            Api(provider.URL, args[1], 10).call(f"/{provider.SERVERS}?per_page=1")
        else:
            cloud = provider(Api(provider.URL, args[1], SECONDS_MAX), args[2])
            move(cloud, find_server(cloud, args[3], args[4]))
    except Failure as failure:
        print(*str(failure).split(), file=sys.stderr)  # managerd shows only the last line
        return os.EX_TEMPFAIL if failure.passes else 1
    except OSError as error:
        sys.exit(f"{args[1]}: {error.strerror}; as root, put the API token there on every manager")
    except (LookupError, TypeError, AttributeError, ValueError) as error:
        sys.exit(f"an address or the provider's answer has an unexpected form: {error!r}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
