// Package cluster runs the nodes of a target on one host, each with its own network, PID, mount, UTS and IPC
// namespaces, cgroup and disk, on one private switch. Nodes come in groups ([Group]), each with its own [Target]. The
// package knows nothing of faults.
//
// A node's sandbox has an init process ([InitMain]) that builds a root directory from tmpfs and read-only views of the
// host, serves the node's disk, starts the target as an unprivileged user, and reaps. It takes requests from the
// supervisor, the caller of [Up], over a socket pair. Only the target is in the node's cgroup, so limits and freezers
// affect nothing else.
//
// Only empty cgroups outlive the supervisor: namespaces are held by processes and open files, mounts are inside mount
// namespaces, and init dies with its parent thread. [ReaperMain] or "brownout clean" removes the cgroups. No file is
// created outside the run directory.
package cluster
