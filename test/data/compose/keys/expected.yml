name: mykeys
services:
  db:
    deploy:
      replicas: 0
    image: postgres
    networks:
      back:
        aliases:
        - pg
      default:
        priority: 1
    pull_policy: missing
    scale: 0
  sidecar:
    depends_on:
      db:
        condition: service_started
        restart: true
        required: true
      web:
        condition: service_started
        required: true
    image: busybox
    network_mode: service:db
    volumes_from:
    - web:ro
  web:
    build:
      context: /DATA/keys/web
      dockerfile: Dockerfile
      args:
        HOME: /home/me
        LEVEL: "1"
      ssh:
      - default
      additional_contexts:
        assets: /DATA/assets
        base: docker-image://busybox
      secrets:
      - source: token
      shm_size: "1048576"
      tags:
      - web:1
      - web:2
      ulimits:
        nofile: 3
    develop:
      watch:
      - path: /DATA/keys/src
        action: rebuild
        ignore:
        - tmp
    cpus: 0.5
    command:
    - sh
    - -c
    - echo "a b"
    - c d
    - ""
    - $$(date -u)
    - "x\ty"
    configs:
    - source: inline
    - source: from_env
      mode: "0440"
    depends_on:
      db:
        condition: service_started
        restart: true
        required: true
      debug:
        condition: service_started
        required: false
    deploy:
      update_config:
        parallelism: 0
        max_failure_ratio: 0.1
      resources:
        limits:
          cpus: 0.5
          memory: "1610612736"
        reservations:
          devices:
          - capabilities:
            - gpu
            count: -1
    devices:
    - source: /dev/fuse
      target: /dev/fuse
      permissions: rwm
    - source: /dev/a
      target: /dev/b
      permissions: r
    entrypoint: []
    environment:
      BIG: "1e+06"
      BOOL: "true"
      HEX: "16"
      LONE: $$(id) $$ 5$$
      OCTAL: "8"
      REAL: "1.5"
      UNSET: null
      WORD: "yes"
    expose:
    - "1"
    - "2"
    extra_hosts:
    - a=192.0.2.2
    - a=::1
    - z=192.0.2.1
    gpus:
    - count: -1
    healthcheck:
      test:
      - CMD-SHELL
      - wget -q localhost
      timeout: 500ms
      interval: 1m30s
      retries: 3
      start_period: 24h0m0s
    init: false
    labels:
      empty: ""
      number: "1"
    links:
    - db:database
    logging:
      options:
        max-file: "3"
    memswap_limit: "-1"
    networks:
      default: null
    ports:
    - mode: ingress
      target: 80
      protocol: tcp
    - mode: ingress
      target: 80
      published: "8000-8002"
      protocol: tcp
    - mode: ingress
      host_ip: "127.0.0.1"
      target: 81
      protocol: udp
    - mode: ingress
      target: 82
      published: "82"
      protocol: tcp
    - mode: ingress
      host_ip: ::1
      target: 83
      published: "83"
      protocol: tcp
    - mode: ingress
      target: 84
      published: "84"
      protocol: tcp
    - mode: ingress
      target: 100
      published: "100"
      protocol: tcp
    - mode: ingress
      target: 98
      published: "98"
      protocol: tcp
    - mode: ingress
      target: 99
      published: "99"
      protocol: tcp
    secrets:
    - source: token
      target: /run/secrets/token
    - source: token
      target: copy
      uid: "1"
      mode: "0440"
    sysctls:
      net.core.somaxconn: "64"
    tmpfs:
    - /run
    ulimits:
      core:
        soft: 0
        hard: 0
      memlock: -1
      nofile:
        soft: 1
        hard: 2
      nproc: 5
    volumes:
    - type: volume
      target: /anonymous
      volume: {}
    - type: bind
      source: /DATA/keys/site
      target: /site
      read_only: true
      bind:
        selinux: z
    - type: volume
      source: data
      target: /data
      volume:
        nocopy: true
    - type: bind
      source: /home/me/cache
      target: /cache
      bind:
        propagation: rshared
    - type: bind
      source: /DATA/keys/plain
      target: /plain
    - type: bind
      source: /there
      target: /there
      bind:
        create_host_path: false
    - type: tmpfs
      target: /scratch
      tmpfs:
        size: "1048576"
        mode: 511
    post_start:
    - command:
      - touch
      - /ready
    x-own: 16
networks:
  back:
    name: mykeys_back
    driver: bridge
    ipam:
      config:
      - subnet: 10.9.0.0/24
  default:
    name: mykeys_default
volumes:
  data:
    name: mykeys_data
    driver: local
    driver_opts:
      device: /DATA/keys/data
      o: bind
      type: none
secrets:
  token:
    name: mykeys_token
    environment: HOME
configs:
  from_env:
    name: mykeys_from_env
    environment: HOME
  inline:
    name: mykeys_inline
    content: |
      costs $$1
x-note:
  answer: "yes"
  count: 1
  price: $$5
