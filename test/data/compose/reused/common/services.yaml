services:
  base:
    build: {dockerfile: Dockerfile.base}
    env_file: base.env
    environment: {ROLE: base, TAG: "${TAG}"}
    volumes: ["./static:/static"]
  web:
    extends: {service: base}
    ports: ["80:80"]
