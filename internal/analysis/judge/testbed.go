package judge

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// A testbed holds the recorded events about brownout itself, the host and the nodes.
type testbed struct {
	began    *run.LoadStartData
	cache    *run.CacheData // nil: the target has none
	violated *run.ViolatedData
	replicas []replica
	load     *run.LoadData // nil: it never said how the load went
	overhead *run.Overhead
	wire     *run.WireData // nil: there was no wire, or no word of it
	hosts    []hostNoise
	stood    []nodeStood
	final    *run.FinalReadsData
	leaders  []leader   // in the order of time
	shards   int        // of all replica sets that have had a leader
	ended    *run.Event // the first part of the testbed, or node, that ended unasked

	tool   *run.Tool // nil until a load tool has ended
	exits  []toolExit
	checks []checkRun

	failure *run.FailureData // the store did not start or recover
}

// A leader is who led a shard from some time on, "" for nobody.
type leader struct {
	at    int64
	node  string
	shard int
	term  uint64
	many  []string // all leaders, if the replica set has several
}

// A replica is the state of one shard on a node.
type replica struct {
	node, why string // why: it is not known
	run.ReplicaData
}

// A hostNoise is what was measured of the host in a phase.
type hostNoise struct {
	phase string
	run.HostData
}

// A nodeStood is a time in which a node did not run; node is "" where the
// supervisor did not, which watches them all.
type nodeStood struct {
	node string
	run.StoodData
}

// testbedOf reads the events of the testbed. Its error names the event whose data
// is not what this program knows.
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

// byPeriod reports whether the run knows when its testbed was late. Older runs know
// how late it was in all, so that the whole of it is trusted or not.
func (t *testbed) byPeriod() bool { return t.load != nil && t.load.StillLeast > 0 }

// or0 is a number that may not have been measured.
func or0[T int | int64 | float64](v *T) T {
	if v == nil {
		return 0
	}
	return *v
}
