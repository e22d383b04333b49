# A second Job merges the results. Its exit code is the outcome of the run:
apiVersion: batch/v1
kind: Job
metadata:
  name: models-merge
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: merge
          image: registry.example/workspace-with-rust
          command: [sh, -c, "cargo interlock model run --merge /results/*.jsonl"]
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: model-results }
