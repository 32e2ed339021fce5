"""Ansible filters that compare a cluster with its inventory. They do no I/O.

`hosts` maps each inventory name to what the module skep_daemon found in its survey, and `starts` to the results of
its step `start`.
"""
import json
import re
from typing import Any

Hosts = dict[str, dict[str, Any]]
Starts = dict[str, list[dict[str, Any]]]


def names_by(hosts: Hosts, key: str) -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    for name, host in hosts.items():
        if host.get(key):
            names.setdefault(host[key], []).append(name)
    return names


def provider(hosts: Hosts) -> str:
    """Returns the host that takes commands for the cluster, preferably one that knows a leader, or ""."""
    managers = [name for name, host in hosts.items() if host.get("manager")]
    return min(managers, key=lambda name: not hosts[name]["leader"], default="")


def choose_managers(hosts: Hosts, groups: dict[str, list[str]]) -> list[str]:
    """Returns the hosts that are to be managers. Those of the group "skep" fill the number up to three, or to one."""
    listed = groups.get("managers", [])
    free = [name for name in groups.get("skep", []) if name in hosts and name not in listed + groups.get("workers", [])]
    chosen = listed + [name for name in free if hosts[name].get("manager")]
    # The cluster may have managers that this run does not see.
    present = len(hosts[provider(hosts)]["addresses"]) if provider(hosts) else 0
    coming = [name for name in listed if name in hosts and not hosts[name].get("manager")]
    count = max(len(chosen), present + len(coming))
    new = [name for name in free if not hosts[name].get("id") and name not in chosen]
    candidates = new + [name for name in free if name not in chosen + new]
    # A single manager of a complete cluster is the operator's choice. Two are left by an interruption or a loss.
    if count == 1 and not new:
        return chosen
    wanted = 3 if count + len(candidates) >= 3 else 1
    return chosen + candidates[:max(wanted - count, 0)]


def is_stranger(host: dict[str, Any], name: str, roster: dict[str, Any]) -> bool:
    """Tells whether a host must be left alone, because it is not the node that ctl has looked for.

    ctl cannot tell that by itself if the account needs a password for sudo, or if managerd is stopped.
    """
    if not roster or name in roster["joiners"]:
        return False
    return host["state"] == "inactive" or host["id"] not in ("", roster["ids"].get(name, host["id"]))


def obstacles(hosts: Hosts, started: bool = True) -> list[str]:
    """Returns the reasons why no cluster may be created, joined or changed.

    Until the daemons are `started`, it is too early to say that there is no manager.
    """
    found = []
    for node, names in names_by(hosts, "id").items():
        # The ID becomes part of commands on a manager.
        if not re.fullmatch("[0-9a-z]{25}", node):
            found.append(f"ctl info on {names[0]} gives no node id: {node!r}.")
        elif len(names) > 1:
            found.append(f"{' and '.join(names)} are the same node, {node}, so one is a clone. On the clone, run "
                         "ctl swarm leave --force. The playbook then adds it as a new node.")
    clusters = names_by(hosts, "cluster")
    if len(clusters) > 1:
        parts = "; ".join(f"{', '.join(names)} in {cluster}" for cluster, names in clusters.items())
        found.append(f"The hosts belong to different clusters: {parts}. Correct the inventory, "
                     "or run ctl swarm leave --force on the hosts that are in the wrong one.")
    states = names_by(hosts, "state")
    found += [f"{name} is locked. Run ctl swarm unlock there." for name in states.get("locked", [])]
    if found or provider(hosts) or not started:
        return found
    if "unknown" in states:
        return [f"No cluster is created, because {name} may belong to one: {hosts[name].get('error', 'no answer')}. "
                "Start that host and its managerd, or remove it from the inventory." for name in states["unknown"]]
    members = [name for name, host in hosts.items() if host["state"] != "inactive"]
    if members:
        return [f"The cluster of {', '.join(members)} has no manager in the inventory. If all managers are lost, run "
                "on one of their hosts: systemctl stop skep-agentd skep-managerd && managerd restore BACKUP "
                "--advertise ADDRESS:2377. To give the cluster up, run ctl swarm leave --force on every host."]
    return []


def option_names(options: dict[str, Any], present: dict[str, list[str]]) -> dict[str, dict[str, list[str]]]:
    """Returns the names of the options that each daemon is given, and of those that it keeps."""
    return {"given": {daemon: list(value or []) for daemon, value in options.items() if value != "keep"},
            "kept": {daemon: names for daemon, names in present.items() if options[daemon] == "keep"}}


def missed_options(profiles: Hosts) -> list[str]:
    """Returns one warning if nodes keep options that a new host is not given. `profiles` is from check.yml."""
    missed = [(old, new, daemon) for new, host in profiles.items() if host["new"]
              for old, node in profiles.items() for daemon, names in node["options"]["kept"].items()
              if (host["agent"] or daemon != "agentd") and set(names) - set(host["options"]["given"].get(daemon, []))]
    if not missed:
        return []
    olds, news, daemons = (list(dict.fromkeys(column)) for column in zip(*missed))
    return [f"Warning: the options in /etc/skep on {', '.join(olds)} are not copied to {', '.join(news)}. If they are "
            f"needed there, set {' and '.join(f'skep_{daemon}_options' for daemon in daemons)} in this context as in "
            "the one that created the cluster, and repeat this command."]


def hosts_with_agent(starts: Starts) -> list[str]:
    return [name for name, results in starts.items() if any(result["item"] == "agentd" for result in results)]


def turns(starts: Starts, hosts: Hosts) -> list[dict[str, str]]:
    """Orders the restarts that are due.

    Managers come first and their leader last, so that leadership moves only once. An agent that has no connection
    comes before the others, so that a repeated run does not spread its fault.
    """
    def due(daemon: str) -> dict[str, dict[str, Any]]:
        return {name: result for name, results in starts.items() for result in results
                if result["item"] == daemon and result.get("due")}

    agents = due("agentd")
    order = {"managerd": sorted(due("managerd"), key=lambda name: bool(hosts[name]["id"] == hosts[name]["leader"])),
             "agentd": sorted(agents, key=lambda name: not agents[name]["ailing"])}
    return [{"host": name, "daemon": daemon} for daemon, names in order.items() for name in names]


def compare(lines: list[str], hosts: Hosts, managers: list[str], agents: list[str],
            complete: bool) -> dict[str, list[str]]:
    """Compares the lines of `ctl node ls --format json` with the hosts, which are all if `complete` is set.

    Differences under "pending" may end by themselves, and those under "wrong" need the operator.
    """
    nodes = {node["ID"]: node for node in map(json.loads, lines)}
    pending, wrong, unlisted = [], [], []
    for name, host in hosts.items():
        node = nodes.pop(host["id"], None)
        if node is None:
            wrong.append(f"{name} is not a node of the cluster. Run ctl swarm leave --force there, "
                         "and the playbook again.")
        elif name not in managers and node["ManagerStatus"]:
            wrong.append(f"{name} is a manager, but is listed as a worker. List it under [managers], "
                         f"or run: ctl node demote {node['ID']}")
        elif name in managers and node["ManagerStatus"] not in ("Leader", "Reachable"):
            pending.append(f"{name} is not a reachable manager. See journalctl -u skep-managerd there.")
        elif name in agents and node["Status"] != "Ready":
            pending.append(f"{name} is {node['Status']}, not Ready. See journalctl -u skep-agentd there.")
    for node in nodes.values() if complete else []:
        text = f"The node {node['Hostname']} ({node['Status']}) is not in the inventory."
        demote = f"ctl node demote {node['ID']} && " if node["ManagerStatus"] else ""
        removal = f"{demote}ctl node rm --force {node['ID']}"
        if node["ManagerStatus"] == "Unreachable":
            wrong.append(f"{text} It is an unreachable manager, and still counts towards the majority. "
                         f"Start it, or run: {removal}")
        else:
            unlisted.append(f"{text} It stays in the cluster. To remove it, drain it and run: {removal}")
    return {"pending": pending, "wrong": wrong, "unlisted": unlisted}


def outcome(lines: list[str], hosts: Hosts) -> str:
    """Returns the lines of `ctl node ls --format json` and each host's node ID, as JSON for ctl."""
    return json.dumps({"nodes": list(map(json.loads, lines)), "ids": {name: hosts[name]["id"] for name in hosts}})


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"skep_provider": provider, "skep_obstacles": obstacles, "skep_agents": hosts_with_agent,
                "skep_turns": turns, "skep_compare": compare, "skep_choose_managers": choose_managers,
                "skep_is_stranger": is_stranger, "skep_outcome": outcome,
                "skep_option_names": option_names, "skep_missed_options": missed_options}
