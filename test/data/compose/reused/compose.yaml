include:
  - path: [db/database.yaml, db/more.yaml]
services:
  web:
    extends: {file: common/services.yaml, service: web}
    environment: {ROLE: web}
    ports: !override ["8080:80"]
    depends_on: [db]
  worker:
    extends: web
    ports: !reset []
    command: work
  db:
    labels: {owner: main}
