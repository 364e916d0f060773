#!/bin/sh
# Four shards of a sweep, each on its own machine: sbatch slurm.sh sweep.yaml
# then: brownout merge results --out all
#SBATCH --job-name=brownout
#SBATCH --array=1-4
#SBATCH --exclusive
#SBATCH --requeue
# Unless jobs run as root, sudo must be allowed for brownout without a password. sudo drops the array's variables.
[ "$(id -u)" -eq 0 ] && sudo= || sudo="sudo -n"
exec $sudo brownout sweep "$1" --shard "$((SLURM_ARRAY_TASK_ID - SLURM_ARRAY_TASK_MIN + 1))/$SLURM_ARRAY_TASK_COUNT" \
	--out "results/$SLURM_ARRAY_TASK_ID"
