{
  "lowercaseOutputName": true,
  "includeObjectNames": ["org.apache.ZooKeeper*:*"],
  "excludeObjectNames": [
    "*:name1=Connections,*",
    "*:name3=Connections,*",
    "*:name0=ReplicatedServer_id?,name1=replica.3"
  ],
  "rules": [{"pattern": ".*"}]
}
