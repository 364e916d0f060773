package judge

import (
	"cmp"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// A testbedEvents holds the decoded data of the run's events about brownout itself, the host and the nodes.
type testbedEvents struct {
	loadStart    *run.LoadStartData
	cache        *run.CacheData // nil if the target has no cache
	violation    *run.ViolationData
	replicas     []replicaState
	catchUp      *run.CatchUpData // nil if the run did not wait for the replicas
	checklist    run.Checklist
	replicaReads *run.ReplicaReadsData // nil if the replicas were not read one by one
	load         *run.LoadData         // nil if the load generator did not report
	overhead     *run.Overhead
	calls        []run.Call       // nil unless the plan records calls
	waits        *run.WaitsData   // nil unless the plan expects calls to time out
	linkEmulator *run.WireData    // nil if there was no link emulator or it did not report
	traffic      *run.TrafficData // nil if the run did not record it
	hostPhases   []hostPhaseData
	nodeStalls   []interference.NodeStall
	finalReads   *run.FinalReadsData
	leaders      []leaderEvent // sorted by time
	numShards    int           // number of shards, derived from the leader events
	firstFailure *run.Event    // the first testbed failure or unexpected node exit, apart from traced crashes
	tracedCrash  *run.Event    // the first exit or crash that brownout's tracer may have caused
	workerCrash  *run.Event    // the first [run.WorkerCrashNote]

	tool      *run.Tool // the load tool's report; nil if no load tool ran to its end
	toolExits []toolExit
	checks    []checkCommandRun

	storeFailure *run.FailureData // set if the store did not start or recover
}

// A leaderEvent records which node became the leader of a shard at a given time. node is "" if the shard had no leader.
type leaderEvent struct {
	at           int64
	node         string
	shard        int
	term         uint64
	allLeaders   []string // all leaders, if the replica set has several
	isReelection bool     // see [run.LeaderData.Reelected]
}

// A replicaState is the state of one shard on a node.
type replicaState struct {
	node, why string // why explains a missing digest
	run.ReplicaData
}

// A hostPhaseData holds the measurements of the host in one phase.
type hostPhaseData struct {
	phase string
	run.HostData
}

// parseTestbedEvents collects the data of the testbed's events. An error names the event whose data could not be
// decoded.
func parseTestbedEvents(events []run.Event) (t testbedEvents, err error) {
	for _, e := range events {
		if isTracedCrash(e) {
			t.tracedCrash = cmp.Or(t.tracedCrash, &e)
			continue
		}

		switch e.Type {
		case run.Note:
			if e.Kind == run.WorkerCrashNote {
				t.workerCrash = cmp.Or(t.workerCrash, &e)
			}
		case run.LoadStarted:
			t.loadStart, err = unpackEventData[run.LoadStartData](e)
		case run.CacheReport:
			t.cache, err = unpackEventData[run.CacheData](e)
		case run.ViolationFound:
			t.violation, err = unpackEventData[run.ViolationData](e)
		case run.ReplicaState:
			var d *run.ReplicaData
			if d, err = unpackEventData[run.ReplicaData](e); err == nil {
				t.replicas = append(t.replicas, replicaState{e.Node, e.Text, *d})
			}
		case run.CatchUpEnded:
			t.catchUp, err = unpackEventData[run.CatchUpData](e)
		case run.ChecksListed:
			t.checklist, err = run.Unpack[run.Checklist](e)
		case run.ReplicasRead:
			t.replicaReads, err = unpackEventData[run.ReplicaReadsData](e)
		case run.LoadEnded:
			t.load, err = unpackEventData[run.LoadData](e)
		case run.ToolReport:
			t.tool, err = unpackEventData[run.Tool](e)
		case run.ToolExited:
			var d *run.ToolExitData
			if d, err = unpackEventData[run.ToolExitData](e); err == nil && d.ExitCode != 0 {
				t.toolExits = append(t.toolExits, toolExit{e.T, *d})
			}
		case run.CheckRan:
			var d *run.CheckData
			if d, err = unpackEventData[run.CheckData](e); err == nil {
				t.checks = append(t.checks, checkCommandRun{e.Node, *d})
			}
		case run.OverheadReport:
			t.overhead, err = unpackEventData[run.Overhead](e)
		case run.WireReport:
			t.linkEmulator, err = unpackEventData[run.WireData](e)
		case run.TrafficReport:
			t.traffic, err = unpackEventData[run.TrafficData](e)
		case run.WaitsReport:
			t.waits, err = unpackEventData[run.WaitsData](e)
		case run.CallsReport:
			var d *run.CallsData
			if d, err = unpackEventData[run.CallsData](e); err == nil {
				t.calls = d.Calls
			}
		case run.FinalReads:
			t.finalReads, err = unpackEventData[run.FinalReadsData](e)
		case run.LeaderChanged:
			var d *run.LeaderData
			if d, err = unpackEventData[run.LeaderData](e); err == nil {
				t.leaders = append(t.leaders, leaderEvent{e.T, e.Node, valueOrZero(d.Shard), d.Term, e.Nodes, d.Reelected})
				t.numShards = max(t.numShards, valueOrZero(d.Shard)+1)
			}
		case run.TestbedFailed:
			if e.Kind != run.LegacyUnsettledKind {
				t.firstFailure = cmp.Or(t.firstFailure, &e)
			}
		case run.StoreFailed:
			t.storeFailure, err = unpackEventData[run.FailureData](e)
		case run.NodeExited:
			var d *run.ExitData
			if d, err = unpackEventData[run.ExitData](e); err == nil && !d.Expected {
				t.firstFailure = cmp.Or(t.firstFailure, &e)
			}
		case run.HostNoise:
			var d *run.HostData
			if d, err = unpackEventData[run.HostData](e); err == nil {
				t.hostPhases = append(t.hostPhases, hostPhaseData{e.Phase, *d})
			}
		case run.NodeStalled:
			var d *run.StallData
			if d, err = unpackEventData[run.StallData](e); err == nil {
				t.nodeStalls = append(t.nodeStalls, interference.NodeStall{Node: e.Node, StallData: *d})
			}
		}
		if err != nil {
			return t, err
		}
	}
	slices.SortStableFunc(t.leaders, func(a, b leaderEvent) int { return cmp.Compare(a.at, b.at) })
	return t, nil
}

func unpackEventData[T any](e run.Event) (*T, error) {
	d, err := run.Unpack[T](e)
	return &d, err
}

// hasStallTimes reports whether the run recorded when its testbed stalled. Older runs recorded only the overall
// lateness, so their timings are trusted either entirely or not at all.
func (t *testbedEvents) hasStallTimes() bool { return t.load != nil && t.load.MinStallNS > 0 }

// valueOrZero returns *v, or 0 if v is nil because the value was not measured.
func valueOrZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
