apiVersion: v2
name: rookeeper
description: A coordination service that replaces Apache ZooKeeper
type: application
home: https://github.com/rookeeper/rookeeper
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.25.0-0"
keywords: [zookeeper, coordination, consensus]
