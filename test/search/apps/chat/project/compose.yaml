services:
  web:
    build: ./app
    image: chat-app
    restart: unless-stopped
    init: true
    stop_grace_period: 30s
    x-skep: {https: www.example.com:3000}
    environment:
      - QUEUE_HOST=redis
    volumes:
      - ./data:/data
      - ./config.json:/app/config.json:ro
    depends_on:
      - redis
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:3000/health
      interval: 5s
      retries: 3
      start_period: 30s

  worker:
    image: chat-app
    command: node worker.js
    restart: unless-stopped
    init: true
    environment:
      - QUEUE_HOST=redis
    depends_on:
      - redis

  redis:
    image: redis:lab
    command: redis-server --appendonly yes --appendfsync always
    restart: unless-stopped
    volumes:
      - redis_data:/data

volumes:
  redis_data:
