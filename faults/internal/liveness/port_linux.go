package liveness

import (
	"context"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/tcpdiag"
)

// PortSignal considers a node alive while a socket listens on its client port. It checks that through sock_diag,
// without connecting. A program that has never opened that port counts as alive while the node has a process.
var PortSignal = Signal{AbsencePhrase: "was not serving", GapNoun: "outage", watch: watchPort}

func watchPort(ctx context.Context, _ *cluster.Cluster, n *cluster.Node, m *Monitor) {
	listens := func() bool { return false }
	if server, ok := n.Target().(cluster.Server); ok {
		if diag, err := tcpdiag.Open(n.NetNS()); err == nil { // without sock_diag, only the process can be observed
			defer diag.Close()
			listens = diag.WatchPort(uint16(server.ClientPort()))
		}
	}
	hasPort := false
	m.poll(ctx, func() bool {
		open := listens()
		hasPort = hasPort || open
		if hasPort || !n.Running() {
			return open
		}
		pids, _ := n.Pids()
		// ignore the helper processes of faults
		return slices.ContainsFunc(pids, func(pid int) bool { return tenant.InNodePIDNamespace(n, pid) })
	})
}
