apiVersion: v1
kind: Pod
metadata: {name: jvm}
spec:
  nodeSelector: {veil.dev/organisation: lab}
  restartPolicy: Never
  containers:
    - name: main
      image: veil.dev/guests:1
      resources: {limits: {cpu: 250m, memory: 512Mi}}
      command: [bash, -ec]
      args:
        - |
          cat > /tmp/Sizes.java <<END
          public class Sizes {
            public static void main(String[] arguments) throws Exception {
              var ended = new java.util.concurrent.atomic.AtomicInteger();
              for (int number = 0; number < 200; number++) {
                var thread = new Thread(ended::incrementAndGet);
                thread.start();
                thread.join();
              }
              var runtime = Runtime.getRuntime();
              System.out.println(runtime.availableProcessors() + " " + (runtime.maxMemory() >> 20) + " " + ended);
            }
          }
          END
          exec java /tmp/Sizes.java
