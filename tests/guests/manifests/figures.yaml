apiVersion: v1
kind: Pod
metadata: {name: figures}
spec:
  nodeSelector: {veil.dev/organisation: lab}
  restartPolicy: Never
  containers:
    - name: main
      image: veil.dev/guests:1
      resources: {limits: {memory: 256Mi}}
      command: [python3, -c]
      args:
        - |
          import json, psutil, re, subprocess, time
          numa = subprocess.check_output(["hwloc-info", "numa:0"], text=True)
          busy = subprocess.Popen(["sh", "-c", "while :; do :; done"])
          print(json.dumps({
              "age_s": time.time() - psutil.Process(busy.pid).create_time(),
              "hwloc": int(re.search(r"local memory = (\d+)", numa)[1]),
              "psutil": psutil.virtual_memory().total,
              "busy": [psutil.cpu_percent(1) for _ in range(6)],
              "ping": subprocess.run(["ping", "-c", "1", "127.0.0.1"], stdout=subprocess.DEVNULL).returncode,
          }))
