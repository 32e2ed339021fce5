# The shop of deploy/examples/shop as a stack file that release 0.2.0 can deploy. test_shop.sh copies it into that folder.
version: "3.8"

x-healthcheck: &healthcheck
  interval: 3s
  timeout: 10s
  retries: 5
  start_period: 60s

# A new task must be healthy before an old one stops, and a failed update is rolled back.
x-update: &update
  order: start-first
  failure_action: rollback
  monitor: 3s

x-app: &app
  image: ${SHOP_IMAGE:?the image that you built from the folder app}
  environment:
    PGHOST: db
    PGDATABASE: shop
    DB_LOGIN_FILE: /run/secrets/db-login
    REDIS_URL: redis://redis:6379/0
  secrets: [db-login]

services:
  front:
    image: ${NGINX_IMAGE:-nginx:stable-alpine}
    ports: ["8080:80"]
    networks: [front]
    configs:
      - {source: nginx, target: /etc/nginx/conf.d/default.conf}
    healthcheck:
      <<: *healthcheck
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1/health"]
    deploy:
      replicas: 2
      update_config: *update
      rollback_config: {order: start-first, monitor: 3s}

  api:
    <<: *app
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
    networks: [back]
    deploy:
      update_config: *update

  # The queue needs no volume: the worker fills it again from the database.
  redis:
    image: ${REDIS_IMAGE:-redis:7-alpine}
    networks: [back]
    healthcheck:
      <<: *healthcheck
      test: [CMD, redis-cli, ping]
    deploy:
      update_config: *update

  db:
    image: ${POSTGRES_IMAGE:-postgres:17-alpine}
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-password]
    configs:
      - {source: schema, target: /docker-entrypoint-initdb.d/schema.sql}
    volumes: ["data:/var/lib/postgresql/data"]
    networks: [back]
    stop_grace_period: 1m
    healthcheck:
      <<: *healthcheck
      # Check over TCP, because a temporary server answers on the Unix socket while the database is created.
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop]
    deploy:
      # A volume belongs to one host, and only one server may use it at a time.
      placement:
        constraints: [node.labels.shop.db == true]
      update_config: {order: stop-first, monitor: 3s}

networks:
  front:
  back:
    internal: true

volumes:
  data:

configs:
  nginx: {file: ./nginx.conf}
  schema: {file: ./app/migrations/001_orders.sql}

secrets:
  db-password: {external: true, name: shop-db-password}
  db-login: {external: true, name: shop-db-login}
