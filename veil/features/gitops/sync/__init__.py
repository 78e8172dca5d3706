"""Makes the cluster match a commit, through the API. Begin with :mod:`veil.features.gitops.sync.syncer`."""
