#!/bin/sh
# Four shards of a sweep, each on its own machine: sbatch slurm.sh sweep.yaml
# then: brownout merge results --out all
#SBATCH --job-name=brownout
#SBATCH --array=1-4
#SBATCH --exclusive
#SBATCH --requeue
# Unless jobs run as root, sudo must be allowed for brownout without a password. sudo drops the array's variables.
[ "$(id -u)" -eq 0 ] && sudo= || sudo="sudo -n"
shard=$((SLURM_ARRAY_TASK_ID - SLURM_ARRAY_TASK_MIN + 1))

# The nodes' data lie below --out, so that is a local disk. A requeued task resumes from the copy in results/.
scratch=$(mktemp -d -p /var/tmp) || exit 5
mkdir -p "results/$shard" && cp -R "results/$shard" "$scratch" || exit 5

$sudo brownout sweep "$1" --shard "$shard/$SLURM_ARRAY_TASK_COUNT" --out "$scratch/$shard" &
trap 'kill $!; wait $!' INT TERM
wait $!
code=$?

cp -R "$scratch/$shard" results && rm -rf "$scratch" || exit 5
exit $code
