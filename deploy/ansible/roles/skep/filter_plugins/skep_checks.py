"""Ansible filters that decide whether hosts are fit to join a cluster. They do no I/O.

`hosts` maps each inventory name to its `skep_profile` from tasks/check.yml. Only new hosts and the paths to and from
them are judged, so that no check stands in the way of repairing a cluster.
"""
import ipaddress
import re
import shlex
from typing import Any

Host = dict[str, Any]
Hosts = dict[str, Host]
Plan = dict[str, Any]
Records = dict[str, dict[str, str]]

# Certificates tolerate 300 seconds. The measurement includes the time that Ansible takes to reach a host.
CLOCK_SECONDS_MAX = 120
RPC_PORT = 2377
DATA_PORT = 4789
TRANSFER_PORT = 4782
ENCRYPTION_PORT = 51820
# The range is enough for 60 encrypted networks.
ENCRYPTION_PORTS = 180
# The last ports stand for the range, because the first may belong to a mirror that a probe would disturb.
MIRROR_PORTS = ["7899/tcp", "7899/udp"]
MIRROR_RULES = ["7800-7899/tcp", "7800-7899/udp"]
PRIVATE_NETWORKS = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "127.0.0.0/8",
                    "fc00::/7", "fe80::/10"]


def ip_of(address: str) -> str:
    """Returns the IP address in a value of --advertise-addr, or ""."""
    for text in address, address.rpartition(":")[0]:
        try:
            return str(ipaddress.ip_address(text.strip("[]")))
        except ValueError:
            continue
    return ""


def is_public(ip: str) -> bool:
    return ip != "" and not any(ipaddress.ip_address(ip) in ipaddress.ip_network(net) for net in PRIVATE_NETWORKS)


def records(listing: str) -> Records:
    """Returns the address and the hostname that the cluster has for each node ID."""
    rows = [line.split(",", 2) for line in listing.splitlines()]
    return {row[0]: {"ip": ip_of(row[1]), "hostname": row[2]} for row in rows if len(row) == 3}


def private_addresses(offers: Hosts, nodes: Records) -> dict[str, str]:
    """Returns the new hosts that take the address of their SSH alias instead of a public one.

    An address that the host does not own belongs to NAT or a tunnel. A node with a public address may be unable to
    reach a private one, so it keeps all hosts on theirs.
    """
    public = {name: offer for name, offer in offers.items() if offer and is_public(offer["ip"])}
    private = {name: offer["alias"] for name, offer in public.items()
               if offer["alias"] in offer["own"] and not is_public(offer["alias"])}
    return private if len(private) == len(public) and not any(is_public(node["ip"]) for node in nodes.values()) else {}


def number_in(pattern: str, text: str, default: int) -> int:
    match = re.search(pattern, text)
    return int(match[1]) if match else default


def tunnel_ports(first: int) -> list[str]:
    """Returns the ports that stand for the range: the first network's, and the last one."""
    return [f"{port}/udp" for port in (first, first + 1, first + ENCRYPTION_PORTS - 1)]


def ports_of(host: Host, rpc_port: int, data_port: int, tunnels: list[str]) -> dict[str, list[str]]:
    """Returns the ports at which all hosts, and those at which the hosts with tasks, must reach this host."""
    control = [f"{rpc_port}/tcp", f"{rpc_port + 1}/tcp"]
    data = [f"{host['transfer_port'] or TRANSFER_PORT}/tcp", f"{data_port}/udp"] + tunnels
    return {"control": control if host["manager"] else [], "data": data if host["agent"] else [],
            "mirrors": MIRROR_PORTS if host["agent"] else []}


def plan(hosts: Hosts, cluster: Host, encrypt: Any, first_port: int = ENCRYPTION_PORT) -> Plan:
    """Returns whether the networks are encrypted, and each host's ports. `cluster` is a manager's survey, or empty."""
    creator = "" if cluster else next((name for name, host in hosts.items() if host["manager"]), "")
    options = hosts[creator]["init_options"] if creator else ""
    public = [name for name, host in hosts.items() if host["new"] and is_public(host["ip"])]
    # A provider's private network may be shared, so the choice of an alias's address must not end the encryption.
    also_public = any(host["new"] and host.get("also_public") for host in hosts.values())
    wanted = bool(public) or also_public if encrypt == "auto" else bool(encrypt)
    given = re.search(r"--encrypt-networks(=false)?", options)
    encrypted = cluster.get("encrypted", not given[1] if given else wanted)
    data_port = cluster.get("data_port") or number_in(r"--data-path-port[ =]+(\d+)", options, DATA_PORT)
    if cluster:
        first_port = cluster.get("encryption_port") or ENCRYPTION_PORT
    first_port = number_in(r"--encryption-port[ =]+(\d+)", options, first_port)
    tunnels = tunnel_ports(first_port) if encrypted else []
    ports = {}
    for name, host in hosts.items():
        rpc_port = number_in(r":(\d+)$", host["listen"], RPC_PORT)
        if name == creator:
            rpc_port = number_in(r"--listen-addr[ =]+\S*:(\d+)(?!\S)", options, rpc_port)
        ports[name] = ports_of(host, rpc_port, data_port, tunnels)
    # Without a leader, the survey may lack the cluster's settings.
    unmet = encrypt is True and not encrypted and bool(cluster.get("leader"))
    return {"encrypted": encrypted, "unmet": unmet, "exposed": public if wanted and not encrypted else [],
            "ports": ports, "tunnels": tunnels,
            "tunnel_rule": f"{first_port}-{first_port + ENCRYPTION_PORTS - 1}/udp"}


def overview(hosts: Hosts, planned: Plan) -> list[str]:
    rows = [["HOST", "HOSTNAME", "ADDRESS", "ROLE"]]
    for name, host in hosts.items():
        change = " (new)" if host["new"] else " (promoted)" if host["promoted"] else ""
        role = "manager" if host["manager"] else "worker"
        rows.append([name, host["hostname"], host["ip"], role + change if change or host["id"] else "not known yet"])
    widths = [max(map(len, column)) for column in zip(*rows)]
    lines = ["   ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in rows]
    how = "will be encrypted" if planned["encrypted"] else "will not be encrypted, unless their network asks for it"
    return lines + [f"The containers' traffic between the hosts {how}."]


def warnings(hosts: Hosts, nodes: Records) -> list[str]:
    """Returns what a new host may join with, although it will cause trouble."""
    found = []
    bearers: dict[str, list[str]] = {}
    listed = {host["id"] for host in hosts.values()}
    for name, host in hosts.items():
        bearers.setdefault(host["hostname"], []).append(name)
    for node_id, node in nodes.items():
        if node_id not in listed:
            bearers.setdefault(node["hostname"], []).append(f"the node {node_id}")
    for hostname, names in bearers.items():
        if len(names) > 1 and any(hosts[name]["new"] for name in names if name in hosts):
            found.append(f'Warning: {" and ".join(sorted(names))} have the same hostname, "{hostname}", so '
                         "commands and constraints cannot tell them apart by name. To rename a host, run there: "
                         "hostnamectl set-hostname NAME && systemctl try-restart 'skep-agentd*'")
    for name, host in hosts.items():
        for port, program in host["web"].items() if host["new"] and host["agent"] else []:
            found.append(f"Warning: {program} uses {port} on {name}. HTTPS routes need that port on every host, so "
                         "stop the program or give it another port before you use them.")
    return found


def address_problem(name: str, hosts: Hosts) -> str:
    ip = hosts[name]["ip"]
    if not ip:
        return f"{name} has no IP address in {hosts[name]['address']!r}."
    parsed = ipaddress.ip_address(ip)
    if len(hosts) > 1 and (parsed.is_loopback or parsed.is_unspecified):
        return f"Other hosts cannot reach {name} at {ip}."
    for other, host in hosts.items():
        if other != name and host["ip"] == ip:
            return f"{' and '.join(sorted([name, other]))} have the same address, {ip}."
    return ""


def host_problems(name: str, hosts: Hosts, ports: list[str], tunnels: list[str]) -> dict[str, str]:
    host, found = hosts[name], {}
    # The cluster's time counts if there is one. Otherwise the machine that runs Ansible says which host is right.
    reference = min(hosts, key=lambda other: (hosts[other]["new"], abs(hosts[other]["clock_offset"])))
    difference = abs(host["clock_offset"] - hosts[reference]["clock_offset"])
    if difference > CLOCK_SECONDS_MAX:
        found["clock"] = (f"The clock of {name} differs from that of {reference} by {difference} seconds. "
                          "Synchronize them, for example with: apt install systemd-timesyncd")
    if host["agent"] and host.get("snap"):
        found["snap"] = (f"{name} has Docker's snap, whose confinement Skep does not support. Save what you need of "
                         "its containers and volumes, and run there: snap remove docker. "
                         "The next run installs the system's engine.")
    busy = [port for port in ports if port in host["busy"]]
    if host["swarm"] and (busy or f"{DATA_PORT}/udp" in ports):
        found["swarm"] = (f"{name} belongs to a Docker swarm, which uses the same ports. Run docker swarm leave there, "
                          'or give Skep other ports as in "Move over from Docker Swarm" in the manual.')
    elif busy and not host["installed"]:
        found["ports"] = f"Another program on {name} uses {', '.join(busy)}. Find it with ss -tulpn, and stop it."
        if set(busy) <= set(tunnels):
            found["ports"] += (" Or give the encrypted networks other ports: for a new cluster with --encryption-port "
                               "or skep_encryption_port, else with ctl cluster update --encryption-port PORT "
                               "--move-networks.")
    if problem := address_problem(name, hosts):
        found["addresses"] = f"{problem} List each host once, by the IP address for the cluster, or set skep_address."
    elif ":" in host["ip"] and set(tunnels) & set(ports):
        found["addresses"] = (f"{name} has the IPv6 address {host['ip']}, but encrypted networks need IPv4. List it by "
                              "an IPv4 address, or set skep_address. To create a cluster without encryption, "
                              "use --encrypt-networks=false, or set skep_encrypt_networks to false.")
    return found


def problems(hosts: Hosts, planned: Plan, skipped: list[str]) -> list[str]:
    found = []
    if planned["unmet"]:
        found.append("The hosts already form a cluster that does not encrypt its networks. Run ctl cluster update "
                     "--encrypt-networks on a manager, or leave out --encrypt-networks and skep_encrypt_networks.")
    for name, host in hosts.items():
        ports = planned["ports"][name]
        # These become part of a file name on the machine that runs Ansible.
        if not re.fullmatch("[a-z][a-z0-9.-]* [a-z0-9]+", f"{host['system']} {host['arch']}"):
            found.append(f"{name} runs {host['system']!r}, which takes no Debian packages. Use Debian 12 or 13.")
        elif host["new"]:
            by_check = host_problems(name, hosts, ports["control"] + ports["data"], planned["tunnels"])
            found += [text for check, text in by_check.items() if check not in skipped and text not in found]
    return found


def paths(hosts: Hosts, planned: Plan, source: str) -> list[dict[str, str]]:
    """Returns what `source` must probe."""
    found = []
    for name, host in hosts.items():
        if name != source and host["ip"] and (host["new"] or host["promoted"] or hosts[source]["new"]):
            ports = planned["ports"][name]
            for port in ports["control"] + (ports["data"] + ports["mirrors"] if hosts[source]["agent"] else []):
                rule = planned["tunnel_rule"] if port in planned["tunnels"] else port
                found.append({"source": source, "target": name, "address": host["ip"], "port": port, "rule": rule})
    return found


def missing_rules(hosts: Hosts, sent: list[dict[str, str]], marks: dict[str, list[str]]) -> list[str]:
    sources: dict[tuple[str, str], set[str]] = {}
    for path in sent:
        if path["mark"] not in marks[path["target"]] and path["port"] not in MIRROR_PORTS:
            sources.setdefault((path["target"], path["rule"]), set()).add(hosts[path["source"]]["ip"])
    return [f"Allow {rule} to {hosts[name]['ip']} ({name}) from {', '.join(sorted(addresses))}."
            for (name, rule), addresses in sorted(sources.items())]


def mirror_warnings(sent: list[dict[str, str]], marks: dict[str, list[str]]) -> list[str]:
    closed = {path["target"] for path in sent
              if path["mark"] not in marks[path["target"]] and path["port"] in MIRROR_PORTS}
    return [f"Note: before you use mirrors, let the other hosts reach {' and '.join(MIRROR_RULES)} on "
            f"{', '.join(sorted(closed))}."] if closed else []


def ufw_commands(host: Host, peers: list[str], rules: list[str]) -> list[str]:
    found = []
    for protocol in "tcp", "udp":
        ports = ",".join(rule.partition("/")[0].replace("-", ":") for rule in rules if rule.endswith(protocol))
        found += [f"ufw allow proto {protocol} from {peer} to any port {ports}" for peer in peers if ports]
    if host["agent"]:  # The link of an encrypted mirror passes the firewall again inside its tunnel.
        found += ["ufw allow in on skm+ proto tcp to any port 7800:7899", "ufw allow 80,443/tcp"]
    return found


def firewalld_commands(host: Host, peers: list[str], rules: list[str]) -> list[str]:
    """Changes every zone in use, because the other hosts and the visitors may arrive in different ones."""
    changes = ["--new-service=skep"] if peers and not host["firewall"]["has_service"] else []
    changes += ["--service=skep --add-port=" + " --add-port=".join(rules)] if peers else []
    for zone in map(shlex.quote, host["firewall"]["zones"]):
        changes += [f"--zone={zone} --add-rich-rule='rule family=ipv{ipaddress.ip_address(peer).version} "
                    f"source address={peer} service name=skep accept'" for peer in peers]
        changes += [f"--zone={zone} --add-service=http --add-service=https"] if host["agent"] else []
    if host["agent"]:  # firewalld would refuse what leaves the tunnels, and the tasks' own connections.
        changes.append("--zone=trusted --add-interface=sk+")
    return [f"firewall-cmd --permanent {change}" for change in changes] + ["firewall-cmd --reload"]


def firewall_advice(hosts: Hosts, planned: Plan, sent: list[dict[str, str]], marks: dict[str, list[str]]) -> list[str]:
    """Returns the commands for each host with closed ports. A new host also gets those that no probe can check."""
    found, unknown = [], []
    for name, host in hosts.items():
        peers = sorted({hosts[path["source"]]["ip"] for path in sent
                        if path["target"] == name and path["mark"] not in marks[name]} - {""})
        ports = planned["ports"][name]
        rules = [port for port in ports["control"] + ports["data"] if port not in planned["tunnels"]]
        rules += [planned["tunnel_rule"], *MIRROR_RULES] if host["agent"] else []
        kind = host["firewall"].get("name")
        if not kind:
            unknown += [name] if peers else []
        elif peers or host["new"] and host["agent"] and not host["firewall"].get("opened"):
            commands = (ufw_commands if kind == "ufw" else firewalld_commands)(host, peers, rules)
            purpose = "To admit the cluster's traffic" if peers else "Unless you have opened it for HTTPS and mirrors"
            if kind == "firewalld":
                found.append("Note: the reload below drops rules that are not permanent, so check that the one for SSH "
                             "is. Tasks in the zone trusted reach every port of their host.")
            found += [f"{kind} is active on {name}. {purpose}, run there as root:", *(f"  {c}" for c in commands)]
    if unknown:
        found.append(f"Ports of {', '.join(unknown)} are closed, but neither ufw nor firewalld is active there. Look "
                     "at the provider's firewall, and at what nft list ruleset and iptables -S print. For HTTPS, also "
                     'open 80/tcp and 443/tcp to everyone. "Firewalls" in the manual has a table for nftables.')
    return found


def fitting(files: list[str], host: Host) -> list[str]:
    """Returns the packages for the host's own system, or else those of `make dist`, which fit every system."""
    def built_for(system: str) -> list[str]:
        pattern = "(^|/)skep_[^/]*" + re.escape(f"+{system}_{host['arch']}.deb") + "$"
        return [file for file in files if re.search(pattern, file)]
    return built_for(host["system"]) or built_for("linux")


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"skep_ip": ip_of, "skep_plan": plan, "skep_problems": problems, "skep_paths": paths,
                "skep_fitting": fitting, "skep_firewall_advice": firewall_advice,
                "skep_missing_rules": missing_rules, "skep_mirror_warnings": mirror_warnings, "skep_records": records,
                "skep_private_addresses": private_addresses, "skep_overview": overview, "skep_warnings": warnings}
