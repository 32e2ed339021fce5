name: merged
services:
  app:
    build:
      context: /DATA/merged
      dockerfile: Dockerfile
      target: dev
    cap_add:
    - SYS_TIME
    command:
    - serve
    configs:
    - source: two
      target: /one
    depends_on:
      cache:
        condition: service_healthy
        required: true
      db:
        condition: service_started
        restart: true
        required: true
    dns:
    - "192.0.2.1"
    - "192.0.2.2"
    environment:
      CHANGED: "2"
      KEPT: "1"
      UNSET: null
    healthcheck:
      test:
      - CMD-SHELL
      - "false"
      interval: 1s
    image: app:2
    labels:
      a: "1"
      b: "2"
    logging:
      driver: local
    networks:
      default: null
    ports:
    - mode: ingress
      target: 80
      published: "80"
      protocol: tcp
    - mode: ingress
      target: 443
      published: "443"
      protocol: tcp
    - mode: ingress
      target: 80
      published: "80"
      protocol: udp
    - mode: ingress
      host_ip: "127.0.0.1"
      target: 443
      published: "443"
      protocol: tcp
    ulimits:
      nofile:
        soft: 1
        hard: 2
    volumes:
    - type: bind
      source: /DATA/merged/other
      target: /a
      read_only: true
      bind: {}
    - type: bind
      source: /DATA/merged/b
      target: /b
      bind: {}
  cache:
    image: cache
    networks:
      back:
        aliases:
        - redis
      default: null
  db:
    image: db
    networks:
      default: null
    ports:
    - mode: ingress
      target: 5432
      published: "15432"
      protocol: tcp
networks:
  back:
    name: merged_back
    ipam:
      config:
      - subnet: 10.2.0.0/24
  default:
    name: merged_default
configs:
  two:
    name: merged_two
    content: two
