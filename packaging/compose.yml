# Three nodes on one machine, for development and tests. Run packaging/release first, and then:
#   docker compose --file packaging/compose.yml up --build --detach --wait
# node1 creates the cluster, and passes a join token to the other nodes through the volume "join".
name: patroni-raft

x-node: &node
  build:
    context: ../artifacts/release
    dockerfile: ../../packaging/Containerfile
  # A new node keeps its database in the data volume. A node that is set up keeps the directory that its file names.
  entrypoint:
    - /bin/sh
    - -c
    - test -e /var/lib/patroni-raft/main.yml || set -- "$$@" --data-dir /var/lib/postgresql/main-data; exec patroni-raft "$$@"
    - sh
  restart: unless-stopped
  # A stop waits for PostgreSQL's shutdown checkpoint.
  stop_grace_period: 5m
  shm_size: 256mb
  healthcheck:
    test: [CMD, pg_isready, --quiet]
    interval: 5s
    start_period: 5m

services:
  node1:
    <<: *node
    hostname: node1
    command: [init, main, --foreground, --address, node1, --file, /var/lib/patroni-raft/main.yml, --token-file, /var/lib/patroni-raft-join/token]
    volumes: [node1-data:/var/lib/postgresql, node1-raft:/var/lib/patroni-raft, join:/var/lib/patroni-raft-join]
    ports: ["127.0.0.1:5441:5432", "127.0.0.1:8011:8008"]
  node2:
    <<: *node
    hostname: node2
    command: [join, --foreground, --address, node2, --file, /var/lib/patroni-raft/main.yml, --token-file, /var/lib/patroni-raft-join/token]
    volumes: [node2-data:/var/lib/postgresql, node2-raft:/var/lib/patroni-raft, join:/var/lib/patroni-raft-join]
    ports: ["127.0.0.1:5442:5432", "127.0.0.1:8012:8008"]
  node3:
    <<: *node
    hostname: node3
    command: [join, --foreground, --address, node3, --file, /var/lib/patroni-raft/main.yml, --token-file, /var/lib/patroni-raft-join/token]
    volumes: [node3-data:/var/lib/postgresql, node3-raft:/var/lib/patroni-raft, join:/var/lib/patroni-raft-join]
    ports: ["127.0.0.1:5443:5432", "127.0.0.1:8013:8008"]

volumes:
  join:
  node1-data:
  node1-raft:
  node2-data:
  node2-raft:
  node3-data:
  node3-raft:
