// Package cluster runs the nodes of a distributed system on one Linux host, isolated from each other, so that faults
// can be injected into single nodes and links. [Up] starts a cluster from a [Config], and [Cluster.Down] removes it.
// Both need root.
//
// Each [Node] has its own network, PID, mount, UTS and IPC namespaces, cgroup and disk. A private [Switch] connects the
// nodes to each other and to the clients. Nodes come in groups ([Group]), and a group's [Target] supplies the program
// that its nodes run. The package provides the mechanisms that faults use, such as [Node.Kill], [Node.SetDisk] and
// [Switch.Impair]. The caller decides which fault to inject and when.
//
// A node runs in a sandbox. The sandbox's init process ([InitMain]) builds a root directory from tmpfs and read-only
// views of the host, serves the node's disk, starts the target without privileges on the host, and reaps child
// processes. Init takes requests over a socket pair from the supervisor, which is the process that called [Up]. Init
// stays outside the node's cgroup, so the node's limits and freezer do not affect it. The supervisor starts its helper
// processes by executing [Config.Exe], which must call [InitMain] if its first argument is "_init" and [ReaperMain] if
// it is "_reaper". The switch starts its link emulator likewise, with "_wire".
//
// If the supervisor is killed, the kernel kills each init process, and the namespaces and their mounts disappear with
// the processes that held them. [ReaperMain] then removes the run's cgroups and its AppArmor namespace, and "brownout
// clean" removes anything else that is left. The nodes' logs and data are stored in the run directory, [Config.Dir].
package cluster
