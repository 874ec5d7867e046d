# Three nodes on three machines of a Docker Swarm; node N runs where node_type=nodeN.
#
# scripts/deploy.sh deploys this with a key for the peer links. To try it without a key or tokens:
#   ACCESS=open docker stack deploy -c docker-compose.prod.yml chat-system
# Every ${VARIABLE} is explained in .env.example.
version: "3.8"

x-node: &node
  image: ${REGISTRY:-localhost}/chat-node:${VERSION:-latest}
  networks: [chat-overlay]
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  # A node needs at most 8 seconds to transfer leadership and drain its clients.
  stop_grace_period: 30s
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-settings: &settings
  PEERS: 1=node1:7000,2=node2:7000,3=node3:7000
  # deploy.sh sets this to 0 and provides a key.
  INSECURE: "1"
  # closed needs that key, so it works only with deploy.sh.
  ACCESS: ${ACCESS:-}
  PUBLIC_URLS: ${PUBLIC_URLS:-}
  ALLOWED_ORIGINS: ${ALLOWED_ORIGINS:-}
  LOG_LEVEL: ${LOG_LEVEL:-info}
  LOG_FORMAT: ${LOG_FORMAT:-text}
  STATE_LIMIT: ${STATE_LIMIT:-256M}
  CLIENT_MEMORY: ${CLIENT_MEMORY:-256M}
  HEARTBEAT_INTERVAL: ${HEARTBEAT_INTERVAL:-30}
  HEARTBEAT_TIMEOUT: ${HEARTBEAT_TIMEOUT:-2}
  INACTIVITY_TIMEOUT: ${INACTIVITY_TIMEOUT:-0}
  CLEANUP_INTERVAL: ${CLEANUP_INTERVAL:-60}

x-deploy: &deploy
  replicas: 1
  # A service name resolves directly to the container, so no load balancer drops idle connections.
  endpoint_mode: ${ENDPOINT_MODE:-dnsrr}
  # No limit on restarts: a node can rejoin after any length of downtime.
  restart_policy: {condition: any, delay: 2s}
  # Two processes must never share a data directory. An update that fails within `monitor` is rolled back.
  update_config: &update {order: stop-first, failure_action: rollback, monitor: 20s}
  rollback_config: {order: stop-first, monitor: 20s}
  resources:
    limits: {cpus: "${CPU_LIMIT:-1.0}", memory: "${MEMORY_LIMIT:-2G}"}
    reservations: {cpus: "${CPU_RESERVATION:-0.25}", memory: "${MEMORY_RESERVATION:-256M}"}

services:
  node1:
    <<: *node
    env_file: ["${LIMITS_FILE:-/dev/null}", configs/node1.env]
    environment: *settings
    volumes: ["node1-data:/data", "node1-logs:/logs"]
    ports:
      - {target: 8080, published: "${NODE1_WS_PORT:-8081}", mode: "${PORT_MODE:-host}"}
      - {target: 8000, published: "${NODE1_HTTP_PORT:-8001}", mode: "${PORT_MODE:-host}"}
      - {target: 9090, published: "${NODE1_XMLRPC_PORT:-9091}", mode: "${PORT_MODE:-host}"}
    deploy:
      <<: *deploy
      placement: {constraints: [node.labels.node_type == node1], max_replicas_per_node: 1}
  node2:
    <<: *node
    env_file: ["${LIMITS_FILE:-/dev/null}", configs/node2.env]
    environment: *settings
    volumes: ["node2-data:/data", "node2-logs:/logs"]
    ports:
      - {target: 8080, published: "${NODE2_WS_PORT:-8082}", mode: "${PORT_MODE:-host}"}
      - {target: 8000, published: "${NODE2_HTTP_PORT:-8002}", mode: "${PORT_MODE:-host}"}
      - {target: 9090, published: "${NODE2_XMLRPC_PORT:-9092}", mode: "${PORT_MODE:-host}"}
    deploy:
      <<: *deploy
      placement: {constraints: [node.labels.node_type == node2], max_replicas_per_node: 1}
  node3:
    <<: *node
    env_file: ["${LIMITS_FILE:-/dev/null}", configs/node3.env]
    environment: *settings
    volumes: ["node3-data:/data", "node3-logs:/logs"]
    ports:
      - {target: 8080, published: "${NODE3_WS_PORT:-8083}", mode: "${PORT_MODE:-host}"}
      - {target: 8000, published: "${NODE3_HTTP_PORT:-8003}", mode: "${PORT_MODE:-host}"}
      - {target: 9090, published: "${NODE3_XMLRPC_PORT:-9093}", mode: "${PORT_MODE:-host}"}
    deploy:
      <<: *deploy
      placement: {constraints: [node.labels.node_type == node3], max_replicas_per_node: 1}

networks:
  chat-overlay:
    driver: overlay
    attachable: true

volumes:
  node1-data:
  node2-data:
  node3-data:
  node1-logs:
  node2-logs:
  node3-logs:
