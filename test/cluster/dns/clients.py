"""Uses the stand-ins with the Python libraries of Cloudflare and Hetzner. Pages have one item."""
import unittest

import CloudFlare
import hcloud
from hcloud.zones import Zone, ZoneRecord, ZoneRRSet

TOKEN = "s3cr3tT0k3n"


class Clients(unittest.TestCase):
    def test_cloudflare(self):
        owner = CloudFlare.CloudFlare(email="owner@mail.test", key="gl0balK3y")
        zone = owner.zones.get(params={"name": "example.com"})[0]["id"]
        self.assertEqual(owner.zones.get(zone)["name"], "example.com")
        records = CloudFlare.CloudFlare(token=TOKEN, raw=True).zones.dns_records
        new = [dict(name="*.example.com", type="A", content=f"192.0.2.{i}", ttl=60, comment="ours") for i in (1, 2)]
        ids = [records.post(zone, data=r)["result"]["id"] for r in new]
        with self.assertRaises(CloudFlare.exceptions.CloudFlareAPIError) as caught:
            records.post(zone, data=new[0])
        self.assertEqual(int(caught.exception), 81058)
        with self.assertRaises(CloudFlare.exceptions.CloudFlareAPIError) as caught:
            records.post(zone, data=dict(new[0], ttl=5))
        self.assertEqual(list(map(str, caught.exception)), ["Invalid TTL"])
        records.patch(zone, ids[1], data={"proxied": True})
        page = records.get(zone, params={"name": "*.example.com", "page": 2})
        self.assertEqual(page["result_info"]["total_pages"], 2)
        self.assertEqual([(r["proxied"], r["ttl"], r["comment"]) for r in page["result"]], [(True, 1, "ours")])
        for record in ids:
            records.delete(zone, record)
        self.assertEqual(records.get(zone)["result"], [])

    def test_hetzner(self):
        zones, zone = hcloud.Client(TOKEN, poll_interval=0.1).zones, Zone(name="example.org")
        wanted = [("@", "A", "192.0.2.1"), ("*", "A", "192.0.2.2"), ("@", "TXT", '"text"')]
        self.assertEqual(zones.get("example.org").ttl, 3600)
        for name, kind, value in wanted:
            action = zones.add_rrset_records(ZoneRRSet(zone=zone, name=name, type=kind), [ZoneRecord(value, "c")], 60)
            action.wait_until_finished()
            self.assertEqual(zones.actions.get_by_id(action.id).status, "success")
        self.assertEqual([(s.name, s.type, s.records[0].value) for s in zones.get_rrset_all(zone)], wanted)
        self.assertEqual([s.records[0].comment for s in zones.get_rrset_all(zone, name="*")], ["c"])
        for name, kind, value in wanted:
            rrset = ZoneRRSet(zone=zone, name=name, type=kind)
            zones.remove_rrset_records(rrset, [ZoneRecord(value)]).wait_until_finished()
        self.assertEqual(zones.get_rrset_all(zone), [])
        with self.assertRaises(hcloud.APIException) as caught:
            hcloud.Client("wrong").zones.get("example.org")
        self.assertEqual(caught.exception.code, "unauthorized")


unittest.main()
