#!/usr/bin/env python3
"""Reads the state of `ctl ui` as pages do.

ui_pages.py snapshot URL       prints the time and the size of the snapshot
ui_pages.py follow URL PREFIX  keeps PREFIX.services and PREFIX.status current
"""
import json
import os
import sys
import time
import urllib.request
from typing import Any, Iterator


def events(url: str) -> Iterator[tuple[str, bytes]]:
    base, token = url.split('?token=')
    request = urllib.request.Request(base + 'api/state', headers={'Authorization': 'Bearer ' + token})
    name = ''
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as stream:
        for line in stream:
            if line.startswith(b'event: '):
                name = line[7:].strip().decode()
            elif line.startswith(b'data: '):
                yield name, line[6:]


def snapshot(url: str) -> None:
    began = time.monotonic()
    data = next(data for name, data in events(url) if name == 'snapshot')
    took = time.monotonic() - began
    state = json.loads(data)
    counts = ', '.join(f'{len(state[kind])} {kind}' for kind in ('services', 'nodes', 'tasks'))
    print(f'{took * 1000:.0f} ms, {len(data) / 1e6:.1f} MB: {counts}')


def write(path: str, text: str) -> None:
    with open(path + '.new', 'w') as file:
        file.write(text)
    os.replace(path + '.new', path)


def follow(url: str, prefix: str) -> None:
    services: dict[str, Any] = {}
    for name, data in events(url):
        event = json.loads(data)
        if name == 'status':
            write(prefix + '.status', json.dumps(event))
            continue
        if name == 'snapshot':
            services.clear()
        services.update((row['id'], row) for row in event.get('put', event).get('services', []))
        for removed in event.get('removed', {}).get('services', []):
            del services[removed]
        write(prefix + '.services', ''.join(f"{s['name']} {s['running']}/{s['wanted']}\n" for s in services.values()))


if sys.argv[1] == 'snapshot':
    snapshot(sys.argv[2])
else:
    follow(sys.argv[2], sys.argv[3])
