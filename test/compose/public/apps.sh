# Writes the sources and images that the public Compose files refer to, and talks to the running applications.
# `dir` is the project's folder on m1.

in_project() { lab exec m1 env -C "$dir" "$@"; }
put() { in_project sh -c 'mkdir -p "$(dirname "$1")" && cat >"$1"' sh "$1"; }
put_lines() { printf '%s\n' "${@:2}" | put "$1"; }
put_app() { put "$1" <"$compose_tests/public/apps/${1##*/}"; }
docker_build() { check "$project: $1 is built" in_project env DOCKER_BUILDKIT=0 docker build -t "$@"; }

# official NAME IMAGE: gives the lab's image the name that a Compose file uses.
official() { lab docker m1 tag "$2:lab" "$1"; }

# flask_app FOLDER PORT STORE [INSTRUCTION...]
flask_app() {
    put_app "$1/app.py"
    put_lines "$1/Dockerfile" 'FROM flask:lab AS builder' 'WORKDIR /code' "ENV STORE=$3" "EXPOSE $2" "${@:4}" \
        "CMD exec gunicorn --threads 4 -b :$2 app:app" 'COPY app.py .'
}

# node_app FOLDER PORT STORE
node_app() {
    put_app "$1/src/server.js"
    put_lines "$1/package.json" '{"scripts": {"start-watch": "exec node src/server.js"}}'
    put_lines "$1/package-lock.json" '{}'
    put_lines "$1/Dockerfile" 'FROM node:lab AS development' 'WORKDIR /code' "ENV PORT=$2 STORE=$3" 'USER node' \
        'CMD ["node", "src/server.js"]' 'COPY . .'
}

# nginx_conf FILE SERVER...: like most configurations, it looks the servers up only when nginx starts.
nginx_conf() {
    put_lines "$1" "upstream app { $(printf 'server %s max_fails=0; ' "${@:2}")}" \
        'server { listen 80; add_header X-Proxy version-1; location / { proxy_pass http://app; } }'
}

# nginx_proxy FOLDER SERVER...
nginx_proxy() {
    nginx_conf "$1/default.conf" "${@:2}"
    put_lines "$1/Dockerfile" 'FROM nginx:lab' 'COPY default.conf /etc/nginx/conf.d/'
}

# ---- clients: CLIENT_write NOTE stores a note, and CLIENT_read prints text that contains all notes ----

request() { lab exec client curl --silent --show-error --fail --max-time 20 "http://m1:$port$1" "${@:2}"; }

notes_write() { request / --data "note=$1"; }
notes_read() { request / --include; }

# wordpress_call METHOD MEMBERS: calls XML-RPC as the administrator.
wordpress_call() {
    local answer params
    params=$(printf '<param><value>%s</value></param>' 1 admin lab-password "<struct>${2:-}</struct>")
    answer=$(request /xmlrpc.php --data "<methodCall><methodName>$1</methodName><params>$params</params></methodCall>") || return
    echo "$answer"
    [[ $answer == *'<params>'* ]]
}

# A note is an upload, which needs both its row in the database and its file.
wordpress_write() {
    wordpress_call wp.uploadFile "$(printf '<member><name>%s</name><value>%s</value></member>' \
        name "$1.txt" type text/plain bits "<base64>$(base64 <<<"$1")</base64>")"
}

# The installer does nothing if the site exists.
wordpress_read() {
    local library path
    request '/wp-admin/install.php?step=2' --output /dev/null --data 'user_name=admin&admin_email=admin@example.com&blog_public=0' \
        --data 'admin_password=lab-password&admin_password2=lab-password' || return
    library=$(wordpress_call wp.getMediaLibrary) || return
    grep -o '/wp-content/uploads/[^<]*' <<<"$library" | sort -u | while read -r path; do
        request "$path" --no-fail || exit
    done
}
