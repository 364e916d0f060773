// Package qdisc configures the kernel's network emulator (sch_netem; S. Hemminger, "Network Emulation with NetEm",
// 2005) on devices. It supports the attributes that vishvananda/netlink lacks: Gilbert-Elliott loss, distribution
// tables, nanosecond delays and the random seed.
package qdisc
