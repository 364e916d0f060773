package profile

import (
	"testing"
	"time"

	"brownout/internal/run"
)

func TestThePoolIsBlamedOnlyIfMoreClientsCouldChangeTheOutcome(t *testing.T) {
	const pool = run.LimitConnections
	for _, tt := range []struct {
		name, limit              string
		latency, serviceTime     time.Duration
		overLimitBy, collapsedBy run.ClientLimit
	}{
		{"a wait breaks the limit", "", 57 * ms, 48 * ms, pool, ""},
		{"a slight wait at the limit", "", 54 * ms, 48 * ms, "", ""},
		{"the store breaks the limit anyway", "", 500 * ms, 52 * ms, "", ""},
		{"only the collapse comes from waiting", "", 1500 * ms, 125 * ms, "", pool},
		{"the store is slower than the timeout", "", 2500 * ms, 1100 * ms, "", ""},
		{"errors from waiting", "errors < 1%", 1500 * ms, 125 * ms, pool, pool},
	} {
		got, _ := recordedTrial{
			role: Leader, limit: tt.limit, latency: slowBetween(0, testHold, tt.latency),
			waitsForClients: true, serviceTime: tt.serviceTime, poolBound: pool,
		}.measure(t)
		if !got.OverLimit || got.OverLimitBy != tt.overLimitBy || got.CollapsedBy != tt.collapsedBy {
			t.Errorf("%s: %+v", tt.name, got)
		}
	}
}

func TestRequestsSentAfterTheHealDoNotExcuseTheStore(t *testing.T) {
	got, _ := recordedTrial{role: Leader, latency: stalledUntil(testHold), waitsForClients: true}.measure(t)
	if !got.OverLimit || got.Goodput >= CollapseGoodput || got.OverLimitBy != "" || got.CollapsedBy != "" {
		t.Errorf("%+v, want harm that the store has caused", got)
	}
}

func TestAThresholdThatThePoolSetsIsABoundUnlessThePoolIsFixed(t *testing.T) {
	delay := searchOne(t, leaderDelay, simulatedCell{tolerated: 22, collapse: 180, collapsedBy: run.LimitConnections})
	if got := delay.Collapse; got.State != Bounded || got.BoundedBy != run.LimitConnections || got.Value > 170 {
		t.Errorf("collapse %+v, want a bound below 180", got)
	}
	if delay.Tolerated.State != Found {
		t.Errorf("tolerated %+v, want a threshold", delay.Tolerated)
	}

	limit := searchOne(t, leaderBandwidth, simulatedCell{tolerated: 7, collapse: 1.4, collapsedBy: run.LimitHost})
	if got := limit.Collapse; got.State != Bounded || got.Value < 1.5 || limit.Tolerated.Follows != FollowsLoad {
		t.Errorf("%+v and %+v, want a threshold that follows the load, and a bound above 1.4", limit.Tolerated, got)
	}

	fixed := searchOne(t, leaderDelay, simulatedCell{tolerated: 22, collapse: 180, collapsedBy: run.LimitFixedPool})
	if got := fixed.Collapse; got.State != Found || !got.ClientLimited {
		t.Errorf("collapse %+v, want a threshold of the fixed pool", got)
	}

	if pairs := Compare([]Results{{Cells: []Cell{delay}}, {Cells: []Cell{fixed}}}).Pairs; len(pairs) != 2 {
		t.Errorf("a bound was compared with a threshold: %+v", pairs)
	}
}

func TestOnlyAnExplicitNumberOfClientsFixesThePool(t *testing.T) {
	for load, want := range map[string]int{"{closed: true}": 0, "{closed: true, clients: 16}": 16, "{clients: 7}": 7} {
		if got := mustDesign(t, defaultOptions("workload.load="+load)).fixedClients; got != want {
			t.Errorf("%s: %d fixed clients, want %d", load, got, want)
		}
	}
}

func TestARecoveryIsMarkedOnlyIfItsRequestsWaitedForClients(t *testing.T) {
	for _, waits := range []bool{true, false} {
		got, _ := recordedTrial{
			role: Leader, latency: slowBetween(0, testHold+time.Second, 200*ms), waitsForClients: waits,
		}.measure(t)
		if got.Recovery != time.Second || got.RecoveryIncludesBacklog != waits {
			t.Errorf("waits for clients: %v; got %+v", waits, got)
		}
	}
}
