# This indexed Kubernetes Job runs one pod per shard. The image must contain the workspace, Rust and
# the tool, and the volume must be `ReadWriteMany`. Exit codes 1 (failed) and 4 (incomplete) count
# as success, so that a failed model does not restart its pod.
#
# $ kubectl apply -f models.yaml
# $ kubectl wait --for=condition=complete job/models --timeout=30m
# $ kubectl apply -f models-merge.yaml && kubectl wait --for=condition=complete job/models-merge
apiVersion: batch/v1
kind: Job
metadata:
  name: models
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  backoffLimitPerIndex: 1
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: shard
          image: registry.example/workspace-with-rust
          env:
            - { name: N, value: "4" }
          command: [sh, -c]
          args:
            - >-
              cargo interlock model run --shard $JOB_COMPLETION_INDEX/$N
              --message-format json=/results/$JOB_COMPLETION_INDEX.jsonl;
              code=$?; [ $code -eq 1 ] || [ $code -eq 4 ] || exit $code
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: model-results }
