#!/bin/bash
# Data that `volume undelete` brings back keeps its backups, and is no problem. Nor is the undo of a restore.
# lab: own
# seconds: 50
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

piped_yes() { lab exec m1 sh -c 'echo y | ctl backup rm pics_up'; }

project_file pics <<'END'
x-skep: {protect: true}
services:
  web: {<<: *keeper, network_mode: none, volumes: ["up:/data"]}
volumes: {up: }
END
check "a lab" lab up -m 1 -w 0 || finish
check "a project" project_up pics
give_note pics_web real
check "a repository" ctl backup configure "${access[@]}" --schedule off
check "a backup" ctl backup run pics || finish
real=$(newest_backup)
check "an accident" compose_in pics down -v --yes
says "a restore names the newer data" "volume undelete pics" ctl backup restore --stack pics --dry-run
check "a new volume" project_up pics
give_note pics_web junk
check "a backup of it" ctl backup run pics
advises() { ctl status --format json | grep 'volume undelete pics'; }
is_calm() { ctl status --format json | grep -F '"Problems":[]'; }
eventually 20 "the status names the way back" advises
check "undelete" ctl volume undelete pics
eventually 20 "the problem ends" is_calm
refuses "a removal waits for a backup" 'backup run' ctl backup rm --yes pics_up
says_not "which raises no alarm" 'other data' ctl backup run pics
refuses "a pipe cannot say yes" 'pics is protected' piped_yes
check "--yes can" ctl backup rm --yes pics_up
says "the good backup stays" "$real" ctl backup ls -q pics_up

check "a restore" ctl backup restore --volume pics_up --yes
give_note pics_web restored
check "a backup of its data" ctl backup run pics
check "the undo" ctl volume failover pics_up --from "$(ctl volume inspect pics_up | jq -r '.[0].Copies | max_by(.TakenAt).ID')"
eventually 60 "brings the former data back" started_with pics_web real
says_not "and raises no alarm either" 'other data' ctl backup run pics
check "nor a problem" is_calm

project_file pics <<'END'
x-skep: {protect: true}
services:
  web: {<<: *keeper, network_mode: none, volumes: ["files:/data"]}
volumes: {files: }
END
check "the rename of the volume begins" compose_in pics down --yes
check "export" ctl backup export pics_up "$outside/up.tar"
check "import" ctl backup import pics_files "$outside/up.tar"
check "the project runs on the new volume" project_up pics
check "the former one is deleted" ctl volume rm --yes pics_up
says_not "undelete would not help now" 'undelete' ctl backup run pics
check "accept" ctl backup accept pics_files
eventually 20 "that ends the problem" is_calm
finish
