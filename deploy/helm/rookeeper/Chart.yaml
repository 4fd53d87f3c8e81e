apiVersion: v2
name: rookeeper
description: A coordination service that replaces Apache ZooKeeper
type: application
home: https://github.com/rookeeper/rookeeper
version: 0.1.2
appVersion: "0.1.2"
kubeVersion: ">=1.25.0-0"
keywords: [zookeeper, coordination, consensus]
