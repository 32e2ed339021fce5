# Has the keys of the specification, in short and long forms.
name: My.Keys
x-note: {count: 1, answer: yes, price: $$5}
services:
  web:
    build:
      context: ./web
      args: [UNSET, LEVEL=1, HOME]
      ssh: [default]
      secrets: [token]
      additional_contexts: [assets=../assets, base=docker-image://busybox]
      shm_size: 1m
      ulimits: {nofile: 3}
      tags: [web:1, web:2]
    command: sh -c 'echo "a b"' c\ d "" $$(date -u) "x\ty" # not a comment for Compose
    entrypoint: []
    environment: {REAL: 1.50, HEX: 0x10, WORD: yes, BOOL: True, OCTAL: 010, BIG: 1000000.0, UNSET: ~, LONE: "$(id) $ 5$"}
    labels: {empty: ~, number: 1.0}
    ports: [80, "8000-8002:80", "127.0.0.1::81/UDP", ":82:82", "[::1]:83:83", {target: "84", published: 84}, "98-100:98-100"]
    volumes:
      - /anonymous/
      - ./site/:/site:z,ro
      - data:/data:nocopy
      - ~/cache:/cache:rshared
      - {type: bind, source: plain, target: /plain}
      - {type: bind, source: /there, target: /there, bind: {create_host_path: false}}
      - {type: tmpfs, target: /scratch, tmpfs: {size: 1m, mode: 0777}}
    secrets: [token, {source: token, target: copy, mode: 0440, uid: "1"}]
    configs: [inline, {source: from_env, mode: "440"}]
    healthcheck: {test: wget -q localhost, interval: 90s, timeout: 0.5s, retries: "3", start_period: 1d, disable: false}
    deploy:
      resources: {limits: {cpus: "0.50", memory: 1.5G}, reservations: {devices: [{capabilities: [gpu]}]}}
      update_config: {delay: 0s, parallelism: 0, max_failure_ratio: 0.1}
    cpus: 0.5
    memswap_limit: -1
    ulimits: {nproc: 5, nofile: {soft: 1, hard: 2}, core: 0, memlock: -1}
    extra_hosts: {z: 192.0.2.1, a: ["[::1]", 192.0.2.2]}
    tty: false
    init: "no"
    expose: [1, "2"]
    dns: ""
    gpus: all
    devices: [/dev/fuse, "/dev/a:/dev/b:r"]
    sysctls: [net.core.somaxconn=64]
    logging: {options: {max-file: 3}}
    post_start: [{command: touch /ready}]
    develop: {watch: [{path: ./src, action: rebuild, ignore: tmp}]}
    depends_on: {debug: {condition: service_started, required: false}}
    links: ["db:database"]
    tmpfs: /run
    x-own: 0x10
  db:
    image: postgres
    pull_policy: if_not_present
    scale: 0
    deploy: {}
    networks: {back: {aliases: [pg, pg]}, default: {priority: 1}}
  sidecar: {image: busybox, network_mode: "service:db", volumes_from: ["web:ro"]}
  debug: {image: busybox, profiles: [debug, tools]}
networks:
  back: {driver: bridge, ipam: {config: [{subnet: 10.9.0.0/24}]}, external: false}
  unused: {}
volumes:
  data: {driver: local, driver_opts: {o: bind, type: none, device: ./data}}
  old: {external: {name: older}}
secrets: {token: {environment: HOME}}
configs: {inline: {content: "costs $$1\n"}, from_env: {environment: HOME}}
