version: "3.9"
services:
  web: {read_only: false, tty: false, command: []}
