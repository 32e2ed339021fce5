# Defines node:lab and redis:lab. Sourced by test/cluster/images/build.sh.
PACKAGES=([node]='nodejs node-redis node-sqlite3 node-ws' [redis]=${PACKAGES[redis]})
UNUSED+='|.*-dev|(lib)?python3.*|node-gyp|gyp'

set_up_node() { :; }

images() {
    redis_image
    image node 'base node' '{"Cmd": ["node"], "Env": ["NODE_PATH=/usr/share/nodejs"]}'
}
