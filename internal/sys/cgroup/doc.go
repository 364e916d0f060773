// Package cgroup creates, limits, freezes and measures cgroups on hosts with cgroup v1, v2 or both.
//
// A [Host] locates each controller from /proc/self/mountinfo and /proc/self/cgroup, and verifies it with statfs. The
// layout of /sys/fs/cgroup is not a reliable guide: writes to a tmpfs there succeed without effect, controllers can be
// split between v1 and v2, and a container sees its own cgroup as the root.
//
// A [Group] is a cgroup with the same name in every hierarchy that brownout uses, so callers need not know which
// hierarchy has a controller. Every write is read back, since the kernel may round, clamp or inherit a value. A
// [Reader] only reads statistics.
//
// The package uses containerd/cgroups where possible. It adds support for controllers that are split between versions,
// for unusual mount points, and for waiting until a group is frozen or empty.
//
// The package changes only cgroups whose names begin with [Prefix], and on v2 the cgroup.subtree_control of their
// parent. In a container on a v2-only host, it moves that parent's processes to [ContainerLeaf] while runs are active.
// placement_linux.go chooses that parent, so that the caller's limits hold for the groups.
package cgroup

// Prefix begins the name of every group that this package creates or removes.
const Prefix = "bo-"
