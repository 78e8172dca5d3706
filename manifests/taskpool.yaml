# Pods and Jobs with the label app=task run in these slots, with no transaction and no decision of their own.
# Without a selector, the pool gets every Pod and Job of its namespace that runs to completion.
apiVersion: veil.dev/v1alpha1
kind: TaskPool
metadata:
  name: tasks
spec:
  selector: app=task
  maxSlots: 2
  slot: {cpu: 250m, memory: 512Mi}
