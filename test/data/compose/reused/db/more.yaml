services: {db: {user: "${COMPOSE_PROJECT_NAME}"}}
