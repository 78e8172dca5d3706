apiVersion: v1
kind: Pod
metadata: {name: mpi}
spec:
  nodeSelector: {veil.dev/organisation: city}
  restartPolicy: Never
  containers:
    - name: main
      image: veil.dev/guests:1
      resources: {requests: {memory: 64Mi}}
      command: [mpirun, --allow-run-as-root, --oversubscribe, -n, "2", python3, -c]
      args:
        - |
          from mpi4py import MPI
          world, message = MPI.COMM_WORLD, bytearray(400000)
          if world.rank:
              world.Send(b"x" * len(message), 0)
          else:
              world.Recv(message, 1)
              print("received", message.count(b"x"), "bytes")
