#!/bin/bash
# A cluster on the disks of 0.4.0 goes on from where it stood: it orders, restores, deploys, rolls back and fails over.
# lab: own
# seconds: 240
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v4.sh"

open_disks
certificates_go_on
backups_go_on blog
deployer_goes_on
releases_go_on
identities_hold
worker_is_lost
finish
