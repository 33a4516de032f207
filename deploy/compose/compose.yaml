# Signalbox, Redis and a Celery worker whose agent reports over TLS. docs/containers.md explains it. In this directory:
#
#   docker compose up --build --wait
#   docker compose exec signalbox /signalbox console link
#
# The link signs you in to the console at https://localhost:7700/console/.
name: signalbox

services:
  signalbox:
    build: &signalbox
      context: ../..
      dockerfile: deploy/Dockerfile
    environment:
      SIGNALBOX_SERVER_TLS: internal # the server makes its own authority, and renews its certificate
      SIGNALBOX_SERVER_TLS_NAMES: signalbox,localhost
      SIGNALBOX_SERVER_TLS_TRUST_DIR: /trust
      SIGNALBOX_SERVER_PUBLIC_URL: https://localhost:7700
    ports: ["127.0.0.1:7700:7700"]
    volumes: ["data:/data", "trust:/trust"]
    stop_grace_period: 30s # it drains for up to 20 s
    restart: unless-stopped

  # Mints the worker's agent at the first start, through the admin socket in /data, and ends.
  mint:
    build: *signalbox
    command: [agents, mint, worker, --if-missing, --brain-url, "https://signalbox:7700", --out, /agent/worker.env, --group-readable]
    volumes: ["data:/data:ro", "agent:/agent"]
    network_mode: none
    healthcheck: {disable: true}
    depends_on:
      signalbox: {condition: service_healthy}

  redis:
    image: redis:7.2
    # It has no password, so publish no port of it.
    command: [redis-server, --appendonly, "yes", --protected-mode, "no"]
    volumes: ["redis:/data"]
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 5s
    restart: unless-stopped

  worker:
    build: {context: .., dockerfile: compose/worker/Dockerfile}
    command: [sh, -c, ". /agent/worker.env && exec celery -A tasks worker --hostname worker@compose --concurrency 2 --loglevel INFO"]
    environment:
      SSL_CERT_FILE: /trust/bundle.pem # the public roots and Signalbox's authority
      Z4J_HOME: /buffer # what the agent has not sent yet outlives the container
    group_add: ["65532"] # Signalbox's group, which may read worker.env
    volumes: ["trust:/trust:ro", "agent:/agent:ro", "buffer:/buffer"]
    healthcheck: # so that `up --wait` ends only when the worker takes tasks
      test: [CMD, celery, -A, tasks, inspect, ping, --destination, worker@compose]
      interval: 30s
      start_period: 60s
    depends_on:
      mint: {condition: service_completed_successfully}
      redis: {condition: service_healthy}
    restart: unless-stopped

volumes:
  data: # database, master secret, the authority's key, backups
  trust: # ca.pem and bundle.pem; nothing secret
  agent: # the worker's token
  buffer:
  redis:
