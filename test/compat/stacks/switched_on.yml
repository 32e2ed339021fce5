version: "3.9"
services:
  web: {image: busybox, read_only: true, tty: true, command: [sleep, "1"], networks: [back], deploy: {replicas: 0}}
networks: {back: {external: true}}
