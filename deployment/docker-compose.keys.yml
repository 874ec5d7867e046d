# deploy.sh merges this into docker-compose.prod.yml, so that the nodes read their keys from a secret.
version: "3.8"

x-keys: &keys
  environment: {CONFIG_FILE: /run/secrets/keys.json, INSECURE: "0"}
  secrets: [{source: keys, target: keys.json}]

services:
  node1: *keys
  node2: *keys
  node3: *keys

secrets:
  keys: {external: true, name: "${KEYS:-chat-system_keys}"}
