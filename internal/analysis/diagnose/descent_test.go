package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestWaitForAPeerIsDividedBetweenLinkAndPeer(t *testing.T) {
	const wait = 100e6
	peer := run.Endpoint{Node: "db", Addr: "10.0.0.2:5432"}
	healthy := linkStats{baseRTT: wait / 4, probesSent: 100}
	lossy := linkStats{baseRTT: wait / 4, probesSent: 100, probesLost: 10}
	for _, tt := range []struct {
		name       string
		why        string
		link       linkStats
		wantOnLink float64
	}{
		{"a reply on a healthy link", "", healthy, wait / 4},
		{"a reply on a lossy link", "", lossy, wait / 4},
		{"no reply on a healthy link", run.WhyNoReply, healthy, wait / 4},
		{"no reply on a lossy link", run.WhyNoReply, lossy, wait},
		{"a connect on a healthy link", run.WhyConnect, healthy, wait / 2},
		{"a connect on a lossy link", run.WhyConnect, lossy, wait},
	} {
		calls := run.Calls{Count: 1, NS: wait, Connects: 1, ConnectNS: wait / 2}
		walk := &callGraphWalk{costs: map[costSite]*siteCost{}, clusterTraffic: &clusterTraffic{
			nodes: map[string]*nodeTraffic{"app": {calls: map[run.Endpoint]run.Calls{peer: calls}}},
			links: map[linkEnds]linkStats{newLinkEnds("app", "db"): tt.link},
		}}
		walk.attributeCall([]string{clientEnd, "app"}, measuredWait{
			RequestWait: run.RequestWait{State: run.StatePeer, Why: tt.why, Peer: peer},
			ns:          wait,
		})
		onLink := walk.costs[costSite{run.OnLink, "app", "db"}]
		if onLink == nil || onLink.ns != tt.wantOnLink || walk.latency != wait {
			t.Errorf("%s: %+v on the link and %g ns in all, want %g and %g", tt.name, onLink, walk.latency,
				tt.wantOnLink, wait)
		}
	}
}
