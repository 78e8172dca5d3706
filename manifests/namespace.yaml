# A namespace of its own. Its home node is the node that you apply it to; homePeers names up to three.
apiVersion: veil.dev/v1alpha1
kind: Namespace
metadata:
  name: team-a
