// Package bpf steers frames between the ports of a switch with two small eBPF programs. The programs are written as
// assembly instructions in Go, so they need no compiler or object files.
//
// The "pair program" runs on the ingress of a port. It looks up the rule for the frame's directed pair of source and
// destination port: pass (continue to the bridge), drop, or wire (redirect to the TAP of the userspace link emulator,
// which delays frames). The "out program" runs on the frames that the link emulator writes to its TAP, and sends each
// frame to its destination port. Both programs update counters.
//
// A frame's pair of ports is read from its MAC addresses; see [PortMAC]. Broadcast and multicast frames have no pair
// and are dropped, so that a partition is complete. Address resolution does not need such frames, because every node
// has permanent neighbour entries for all other nodes.
//
// The programs are attached to the device's clsact hook by netlink, not as TCX links. Attaching a TCX link waits for an
// RCU grace period under the lock that all of the system's network configuration shares (8 to 16 ms per port, compared
// with 0.15 ms), and closing the link waits for another grace period. A link is also detached when the process that
// created it exits, so a crash would heal a partition.
package bpf
