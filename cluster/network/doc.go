// Package network is the private switch between a cluster's nodes and its clients, and impairs its links.
//
// A [Switch] is a bridge in a network namespace of its own, with a veth pair to each port. An eBPF classifier on each
// port passes a frame, drops it, or diverts it. Latency, bandwidth limits and loss come from the userspace link
// emulator by default ([Switch.Impair], switch_linux.go, package internal/wire), or from the kernel's netem
// ([Switch.Emulate], netem_linux.go, package internal/sys/qdisc).
//
// filter_linux.go selects packets by protocol, port or size, flows_linux.go drops single connections, and
// tamper_linux.go notices if another program has changed the switch.
package network
