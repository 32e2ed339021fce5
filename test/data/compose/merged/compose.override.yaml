services:
  app:
    build: {target: dev}
    command: serve
    entrypoint: null
    environment: {CHANGED: 2, UNSET: null, RESET: !reset null}
    ports: ["80:80", "80:80/udp", "127.0.0.1:443:443"]
    expose: !reset []
    dns: [192.0.2.1, 192.0.2.2]
    cap_add: !override [SYS_TIME]
    volumes: ["./other:/a:ro"]
    configs: [{source: two, target: /one}]
    ulimits: {nofile: {soft: 1, hard: 2}}
    logging: {driver: local}
    healthcheck: {test: "false"}
    depends_on: [db]
    labels: [b=2]
  db: {ports: !override ["15432:5432"]}
  cache: {networks: {back: {aliases: [redis]}, default: null}}
  gone: !reset null
networks: {back: {ipam: {config: [{subnet: 10.2.0.0/24}]}}}
---
services:
  app: {image: "app:2"}
