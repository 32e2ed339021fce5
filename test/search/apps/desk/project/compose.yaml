x-defaults: &defaults
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt:
    - no-new-privileges:true
  logging:
    driver: json-file
    options: {max-size: 5m, max-file: "2"}

x-ruby: &ruby
  <<: *defaults
  build:
    context: app
    args:
      - RUBY_TAG
  user: ${RUN_AS:?set it in .env}
  init: true
  tmpfs:
    - /tmp:size=16m
  mem_limit: ${RUBY_MEMORY:-256m}
  stop_grace_period: 30s
  env_file: app.env
  environment:
    TICKETS_HOST: etcd
    QUEUE_HOST: queue

services:
  proxy:
    <<: *defaults
    image: haproxy:lab
    x-skep:
      https: ${DOMAIN}:8080
    configs:
      - source: haproxy
        target: /usr/local/etc/haproxy/haproxy.cfg
    networks: [public]
    depends_on: [app]
    deploy:
      replicas: 2

  app:
    <<: *ruby
    expose: ["9292"]
    secrets: [receipt_key]
    networks: [public, private]
    depends_on:
      etcd: {condition: service_healthy}
      queue: {condition: service_started}
    healthcheck:
      test: [CMD-SHELL, "wget -qO /dev/null http://127.0.0.1:9292/health || exit 1"]
      interval: 5s
      timeout: 10s
      start_period: 40s
    deploy:
      replicas: ${APP_REPLICAS:-1}

  worker:
    <<: *ruby
    command: ruby worker.rb
    networks: [private]
    depends_on: [queue]

  etcd:
    <<: *defaults
    image: etcd:lab
    user: ${RUN_AS}
    environment:
      ETCD_DATA_DIR: /var/lib/etcd
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:2379
    volumes:
      - etcd-data:/var/lib/etcd
    networks: [private]
    healthcheck:
      test: [CMD, wget, -qO, /dev/null, "http://127.0.0.1:2379/health"]
      interval: 5s
      start_period: 30s

  queue:
    <<: *defaults
    image: beanstalkd:lab
    # With -f 0, a job is on the disk before the answer.
    command: [-b, /var/lib/beanstalkd, -f, "0"]
    user: ${RUN_AS}
    init: true
    volumes:
      - type: volume
        source: binlog
        target: /var/lib/beanstalkd
    networks: [private]

networks:
  public:
  private:
    internal: true

volumes:
  etcd-data:
  binlog:

configs:
  haproxy:
    file: haproxy.cfg

secrets:
  receipt_key:
    file: receipt-key.txt
