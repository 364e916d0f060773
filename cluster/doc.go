// Package cluster runs the nodes of a distributed system on one Linux host, isolated from each other, so that faults
// can be injected into single nodes and links. [Up] starts a cluster from a [Config], and [Cluster.Down] removes it.
// Both need root.
//
// Each [Node] has its own network, PID, mount, UTS and IPC namespaces, cgroup and disk. A private [network.Switch]
// connects the nodes to each other and to the clients. Nodes come in groups ([Group]), and a group's [Target] supplies
// the program that its nodes run.
//
// The package provides the mechanisms that faults use, such as [Node.Kill], [Node.SetDisk] and
// [network.Switch.Impair]. The caller decides which fault to inject and when.
//
// This package is the supervisor, the process that called [Up]. It creates a node's namespaces in sandbox_linux.go, by
// starting package internal/sandbox as the node's pid 1, and its cgroup in provision_linux.go. process_linux.go starts
// and kills the target, ready_linux.go waits for it, leaders_linux.go follows the leader, and disk_linux.go sends disk
// faults to pid 1.
//
// The supervisor starts its helper processes by executing [Config.Exe], which must call [RunHelper] first.
//
// If the supervisor is killed, the kernel kills each init process, and the namespaces and their mounts disappear with
// the processes that held them. The reaper then removes the run's cgroups and its AppArmor namespace, and "brownout
// clean" removes anything else that is left. The nodes' logs and data are stored in the run directory, [Config.Dir].
package cluster
