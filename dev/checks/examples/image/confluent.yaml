# Three members as Kafka's Compose files define them for confluentinc/cp-zookeeper.
services:
  zoo1:
    image: ${IMAGE}
    environment:
      ZOOKEEPER_SERVER_ID: 1
      ZOOKEEPER_CLIENT_PORT: 12181
      ZOOKEEPER_TICK_TIME: 2000
      ZOOKEEPER_SERVERS: zoo1:12888:13888;zoo2:22888:23888;zoo3:32888:33888
      KAFKA_OPTS: -Dzookeeper.4lw.commands.whitelist=ruok
    volumes: ["data1:/var/lib/zookeeper/data", "log1:/var/lib/zookeeper/log"]
    healthcheck:
      test: cub zk-ready localhost:12181 10
  zoo2:
    image: ${IMAGE}
    environment:
      ZOOKEEPER_SERVER_ID: 2
      ZOOKEEPER_CLIENT_PORT: 22181
      ZOOKEEPER_TICK_TIME: 2000
      ZOOKEEPER_SERVERS: zoo1:12888:13888;zoo2:22888:23888;zoo3:32888:33888
      KAFKA_OPTS: -Dzookeeper.4lw.commands.whitelist=ruok
    volumes: ["data2:/var/lib/zookeeper/data", "log2:/var/lib/zookeeper/log"]
    healthcheck:
      test: cub zk-ready localhost:22181 10
  zoo3:
    image: ${IMAGE}
    environment:
      ZOOKEEPER_SERVER_ID: 3
      ZOOKEEPER_CLIENT_PORT: 32181
      ZOOKEEPER_TICK_TIME: 2000
      ZOOKEEPER_SERVERS: zoo1:12888:13888;zoo2:22888:23888;zoo3:32888:33888
      KAFKA_OPTS: -Dzookeeper.4lw.commands.whitelist=ruok
    volumes: ["data3:/var/lib/zookeeper/data", "log3:/var/lib/zookeeper/log"]
    healthcheck:
      test: cub zk-ready localhost:32181 10
volumes:
  data1:
  data2:
  data3:
  log1:
  log2:
  log3:
