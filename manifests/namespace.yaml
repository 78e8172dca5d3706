# A namespace of its own. Its home node is the node that you apply it to; homePeers names up to three.
apiVersion: veil.dev/v1alpha1
kind: Namespace
metadata:
  name: team-a
# spec:
#   homePeers: [12D3KooW…]    # the `peerID` of nodes in `veil get nodes -o yaml`
#   viewers: ["0x…"]          # their `operator` there
