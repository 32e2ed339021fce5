name: reused
services:
  db:
    build:
      context: /DATA/reused/db
      dockerfile: Dockerfile
      target: db
    environment:
      FLAVOUR: alpine
    image: postgres:from-main-alpine
    labels:
      owner: main
    networks:
      default: null
    secrets:
    - source: password
      target: /run/secrets/password
    user: reused
    volumes:
    - type: bind
      source: /DATA/reused/db/conf
      target: /conf
      bind: {}
    - type: volume
      source: rows
      target: /rows
      volume: {}
  web:
    build:
      context: /DATA/reused
      dockerfile: Dockerfile.base
    depends_on:
      db:
        condition: service_started
        required: true
    environment:
      FROM_FILE: web-from-main
      ROLE: web
      TAG: from-main
    networks:
      default: null
    ports:
    - mode: ingress
      target: 80
      published: "8080"
      protocol: tcp
    volumes:
    - type: bind
      source: /DATA/reused/common/static
      target: /static
      bind: {}
  worker:
    build:
      context: /DATA/reused
      dockerfile: Dockerfile.base
    command:
    - work
    depends_on:
      db:
        condition: service_started
        required: true
    environment:
      FROM_FILE: web-from-main
      ROLE: web
      TAG: from-main
    networks:
      default: null
    volumes:
    - type: bind
      source: /DATA/reused/common/static
      target: /static
      bind: {}
networks:
  default:
    name: reused_default
volumes:
  rows:
    name: reused_rows
secrets:
  password:
    name: reused_password
    file: /DATA/reused/db/conf/password
