package cluster

import (
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
)

func TestNodesLimitTheirTCPBackoffOnlyOnRequest(t *testing.T) {
	needs.Host(t, needs.Root, needs.File("/proc/sys/net/ipv4/tcp_rto_max_ms"))

	for limitsBackoff, wantMillis := range map[bool]int{true: 1000, false: 120_000} {
		cfg, _ := testConfig(t, 1, testTarget{})
		cfg.LimitsBackoff = limitsBackoff
		c := startCluster(t, cfg)

		if got := maxRTOMillisOf(t, c.Nodes()[0]); got != wantMillis {
			t.Errorf("with LimitsBackoff %t, a socket waits up to %d ms, want %d", limitsBackoff, got, wantMillis)
		}
		if got := c.Network().TCP["tcp_rto_max_ms"]; got != strconv.Itoa(wantMillis) {
			t.Errorf("with LimitsBackoff %t, the manifest has %q ms, want %d", limitsBackoff, got, wantMillis)
		}
	}
}

// maxRTOMillisOf returns the longest retransmission timeout of a new socket in a node's namespace.
func maxRTOMillisOf(t *testing.T, n *Node) (millis int) {
	t.Helper()
	const tcpRTOMaxMS = 44 // TCP_RTO_MAX_MS

	must(t, netns.Do(n.NetNS(), func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)

		millis, err = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, tcpRTOMaxMS)
		return err
	}))
	return millis
}
