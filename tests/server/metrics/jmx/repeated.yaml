# Several beans give these names. Only the last has no two series with the same labels.
rules:
  - pattern: '<>(Leader|InitLimit):'
    name: zk_$1
  - pattern: 'name1=replica\.(\d+)><>(LearnerType|Name):'
    name: zk_text
    value: 1
    labels: {member: "$1"}
  - pattern: 'name1=replica\.(\d+)><>QuorumAddress:'
    name: zk_member
    value: 1
    labels: {member: "$1"}
