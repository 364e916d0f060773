package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestPoolSizeIsWhatThePoolReached(t *testing.T) {
	limited := &run.PoolData{Bound: run.LimitConnections, Clients: 87}
	for _, tt := range []struct {
		name       string
		maxClients int
		load       *run.LoadData
		want       int
	}{
		{"a fixed pool", 0, &run.LoadData{MaxInFlight: 20}, 16},
		{"a pool that grew", 256, &run.LoadData{MaxInFlight: 100}, 100},
		{"a pool that did not need to", 256, &run.LoadData{MaxInFlight: 3}, 16},
		{"a connection limit", 256, &run.LoadData{MaxInFlight: 100, Pool: limited}, 87},
		{"an older report", 256, &run.LoadData{}, 256},
		{"no report", 256, nil, 256},
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.Plan.Load.Clients = 16
		rec.Plan.Load.MaxClients = tt.maxClients
		rec.Testbed.Load = tt.load
		judgetest.AssertEqual(t, tt.name, poolSize(rec), tt.want)
	}
}

func TestMoreClientsAreAdvisedOnlyIfThePoolCouldHaveThem(t *testing.T) {
	for bound, want := range map[run.ClientLimit]bool{
		run.LimitFixedPool: true, run.LimitConnections: false, run.LimitHost: false,
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.History.AnyUnsent = true
		rec.Testbed.Load = &run.LoadData{Pool: &run.PoolData{Bound: bound}}

		judgetest.AssertEqual(t, string(bound), moreClientsWouldHelp(rec), want)
		judgetest.AssertEqual(t, string(bound)+": advice", strings.Contains(clientWaitAdvice(rec, nil), "more clients"),
			want)
	}
}

func TestResultStatesWhatLimitedTheCapacitySearchAndThePool(t *testing.T) {
	rec := judgetest.NewSmallRecord(t)
	rec.Testbed.LoadStart = &run.LoadStartData{CapacityClients: 64, CapacityBound: run.LimitHost}
	rec.Testbed.Load = &run.LoadData{Pool: &run.PoolData{Bound: run.LimitConnections, Clients: 87}}

	got := assessLoad(rec, nil)
	judgetest.AssertEqual(t, "capacity", []any{got.CapacityClients, got.CapacityBound}, []any{64, run.LimitHost})
	judgetest.AssertEqual(t, "pool", []any{got.PoolClients, got.PoolBound}, []any{87, run.LimitConnections})
}
