"""The real kustomize, helm and sops turn files into manifests. Veil gathers their input, and they see nothing else."""
