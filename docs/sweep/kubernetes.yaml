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
  completions: 4 # as in --shard
  parallelism: 4
  backoffLimitPerIndex: 2 # needs Kubernetes 1.29; a shard that fails ends no other
  podFailurePolicy:
    rules:
      - action: Ignore # an evicted pod resumes its shard
        onPodConditions: [{type: DisruptionTarget}]
      - action: FailIndex # a retry would repeat a verdict, or a mistake in the sweep
        onExitCodes: {containerName: brownout, operator: In, values: [1, 2, 3, 4]}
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
          command:
            - sh
            - -c
            # The nodes' data lie below --out, so that is a local disk. The shared volume gets a copy.
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              mkdir -p /results/$shard && cp -R /results/$shard /scratch || exit 5
              brownout sweep /sweep/sweep.yaml --shard $shard/4 --out /scratch/$shard &
              trap 'kill $!; wait $!' INT TERM
              wait $!
              code=$?
              cp -R /scratch/$shard /results || exit 5
              exit $code
          securityContext: {privileged: true}
          resources:
            requests: {cpu: "2", memory: 4Gi}
          volumeMounts:
            - {name: sweep, mountPath: /sweep}
            - {name: results, mountPath: /results}
            - {name: scratch, mountPath: /scratch}
      volumes:
        - name: sweep
          configMap: {name: brownout-sweep}
        - name: scratch
          emptyDir: {}
        - name: results
          persistentVolumeClaim: {claimName: brownout-results} # ReadWriteMany
