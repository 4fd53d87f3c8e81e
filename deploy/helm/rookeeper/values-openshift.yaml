# OpenShift assigns the ids from the namespace's range, and refuses others.
podSecurityContext:
  runAsUser: null
  runAsGroup: null
  fsGroup: null
