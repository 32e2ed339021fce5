name: ignored
services:
  db:
    image: postgres:${TAG}-${FLAVOUR}
    build: {target: db}
    environment: [FLAVOUR]
    volumes: ["./conf:/conf", "rows:/rows"]
    secrets: [password]
volumes: {rows: }
secrets: {password: {file: conf/password}}
