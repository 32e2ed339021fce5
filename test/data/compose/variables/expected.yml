name: variables
services:
  all:
    profiles:
    - "on"
    environment:
      BRACES: '{"a": {"b": 1}} a b'
      COMPOSE_PROFILES: "on"
      DEFAULTS: 'a  c d e '
      DOLLARS: $$PLAIN $$x a#b $$1
      DOUBLE: "a b\t\"q\" $$PLAIN \\ \\d"
      EMPTY: ""
      EXPORTED: "1"
      HASH: a#b
      HOME: the environment wins
      LINES: |-
        one
        two
      NESTED: a b-a#b
      PLAIN: own
      PROJECT: variables
      RAW: '"$$PLAIN" # all of it'
      SINGLE: $$PLAIN \n it's
      colon: value
    image: busybox
    labels:
      from.file: "1"
      own: wins
    label_file:
    - /DATA/variables/sub/labels
    networks:
      default: null
networks:
  default:
    name: variables_default
