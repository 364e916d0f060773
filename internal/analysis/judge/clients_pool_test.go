package judge

import (
	"strings"
	"testing"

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
		rec := newSmallRecord(t)
		rec.plan.Load.Clients = 16
		rec.plan.Load.MaxClients = tt.maxClients
		rec.testbed.load = tt.load
		assertEqual(t, tt.name, rec.poolSize(), tt.want)
	}
}

func TestMoreClientsAreAdvisedOnlyIfThePoolCouldHaveThem(t *testing.T) {
	for bound, want := range map[run.ClientLimit]bool{
		run.LimitFixedPool: true, run.LimitConnections: false, run.LimitHost: false,
	} {
		rec := newSmallRecord(t)
		rec.history.anyUnsent = true
		rec.testbed.load = &run.LoadData{Pool: &run.PoolData{Bound: bound}}

		assertEqual(t, string(bound), rec.moreClientsWouldHelp(), want)
		assertEqual(t, string(bound)+": advice", strings.Contains(rec.clientWaitAdvice(nil), "more clients"), want)
	}
}

func TestResultStatesWhatLimitedTheCapacitySearchAndThePool(t *testing.T) {
	rec := newSmallRecord(t)
	rec.testbed.loadStart = &run.LoadStartData{CapacityClients: 64, CapacityBound: run.LimitHost}
	rec.testbed.load = &run.LoadData{Pool: &run.PoolData{Bound: run.LimitConnections, Clients: 87}}

	got := rec.assessLoad(nil)
	assertEqual(t, "capacity", []any{got.CapacityClients, got.CapacityBound}, []any{64, run.LimitHost})
	assertEqual(t, "pool", []any{got.PoolClients, got.PoolBound}, []any{87, run.LimitConnections})
}
