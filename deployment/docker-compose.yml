# Three nodes on this machine: docker-compose up -d
# To mirror all queues to Redis: REDIS_HOST=redis docker-compose --profile redis up -d
version: "3.8"

x-node: &node
  image: ${IMAGE:-chat-node:latest}
  build:
    context: ..
    dockerfile: Dockerfile.node
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  stop_grace_period: 30s

x-settings: &settings
  PEERS: 1=node1:7000,2=node2:7000,3=node3:7000
  # The peer links stay on a private network within this machine.
  INSECURE: "1"
  # The ports are published only on 127.0.0.1, but a node sees its clients at the address of Docker's bridge.
  ACCESS: open
  ALLOWED_ORIGINS: ${ALLOWED_ORIGINS:-}
  PUBLIC_URLS: 127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003
  LOG_LEVEL: ${LOG_LEVEL:-info}
  REDIS_HOST: ${REDIS_HOST:-}

services:
  node1:
    <<: *node
    environment: {<<: *settings, NODE_ID: node1}
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:8001:8000", "127.0.0.1:9091:9090", "127.0.0.1:7001:7000"]
    volumes: ["node1-data:/data"]
  node2:
    <<: *node
    environment: {<<: *settings, NODE_ID: node2}
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:8002:8000", "127.0.0.1:9092:9090", "127.0.0.1:7002:7000"]
    volumes: ["node2-data:/data"]
  node3:
    <<: *node
    environment: {<<: *settings, NODE_ID: node3}
    ports: ["127.0.0.1:8083:8080", "127.0.0.1:8003:8000", "127.0.0.1:9093:9090", "127.0.0.1:7003:7000"]
    volumes: ["node3-data:/data"]
  redis:
    image: redis:7-alpine
    profiles: [redis]
    restart: unless-stopped

volumes:
  node1-data:
  node2-data:
  node3-data:
