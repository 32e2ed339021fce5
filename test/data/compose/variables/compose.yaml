services:
  all:
    image: busybox
    profiles: ["on"]
    env_file: [.env, {path: absent.env, required: false}, {path: sub/raw.env, format: raw}]
    label_file: sub/labels
    labels: {own: wins}
    environment:
      PLAIN: own
      DEFAULTS: ${EMPTY:-a} ${EMPTY-b} ${MISSING-c} ${PLAIN:+d} ${EMPTY+e} ${MISSING+f}
      BRACES: '${MISSING:-{"a": {"b": 1}}} ${PLAIN:-{x}}'
      DOLLARS: $$PLAIN ${MISSING:-$$x $HASH} $1
      PROJECT: ${COMPOSE_PROJECT_NAME}
      EXPORTED:
