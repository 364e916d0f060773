package judge

import (
	"slices"
	"testing"

	"brownout/checker"
	"brownout/checker/watch"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestOnlySomeFaultKindsDisconnectClientsSilently(t *testing.T) {
	for _, tt := range []struct {
		kind, site string
		percent    float64
		cuts       bool
	}{
		{"net.partition", "n2>client", 0, true},
		{"net.partition", "n2>n1", 0, false},
		{"net.halfopen", "client>n2", 0, true},
		{"net.mtu", "n2>client", 0, true},
		{"net.delay", "client>n2", 0, false},
		{"net.loss", "client>n2", 1, false},
		{"net.loss", "client>n2", 90, true},
		{"power.loss", "n2", 0, true},
		{"process.kill", "n2", 0, false},
	} {
		fired := run.Event{T: 3, Type: run.FaultFired, Fault: "f1", Kind: tt.kind, Nodes: []string{tt.site}}
		fired.Requested = map[string]any{"percent": tt.percent}
		got := findSilentDisconnects(Run{Plan: &plan.Plan{}, Events: []run.Event{fired, {T: 5, Type: run.FaultHealed, Fault: "f1"}}})
		var want []watch.Cut
		if tt.cuts {
			want = []watch.Cut{{Span: checker.Span{Start: 3, End: 5}, Node: "n2", Fault: tt.kind}}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %+v", tt, got)
		}
	}
}

func TestFaultThatLeavesTCPWorkingDoesNotDisconnectClients(t *testing.T) {
	for kind, requested := range map[string]plan.Params{
		"net.partition": {"protocol": "udp"}, "net.mtu": {"icmp": true},
	} {
		if _, cuts := silentlyDisconnectedNode(run.Event{Kind: kind, Requested: requested}, "client>n2"); cuts {
			t.Errorf("%s with %v excuses a stalled watch", kind, requested)
		}
	}
}
