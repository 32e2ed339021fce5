services:
  app:
    image: app:1
    build: .
    command: [serve, --slow]
    entrypoint: [/init]
    environment: {KEPT: 1, CHANGED: 1, UNSET: 1, RESET: 1}
    ports: ["80:80", "443:443"]
    expose: [9]
    dns: 192.0.2.1
    cap_add: [NET_ADMIN]
    volumes: ["./a:/a", "./b:/b"]
    configs: [one]
    ulimits: {nofile: 5}
    logging: {driver: json-file, options: {max-size: 1m}}
    healthcheck: {test: [CMD, "true"], interval: 1s}
    depends_on: {db: {condition: service_healthy, restart: true}, cache: {condition: service_healthy}}
    labels: {a: "1"}
  db: {image: db, ports: ["5432:5432"]}
  cache: {image: cache, networks: [back]}
  gone: {image: gone}
networks: {back: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}
configs: {one: {content: one}, two: {content: two}}
