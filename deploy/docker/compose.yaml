# Three members on one machine, for development. In the root of the repository:
#
#     cargo xtask dist
#     docker compose -f deploy/docker/compose.yaml up --build --wait
#     rookeeper status --server localhost:2181,localhost:2182,localhost:2183
name: rookeeper

x-member: &member
  image: rookeeper:local
  pull_policy: never
  restart: unless-stopped
  user: "1000:1000"
  read_only: true
  tmpfs: [/conf]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, /healthcheck.sh, --ready]
    interval: 5s

x-environment: &environment
  ZOO_SERVERS: server.1=zoo1:2888:3888;2181 server.2=zoo2:2888:3888;2181 server.3=zoo3:2888:3888;2181
  ZOO_4LW_COMMANDS_WHITELIST: srvr,ruok,mntr,conf
  ZOO_AUTOPURGE_PURGEINTERVAL: "1"

services:
  zoo1:
    <<: *member
    # Only one service builds the image, because parallel builds of one tag can fail.
    build:
      context: ../..
      dockerfile: deploy/docker/Dockerfile
    hostname: zoo1
    environment:
      <<: *environment
      ZOO_MY_ID: "1"
    ports: ["127.0.0.1:2181:2181"]
    volumes: ["data1:/data", "datalog1:/datalog"]
  zoo2:
    <<: *member
    hostname: zoo2
    environment:
      <<: *environment
      ZOO_MY_ID: "2"
    ports: ["127.0.0.1:2182:2181"]
    volumes: ["data2:/data", "datalog2:/datalog"]
  zoo3:
    <<: *member
    hostname: zoo3
    environment:
      <<: *environment
      ZOO_MY_ID: "3"
    ports: ["127.0.0.1:2183:2181"]
    volumes: ["data3:/data", "datalog3:/datalog"]

volumes:
  data1:
  data2:
  data3:
  datalog1:
  datalog2:
  datalog3:
