config:
  # Behind a sidecar, all clients have one address, so the default would admit 60 per member.
  maxClientCnxns: 0
# The members reach each other before they are ready, so that traffic bypasses the sidecar.
podAnnotations:
  traffic.sidecar.istio.io/excludeInboundPorts: "2182,2888,3888"
  traffic.sidecar.istio.io/excludeOutboundPorts: "2182,2888,3888"
jobPodAnnotations:
  # A sidecar that is an ordinary container keeps a job from completing.
  sidecar.istio.io/nativeSidecar: "true"
  traffic.sidecar.istio.io/excludeOutboundPorts: "2182"
