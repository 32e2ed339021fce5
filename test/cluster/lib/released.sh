# What a released version has written, test/data/v<N>/: the state directory of a manager, a backup, and what they
# hold. Used by test_released.sh, which opens them, and by test/data/release.sh, which makes them. Sourced; `m1`
# runs a command on the manager.

# Every object as `inspect` shows it, one a line, without what changes by itself.
objects() {
    # shellcheck disable=SC2016
    m1 sh -c 'ctl service inspect $(ctl service ls -q); ctl network inspect $(ctl network ls -q --filter driver=overlay)
        ctl secret inspect $(ctl secret ls -q); ctl config inspect $(ctl config ls -q); ctl node inspect self' |
        jq -c '.[] | del(.Version, .UpdatedAt, .UpdateStatus, .JobStatus, .Description, .Status, .ManagerStatus)'
}

# missing FILE: what of the objects in FILE is not there any more, or another value. More may be there, and virtual
# addresses may come in another order.
missing() {
    objects | jq -rn --slurpfile old "$1" 'def sorted: if .Endpoint.VirtualIPs then .Endpoint.VirtualIPs |= sort_by(.Addr) else . end;
        [inputs | sorted] as $new | $old[] | sorted | (.ID // .Id) as $id
        | ($new | map(select((.ID // .Id) == $id)) | first) as $is | . as $was
        | paths(type != "object" and type != "array") | select(. as $p | ($was | getpath($p)) != (try ($is | getpath($p)) catch null))
        | "\($id) \(map(tostring) | join(".")): \(. as $p | $was | getpath($p))"'
}

# Tells whether the cluster has the highest feature level of this source tree.
newest_level() {
    m1 ctl info --format '{{.Swarm.Cluster.FeatureLevel}}' |
        grep -x "$(grep -oP 'LEVEL_\K[0-9]+' "$(dirname "${BASH_SOURCE[0]}")/../../../common/model/level.h" | sort -n | tail -n 1)"
}
