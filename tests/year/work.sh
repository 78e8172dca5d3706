# A day's work of one organisation. Its objects are named after $DAY; the Deployment "$DAY" stays, for an audit.
image=docker.io/library/busybox:1.36
program='trap exit TERM; sleep 99999 & wait'
soon() { for _ in $(seq 90); do if eval "$1" > /dev/null 2>&1; then return; fi; sleep 2; done; echo "never: $1" >&2; return 1; }
done_with() { echo "$1 after $SECONDS s"; }

kubectl create cronjob $DAY-cron --image $image --schedule '* * * * *' -- true
kubectl create deployment $DAY --image $image -- sh -c "$program"
kubectl rollout status deployment/$DAY --timeout 3m
done_with apply
kubectl scale deployment/$DAY --replicas 2
kubectl wait deployment/$DAY --for 'jsonpath={.status.readyReplicas}=2' --timeout 3m
done_with scale
kubectl set env deployment/$DAY VERSION=2
kubectl rollout status deployment/$DAY --timeout 3m
done_with rollout

git init -qb main git/$DAY
kubectl create configmap $DAY-git --from-literal day=$DAY --dry-run=client -o yaml > git/$DAY/note.yaml
git -C git/$DAY add .
git -C git/$DAY -c user.name=year -c user.email=year@example.org commit -qm "Add a note"
veil apply -f - <<END
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata: { name: $DAY }
spec: { url: "file://$PWD/git/$DAY", ref: { branch: main }, interval: 10s }
---
apiVersion: veil.dev/v1alpha1
kind: TaskPool
metadata: { name: $DAY-pool }
spec: { selector: app=$DAY-task, maxSlots: 1, slot: { cpu: 250m, memory: 512Mi } }
END
soon "kubectl get configmap $DAY-git"
done_with Git
kubectl run $DAY-task --image $image --restart Never --labels app=$DAY-task --command -- true
kubectl wait pod/$DAY-task --for 'jsonpath={.status.phase}=Succeeded' --timeout 3m
test "$(kubectl get workload/$DAY-task -o 'jsonpath={.status.taskPool.name}')" = $DAY-pool
done_with task
soon "kubectl get cronjob $DAY-cron -o 'jsonpath={.status.lastSuccessfulTime}' | grep ."
done_with CronJob

kubectl delete --timeout 3m cronjob/$DAY-cron pod/$DAY-task taskpool/$DAY-pool gitsource/$DAY configmap/$DAY-git
done_with delete
