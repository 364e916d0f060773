# Four shards of a sweep, each on its own machine:
#   kubectl create configmap brownout-sweep --from-file=sweep.yaml
#   kubectl apply -f kubernetes.yaml
#   brownout merge results --out all
apiVersion: batch/v1
kind: Job
metadata:
  name: brownout-sweep
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  backoffLimit: 8 # an evicted pod resumes its shard
  template:
    spec:
      restartPolicy: Never
      affinity: # two shards on one machine would slow each other down
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels: {batch.kubernetes.io/job-name: brownout-sweep}
              topologyKey: kubernetes.io/hostname
      containers:
        - name: brownout
          image: registry.example.org/brownout:latest # built from brownout's Containerfile
          command: [brownout, sweep, /sweep/sweep.yaml, --out, /results/$(JOB_COMPLETION_INDEX)]
          env:
            - {name: BROWNOUT_SHARDS, value: "4"} # as completions
          securityContext: {privileged: true}
          resources:
            requests: {cpu: "2", memory: 4Gi}
          volumeMounts:
            - {name: sweep, mountPath: /sweep}
            - {name: results, mountPath: /results}
      volumes:
        - name: sweep
          configMap: {name: brownout-sweep}
        - name: results
          persistentVolumeClaim: {claimName: brownout-results} # ReadWriteMany
