"""Gives a tag an index, as `docker buildx build --push` does.

usage: put_index.py REGISTRY REPOSITORY TAG OS/ARCHITECTURE=TAG...
"""
import json
import sys
import urllib.request

MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
INDEX = "application/vnd.docker.distribution.manifest.list.v2+json"
URL = f"http://{sys.argv[1]}/v2/{sys.argv[2]}/manifests/"
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def entry(argument: str) -> dict[str, object]:
    platform, tag = argument.split("=")
    system, architecture = platform.split("/")
    with OPENER.open(urllib.request.Request(URL + tag, headers={"Accept": MANIFEST})) as reply:
        return {"mediaType": MANIFEST, "size": len(reply.read()), "digest": reply.headers["Docker-Content-Digest"],
                "platform": {"os": system, "architecture": architecture}}


index = {"schemaVersion": 2, "mediaType": INDEX, "manifests": [entry(argument) for argument in sys.argv[4:]]}
body = json.dumps(index).encode()
OPENER.open(urllib.request.Request(URL + sys.argv[3], body, {"Content-Type": INDEX}, method="PUT"))
