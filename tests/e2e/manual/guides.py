"""Lists the pages whose `console` blocks `test_guides.py` types, and how it undoes each."""

GUIDES = {
    "how-to/try-a-founded-cluster.md": "veil delete workload/spread",
    "how-to/run-a-workload.md": "veil delete workload/reporter secret/reports",
    "how-to/come-from-kubernetes.md": "veil delete -f wiki.yaml -f mailer.yaml",
    "how-to/connect-workloads.md": "veil delete -f prices.yaml -f policy.yaml",
    "how-to/publish-a-port.md": "veil delete -f tickets.yaml",
    "how-to/publish-a-web-site.md": "veil delete -f news.yaml",
    "how-to/place-replicas.md": """veil delete -f training.yaml
        kubectl patch namespaces.veil.dev clinic --type merge -p 'spec: {organisations: null}'""",
    "how-to/keep-data.md": "veil delete -f recipes.yaml",
    "how-to/back-up-and-restore.md": "veil delete -f diary.yaml",
    "how-to/run-many-tasks.md": "kubectl delete pod red green blue; veil delete -f pool.yaml",
    "how-to/share-a-namespace.md": "veil delete -f survey.yaml -n project; veil delete namespace/project",
    "how-to/hide-names.md": "veil delete -f scan.yaml -n ward; veil delete namespace/ward",
    "how-to/audit-a-placement.md": "veil delete -f ledger.yaml",
    "how-to/find-out-what-is-wrong.md": "veil delete workload hungry broken",
    "how-to/count-what-you-lend.md": "veil --kubeconfig ~/.veil/dev/nodes/lab/kubeconfig delete -f simulation.yaml",
    "how-to/offer-a-dataset.md": """veil --kubeconfig ~/.veil/dev/nodes/lab/kubeconfig delete -f census.yaml
        rm $VEIL_DIR/datasets.yaml""",
    "how-to/review-results.md": """veil --kubeconfig ~/.veil/dev/nodes/lab/kubeconfig delete -f ages.yaml
        rm $VEIL_DIR/datasets.yaml""",
    "how-to/lend-a-share.md": "veil lend cpu=50%,memory=50% --to all --data all --quota city:unlimited --longest-stay unlimited",
    "how-to/give-roles.md": "veil delete -f lister.yaml",
    "how-to/sign-in.md": "veil token revoke $(veil token list | grep -o '^dashboard[^ ]*')",
    "how-to/back-up-a-node.md": "rm node.backup.age passphrase",
    "how-to/vote-on-a-change.md": """veil policy set --transcript-retention-s 86400
        veil policy set --transcript-retention-s 86400 --dir ~/.veil/dev/nodes/lab""",
    "how-to/rotate-keys.md": "",
    "how-to/choose-a-runtime.md": "",
    "reference/kustomization.md": "",
}
