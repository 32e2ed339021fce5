# The projects of github.com/docker/awesome-compose that test/cluster/slow/compose_projects.sh runs. Each function writes what the
# Compose file refers to, and sets:
#   store    the service that has the data         storage  where it is: named, anonymous or bind
#   port     the published port (80)               client   see apps.sh (notes)
#   extra    the steps of steps.sh that apply to this project, beside those that all projects take

project_wordpress-mysql() {
    store=db storage=anonymous client=wordpress extra=('crash wordpress' 'drain wordpress' 'new_image wordpress wordpress:latest')
    official mariadb:10.6.4-focal mariadb
    official wordpress:latest wordpress
}

# Flask stands in for pgAdmin.
project_postgresql-pgadmin() {
    store=postgres storage=anonymous port=5050 extra=('edit_env POSTGRES_PW POSTGRES_PASSWORD' 'new_image postgres postgres:latest')
    official postgres:latest postgres
    flask_app pgadmin 80 postgres 'VOLUME /var/lib/pgadmin' \
        "$(in_project sh -c '. ./.env && echo "ENV PGHOST=postgres PGUSER=$POSTGRES_USER PGPASSWORD=$POSTGRES_PW PGDATABASE=$POSTGRES_DB"')"
    docker_build dpage/pgadmin4:latest pgadmin
}

project_nginx-flask-mysql() {
    store=db storage=named extra=('edit backend/app.py up -d --build')
    official mariadb:10-focal mariadb
    put_lines db/password.txt lab-password
    flask_app backend 8000 mysql
    nginx_proxy proxy backend:8000
}

project_nginx-nodejs-redis() {
    store=redis storage=anonymous extra=('edit web/src/server.js up -d --build' 'crash web1')
    official redislabs/redismod redis
    node_app web 5000 redis
    nginx_proxy nginx web1:5000 web2:5000
}

project_flask-redis() {
    store=redis storage=anonymous port=8000 extra=('edit app.py restart web')
    official redislabs/redismod redis
    flask_app . 8000 redis
}

project_nginx-wsgi-flask() {
    store=flask-app storage=anonymous extra=('edit flask/app.py up -d --build' 'edit nginx/default.conf restart nginx-proxy')
    flask_app flask 8000 sqlite 'VOLUME /data'
    nginx_conf nginx/default.conf ADDRESS
    put_lines nginx/start.sh '#!/bin/sh' 'sed "s/ADDRESS/$FLASK_SERVER_ADDR/" /tmp/default.conf >/etc/nginx/conf.d/default.conf' \
        'exec nginx -g "daemon off;"'
    in_project chmod +x nginx/start.sh
    put_lines nginx/Dockerfile 'FROM nginx-curl:lab' 'COPY start.sh /app/'
}

project_apache-php() {
    store=web storage=bind extra=('edit app/index.php up -d')
    put_app app/index.php
    put_lines app/Dockerfile 'FROM php:lab AS builder'
    in_project chown 33 app
}

# Express stands in for React's development server, and passes requests on to the backend.
project_react-express-mysql() {
    store=db storage=named port=3000 extra=('edit backend/src/server.js restart backend')
    official mariadb:10.6.4-focal mariadb
    put_lines db/password.txt lab-password
    node_app backend 80 mysql
    node_app frontend 3000 backend
}

# Flask stands in for the Go backend.
project_nginx-golang-postgres() {
    store=db storage=named extra=('scale backend' 'edit proxy/nginx.conf restart proxy' fail_check)
    official postgres postgres
    official nginx nginx
    put_lines db/password.txt lab-password
    flask_app backend 8000 postgres 'ENV PGHOST=db PGUSER=postgres PGDATABASE=example'
    nginx_conf proxy/nginx.conf backend:8000
}

# Flask stands in for the Go backend. Debian has no Traefik, so it comes from conda-forge.
project_traefik-golang() {
    store=backend storage=anonymous extra=('edit backend/app.py up -d --build')
    need_from_conda traefik-2 traefik=2.11
    in_project install -D "$clients/traefik-2/bin/traefik" traefik/traefik
    put_lines traefik/Dockerfile 'FROM nginx:lab' 'STOPSIGNAL SIGTERM' 'COPY traefik /usr/local/bin/' \
        'ENTRYPOINT ["traefik", "--global.checknewversion=false", "--global.sendanonymoususage=false"]'
    docker_build traefik:2.6 traefik
    flask_app backend 80 sqlite 'VOLUME /data'
}
