# Lower case, and a cached rule that expects digits and so never matches.
lowercaseOutputName: true
lowercaseOutputLabelNames: true
whitelistObjectNames: ["org.apache.ZooKeeperService:*"]
blacklistObjectNames: ["*:name1=Connections,*", "*:name3=Connections,*"]
rules:
  - pattern: '<>(\w+): (\d+)'
    name: never_$1
    cache: true
  - pattern: '([a-z]+)\d*, name\d=InMemoryDataTree><>(\w+)'
    name: zookeeper_$2
    attrNameSnakeCase: true
    labels: {Greedy: "$1"}
  - pattern: 'name1=replica.(\d+)><>(\w+)'
    name: zookeeper_replica_$2
    cache: true
    labels: {replicaId: "$1"}
  - pattern: '<>(\w+)'
    name: zookeeper_$1
    cache: true
