package network

import (
	"os"

	"brownout/internal/sys/link"
)

// limitBackoff makes TCP in a namespace retransmit at least once a second. By default it doubles each wait, so a
// connection can stay silent after a partition for as long as the partition has lasted.
//
// It does nothing before Linux 6.15, or if the namespace's settings cannot be changed.
func limitBackoff(ns *os.File) {
	_ = link.SetSysctls(ns,
		link.SysctlSetting{Path: "ipv4/tcp_rto_max_ms", Value: "1000"},
		// TCP gives up after a number of retries. With their highest values, that still takes minutes.
		link.SysctlSetting{Path: "ipv4/tcp_retries2", Value: "255"},
		link.SysctlSetting{Path: "ipv4/tcp_syn_retries", Value: "127"})
}
