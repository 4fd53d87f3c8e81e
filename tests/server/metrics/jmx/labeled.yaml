# One rule per bean, with the member and its role as labels.
rules:
  - pattern: 'ZooKeeperService<name0=ReplicatedServer_id\d+><>(\w+)'
    name: zk_ensemble_$1
    type: GAUGE
  - pattern: 'ZooKeeperService<name0=\w+, name1=replica\.(\d+)><>(State|LearnerType|Name): (.+)'
    name: zk_member_$2
    value: 1
    labels: {member: "$1", text: "$3"}
  - pattern: 'ZooKeeperService<name0=\w+, name1=replica\.(\d+)><>(Quorum|Election)Address: (.+)'
    name: zk_member_address
    value: 1
    labels: {member: "$1", "$2": "$3"}
  - pattern: 'ZooKeeperService<name0=\w+, name1=replica\.(\d+)><>(\w+)'
    name: zk_member_$2
    type: GAUGE
    labels: {member: "$1"}
  - pattern: 'ZooKeeperService<name0=\w+(?:, name1=replica\.(\d+), name2=(\w+))?><>(Packets\w+)'
    name: zk_$3
    type: COUNTER
    labels: {member: "$1", Role: "$2"}
  - pattern: 'ZooKeeperService<name0=\w+(?:, name1=replica\.(\d+), name2=(\w+))?><>(\w+)Timeout'
    name: zk_$3Timeout_seconds
    valueFactor: 0.001
    labels: {member: "$1", Role: "$2"}
  - pattern: 'ZooKeeperService<name0=\w+(?:, name1=replica\.(\d+), name2=(\w+))?><>(\w+)'
    name: zk_$3
    type: GAUGE
    labels: {member: "$1", Role: "$2"}
  - pattern: 'name\d=InMemoryDataTree\>\<\>(\w+)'
    name: zk_tree_$1
    help: "The tree's $1."
