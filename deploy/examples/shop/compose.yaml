# A small shop: nginx, an API, a worker, Redis and PostgreSQL. It runs unchanged with `docker compose up` on one host and
# with `ctl compose up` on a cluster.

# On a cluster, the next line rolls a bad release back, and asks before harm. Add `mirror: 1G` to keep the orders on two hosts.
x-skep: {protect: true}

x-healthcheck: &healthcheck
  interval: 3s
  timeout: 10s
  retries: 5
  start_period: 60s
  start_interval: 1s # remove this line if an older Compose refuses it

# On a cluster, a new task must be healthy before an old one stops, and a failed update is rolled back.
x-update: &update
  order: start-first
  failure_action: rollback
  monitor: 3s

# The API, the worker and the migration share one image, which the service `api` builds.
x-app: &app
  image: shop-app
  environment: &environment
    PGHOST: db
    PGDATABASE: shop
    DB_LOGIN_FILE: /run/secrets/db-login
    REDIS_URL: redis://redis:6379/0
  secrets: [db-login]
  networks: [back]

x-after-migration: &after-migration
  migrate: {condition: service_completed_successfully}
  redis: {condition: service_healthy}

services:
  front:
    image: ${NGINX_IMAGE:-nginx:stable-alpine}
    restart: unless-stopped
    # For HTTPS on a cluster, enable the next line with a name of yours that points at the hosts.
    # Remove the ports then: they lead past the route, and past a password that you give it.
    # x-skep: {https: shop.example.com:80}
    ports: ["8080:80"]
    networks: [front]
    volumes: ["./nginx.conf:/etc/nginx/conf.d/default.conf:ro"]
    healthcheck:
      <<: *healthcheck
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1/health"]
    deploy:
      update_config: *update
      rollback_config: {order: start-first, monitor: 3s}

  api:
    <<: *app
    build:
      context: ./app
      args:
        PYTHON_IMAGE: ${PYTHON_IMAGE:-python:3.13-alpine}
    restart: unless-stopped
    depends_on: *after-migration
    networks: [front, back]
    healthcheck:
      <<: *healthcheck
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8000/health"]
    deploy:
      replicas: 2
      update_config: *update
      rollback_config: {order: start-first, monitor: 3s}

  worker:
    <<: *app
    command: [python3, worker.py]
    restart: unless-stopped
    depends_on: *after-migration
    deploy:
      update_config: *update

  # It runs before the API and the worker start, and again before each new image or login of theirs is rolled out.
  migrate:
    <<: *app
    command: [python3, migrate.py]
    environment:
      <<: *environment
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-login, db-password]
    restart: "no"
    depends_on:
      db: {condition: service_healthy}

  # The queue needs no volume: the worker fills it again from the database.
  redis:
    x-skep: {volume_policy: fresh} # Its image has a VOLUME, but nothing in it is worth waiting for.
    image: ${REDIS_IMAGE:-redis:7-alpine}
    restart: unless-stopped
    networks: [back]
    healthcheck:
      <<: *healthcheck
      test: [CMD, redis-cli, ping]
    deploy:
      update_config: *update

  db:
    image: ${POSTGRES_IMAGE:-postgres:17-alpine}
    restart: unless-stopped
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-password]
    volumes: ["data:/var/lib/postgresql/data"]
    networks: [back]
    stop_grace_period: 1m
    healthcheck:
      <<: *healthcheck
      # Check over TCP, because a temporary server answers on the Unix socket while the database is created.
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop]

networks:
  front:
  back:
    internal: true

volumes:
  data:

secrets:
  db-password: {file: ./db-password.txt} # of PostgreSQL's administrator
  db-login: {file: ./db-login.txt} # ROLE:PASSWORD of the API and the worker
