package judge

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// A testbed holds the recorded events about brownout itself, the host and the nodes.
type testbed struct {
	began    *run.LoadStartData
	cache    *run.CacheData // nil if the target has no cache
	violated *run.ViolatedData
	replicas []replica
	load     *run.LoadData // nil if the load generator did not report
	overhead *run.Overhead
	wire     *run.WireData // nil if there was no link emulator or it did not report
	hosts    []hostNoise
	stood    []nodeStood
	final    *run.FinalReadsData
	leaders  []leader   // sorted by time
	shards   int        // number of shards, derived from the leader events
	ended    *run.Event // the first testbed failure or unexpected node exit

	tool   *run.Tool // nil until a load tool has ended
	exits  []toolExit
	checks []checkRun

	failure *run.FailureData // set if the store did not start or recover
}

// A leaderEvent records the leader of a shard from the time at on. node is "" if the shard had no leader.
type leader struct {
	at    int64
	node  string
	shard int
	term  uint64
	many  []string // all leaders, if the replica set has several
}

// A replicaState is the state of one shard on a node.
type replica struct {
	node, why string // why explains a missing digest
	run.ReplicaData
}

// A hostNoise holds the measurements of the host in one phase.
type hostNoise struct {
	phase string
	run.HostData
}

// A nodeStall is a period in which a node did not run. node is "" for a stall of the supervisor, which monitors all
// nodes.
type nodeStood struct {
	node string
	run.StoodData
}

// parseTestbedEvents collects the data of the testbed's events. An error names the event whose data could not be
// decoded.
func testbedOf(events []run.Event) (t testbed, err error) {
	for _, e := range events {
		switch e.Type {
		case run.LoadStarted:
			t.began, err = unpack[run.LoadStartData](e)
		case run.CacheReport:
			t.cache, err = unpack[run.CacheData](e)
		case run.Violated:
			t.violated, err = unpack[run.ViolatedData](e)
		case run.ReplicaState:
			var d *run.ReplicaData
			if d, err = unpack[run.ReplicaData](e); err == nil {
				t.replicas = append(t.replicas, replica{e.Node, e.Text, *d})
			}
		case run.LoadEnded:
			t.load, err = unpack[run.LoadData](e)
		case run.ToolReport:
			t.tool, err = unpack[run.Tool](e)
		case run.ToolExited:
			var d *run.ToolExitData
			if d, err = unpack[run.ToolExitData](e); err == nil && d.Code != 0 {
				t.exits = append(t.exits, toolExit{e.T, *d})
			}
		case run.CheckRan:
			var d *run.CheckData
			if d, err = unpack[run.CheckData](e); err == nil {
				t.checks = append(t.checks, checkRun{e.Node, *d})
			}
		case run.OverheadReport:
			t.overhead, err = unpack[run.Overhead](e)
		case run.WireReport:
			t.wire, err = unpack[run.WireData](e)
		case run.FinalReads:
			t.final, err = unpack[run.FinalReadsData](e)
		case run.LeaderChanged:
			var d *run.LeaderData
			if d, err = unpack[run.LeaderData](e); err == nil {
				t.leaders = append(t.leaders, leader{e.T, e.Node, or0(d.Shard), d.Term, e.Nodes})
				t.shards = max(t.shards, or0(d.Shard)+1)
			}
		case run.TestbedFailed:
			if e.Kind != run.Unsettled {
				t.ended = cmp.Or(t.ended, &e)
			}
		case run.StoreFailed:
			t.failure, err = unpack[run.FailureData](e)
		case run.NodeExited:
			var d *run.ExitData
			if d, err = unpack[run.ExitData](e); err == nil && !d.Expected {
				t.ended = cmp.Or(t.ended, &e)
			}
		case run.HostNoise:
			var d *run.HostData
			if d, err = unpack[run.HostData](e); err == nil {
				t.hosts = append(t.hosts, hostNoise{e.Phase, *d})
			}
		case run.NodeStood:
			var d *run.StoodData
			if d, err = unpack[run.StoodData](e); err == nil {
				t.stood = append(t.stood, nodeStood{e.Node, *d})
			}
		}
		if err != nil {
			return t, err
		}
	}
	slices.SortStableFunc(t.leaders, func(a, b leader) int { return cmp.Compare(a.at, b.at) })
	return t, nil
}

func unpack[T any](e run.Event) (*T, error) {
	d, err := run.Unpack[T](e)
	return &d, err
}

// hasStallTimes reports whether the run recorded when its testbed stalled. Older runs recorded only the overall
// lateness, so their timings are trusted either entirely or not at all.
func (t *testbed) byPeriod() bool { return t.load != nil && t.load.StillLeast > 0 }

// valueOrZero returns *v, or 0 if v is nil because the value was not measured.
func or0[T int | int64 | float64](v *T) T {
	if v == nil {
		return 0
	}
	return *v
}
