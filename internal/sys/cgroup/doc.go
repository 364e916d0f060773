// Package cgroup creates, limits, freezes and measures cgroups on hosts with cgroup v1, v2 or both.
//
// A [Host] locates each controller from /proc/self/mountinfo and /proc/self/cgroup, and verifies it with statfs. The
// layout of /sys/fs/cgroup proves nothing: writes to a tmpfs there succeed without effect, controllers can be split
// between v1 and v2, and a container sees its own cgroup as the root.
//
// A [Group] is one name in every hierarchy that brownout uses, so callers need not know where a controller is. Every
// write is read back, since the kernel rounds, clamps and inherits. A [Reader] only reads statistics.
//
// containerd/cgroups does the work where it can. This package adds controllers split between versions, unusual mount
// points, and waiting until a group is frozen or empty.
//
// The package changes only cgroups whose names begin with [Prefix], and on v2 the cgroup.subtree_control of their
// parent. In a container on a v2-only host, it moves that parent's processes to [Leaf] while runs are active.
package cgroup

// Prefix begins the name of every group that this package creates or removes.
const Prefix = "bo-"
