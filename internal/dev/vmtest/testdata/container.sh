#!/bin/sh
# container.sh COMMAND...: run a command as a privileged container's first process. It has its own cgroup, which it sees
# as the root, its own PID and mount namespaces, and no securityfs. The script fails if anything stays in the cgroup.
set -eu
group=/sys/fs/cgroup/container
case ${STAGE:-host} in
host)
	echo +cpu +cpuset +io +memory +pids >/sys/fs/cgroup/cgroup.subtree_control
	mkdir $group
	trap 'rmdir $group || exit 1' EXIT
	STAGE=join unshare --pid --fork --mount-proc sh "$0" "$@"
	;;
join)
	echo 0 >$group/cgroup.procs
	STAGE=mount exec unshare --cgroup sh "$0" "$@"
	;;
mount)
	umount /sys/fs/cgroup /sys/kernel/security
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	exec "$@"
	;;
esac
