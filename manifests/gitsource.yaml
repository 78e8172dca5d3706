# Follow a folder of a Git repository and apply its newest commit. docs/reference/gitsource.md creates this repository.
# Outside a plain `veil dev`, the home node needs VEIL_GIT_PATHS=/tmp/shop.
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata:
  name: shop
spec:
  url: file:///tmp/shop
  ref: {branch: main}
  path: deploy
  interval: 10s
