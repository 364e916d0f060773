package record

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A TestbedEvents holds the decoded data of the run's events about brownout itself, the host and the nodes.
type TestbedEvents struct {
	LoadStart    *run.LoadStartData
	Cache        *run.CacheData // nil if the target has no cache
	Violation    *run.ViolationData
	Replicas     []ReplicaState
	CatchUp      *run.CatchUpData // nil if the run did not wait for the replicas
	Checklist    run.Checklist
	ReplicaReads *run.ReplicaReadsData // nil if the replicas were not read one by one
	Load         *run.LoadData         // nil if the load generator did not report
	Overhead     *run.Overhead
	Calls        []run.Call       // nil unless the plan records calls
	Waits        *run.WaitsData   // nil unless the plan expects calls to time out
	LinkEmulator *run.WireData    // nil if there was no link emulator or it did not report
	Traffic      *run.TrafficData // nil if the run did not record it
	HostPhases   []HostPhaseData
	NodeStalls   []interference.NodeStall
	FinalReads   *run.FinalReadsData
	Leaders      run.Leadership
	NumShards    int        // number of shards, derived from the leader events
	FirstFailure *run.Event // the first testbed failure or unexpected node exit, apart from traced crashes
	TracedCrash  *run.Event // the first exit or crash that brownout's tracer may have caused
	WorkerCrash  *run.Event // the first [run.WorkerCrashNote]

	Tool      *run.Tool // the load tool's report; nil if no load tool ran to its end
	ToolExits []ToolExit
	Checks    []CheckCommandRun

	StoreFailure *run.FailureData // set if the store did not start or recover
}

// A ReplicaState is the state of one shard on a node.
type ReplicaState struct {
	Node, Why string // why explains a missing digest
	run.ReplicaData
}

// A HostPhaseData holds the measurements of the host in one phase.
type HostPhaseData struct {
	Phase string
	run.HostData
}

// ParseTestbedEvents collects the data of the testbed's events. An error names the event whose data could not be
// decoded.
func ParseTestbedEvents(events []run.Event) (t TestbedEvents, err error) {
	for _, e := range events {
		if IsTracedCrash(e) {
			t.TracedCrash = cmp.Or(t.TracedCrash, &e)
			continue
		}

		switch e.Type {
		case run.Note:
			if e.Kind == run.WorkerCrashNote {
				t.WorkerCrash = cmp.Or(t.WorkerCrash, &e)
			}
		case run.LoadStarted:
			t.LoadStart, err = unpackEventData[run.LoadStartData](e)
		case run.CacheReport:
			t.Cache, err = unpackEventData[run.CacheData](e)
		case run.ViolationFound:
			t.Violation, err = unpackEventData[run.ViolationData](e)
		case run.ReplicaState:
			var d *run.ReplicaData
			if d, err = unpackEventData[run.ReplicaData](e); err == nil {
				t.Replicas = append(t.Replicas, ReplicaState{e.Node, e.Text, *d})
			}
		case run.CatchUpEnded:
			t.CatchUp, err = unpackEventData[run.CatchUpData](e)
		case run.ChecksListed:
			t.Checklist, err = run.Unpack[run.Checklist](e)
		case run.ReplicasRead:
			t.ReplicaReads, err = unpackEventData[run.ReplicaReadsData](e)
		case run.LoadEnded:
			t.Load, err = unpackEventData[run.LoadData](e)
		case run.ToolReport:
			t.Tool, err = unpackEventData[run.Tool](e)
		case run.ToolExited:
			var d *run.ToolExitData
			if d, err = unpackEventData[run.ToolExitData](e); err == nil && d.ExitCode != 0 {
				t.ToolExits = append(t.ToolExits, ToolExit{e.T, *d})
			}
		case run.CheckRan:
			var d *run.CheckData
			if d, err = unpackEventData[run.CheckData](e); err == nil {
				t.Checks = append(t.Checks, CheckCommandRun{e.Node, *d})
			}
		case run.OverheadReport:
			t.Overhead, err = unpackEventData[run.Overhead](e)
		case run.WireReport:
			t.LinkEmulator, err = unpackEventData[run.WireData](e)
		case run.TrafficReport:
			t.Traffic, err = unpackEventData[run.TrafficData](e)
		case run.WaitsReport:
			t.Waits, err = unpackEventData[run.WaitsData](e)
		case run.CallsReport:
			var d *run.CallsData
			if d, err = unpackEventData[run.CallsData](e); err == nil {
				t.Calls = d.Calls
			}
		case run.FinalReads:
			t.FinalReads, err = unpackEventData[run.FinalReadsData](e)
		case run.LeaderChanged:
			var d *run.LeaderData
			if d, err = unpackEventData[run.LeaderData](e); err == nil {
				t.NumShards = max(t.NumShards, ValueOrZero(d.Shard)+1)
			}
		case run.TestbedFailed:
			if e.Kind != run.LegacyUnsettledKind {
				t.FirstFailure = cmp.Or(t.FirstFailure, &e)
			}
		case run.StoreFailed:
			t.StoreFailure, err = unpackEventData[run.FailureData](e)
		case run.NodeExited:
			var d *run.ExitData
			if d, err = unpackEventData[run.ExitData](e); err == nil && !d.Expected {
				t.FirstFailure = cmp.Or(t.FirstFailure, &e)
			}
		case run.HostNoise:
			var d *run.HostData
			if d, err = unpackEventData[run.HostData](e); err == nil {
				t.HostPhases = append(t.HostPhases, HostPhaseData{e.Phase, *d})
			}
		case run.NodeStalled:
			var d *run.StallData
			if d, err = unpackEventData[run.StallData](e); err == nil {
				t.NodeStalls = append(t.NodeStalls, interference.NodeStall{Node: e.Node, StallData: *d})
			}
		}
		if err != nil {
			return t, err
		}
	}
	t.Leaders = run.LeadershipOf(events)
	return t, nil
}

func unpackEventData[T any](e run.Event) (*T, error) {
	d, err := run.Unpack[T](e)
	return &d, err
}

// HasStallTimes reports whether the run recorded when its testbed stalled. Older runs recorded only the overall
// lateness, so their timings are trusted either entirely or not at all.
func (t *TestbedEvents) HasStallTimes() bool { return t.Load != nil && t.Load.MinStallNS > 0 }

// ValueOrZero returns *v, or 0 if v is nil because the value was not measured.
func ValueOrZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}

// A ToolExit is an exit of the load tool with a non-zero code.
type ToolExit struct {
	At int64
	run.ToolExitData
}

// A CheckCommandRun is one execution of a check command.
type CheckCommandRun struct {
	Node string // the node on which the command ran; "" for the clients' namespace
	run.CheckData
}

// To delay a function, brownout's tracer changes a program's registers and interrupts its system calls. If a crash
// shows signs of that, neither it nor the outage that follows is the store's failure. A violation still is.

// IsTracedCrash reports whether an event is the end of a process that the tracer may have caused.
func IsTracedCrash(e run.Event) bool {
	if e.Type != run.NodeExited {
		return e.Type == run.Note && e.Kind == run.TracedCrashNote
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && d.Traced && !d.Expected
}

// ExitedDuringDiskError reports whether injected disk errors may have affected the process that exited.
func ExitedDuringDiskError(events []run.Event, exit run.Event) bool {
	affectsNode := map[string]bool{} // ids of the faults that fail file operations on the exited node
	for _, e := range events {
		isOnNode := e.Node == exit.Node || slices.Contains(e.Site().Nodes, exit.Node)
		if isOnNode && EffectsOfEvent(e).Any(plan.FailsFileOps) {
			affectsNode[e.Fault] = true
		}
	}
	var failing, healed, started int64
	for _, e := range events {
		switch {
		case e.T > exit.T:
		case e.Type == run.NodeStarted && e.Node == exit.Node:
			started = max(started, e.T)
		case !affectsNode[e.Fault]:
		// The trigger's event counts too, because the failed system call can end the process before FaultFired is
		// recorded.
		case e.Type == run.TriggerFired, e.Type == run.FaultFired:
			failing = max(failing, e.T)
		case e.Type == run.FaultHealed, e.Type == run.FaultFailed:
			healed = max(healed, e.T)
		}
	}
	return failing > 0 && (healed < failing || started <= healed)
}

func IsUnexpectedExit(e run.Event) bool {
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && !d.Expected
}

// markDiskErrorExitsExpected marks each node exit during injected disk errors as expected. A store that exits after a
// failed system call is correct, provided that it starts again and has kept all acknowledged writes.
func markDiskErrorExitsExpected(events []run.Event) {
	markExitsExpected(events, func(exit run.Event) bool { return ExitedDuringDiskError(events, exit) })
}

// markEarlyRestartsExpected marks the exits before the load that a restart policy has handled. Only brownout's own test
// requests have reached the nodes by then, and a node may not expect any while it joins.
func markEarlyRestartsExpected(events []run.Event) {
	markExitsExpected(events, func(exit run.Event) bool {
		d, _ := run.Unpack[run.ExitData](exit) // IsUnexpectedExit has validated the data
		return d.Restarted && exit.T < 0
	})
}

// withoutLateReadiness removes the events that report a node as ready after it has exited. A node may answer its probe
// and crash at once, and the crash can be recorded first.
func withoutLateReadiness(events []run.Event) []run.Event {
	hasExited := map[string]bool{}
	return slices.DeleteFunc(events, func(e run.Event) bool {
		switch e.Type {
		case run.NodeExited:
			hasExited[e.Node] = true
		case run.NodeStarted:
			hasExited[e.Node] = false
		case run.NodeReady:
			return hasExited[e.Node]
		}
		return false
	})
}

// signalSpreadNanos bounds the time between the first and the last process of a job receiving the same signal.
const signalSpreadNanos = int64(time.Second)

// markInterruptedExitsExpected marks the node exits that the signal which interrupted the run may have caused. systemd
// and container runtimes send that signal to the nodes too.
func markInterruptedExitsExpected(events []run.Event) {
	i := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.Interrupted })
	if i >= 0 {
		markExitsExpected(events, func(exit run.Event) bool { return exit.T >= events[i].T-signalSpreadNanos })
	}
}

func markExitsExpected(events []run.Event, isExplained func(exit run.Event) bool) {
	for i, e := range events {
		if e.Type != run.NodeExited || !IsUnexpectedExit(e) || !isExplained(e) {
			continue
		}
		d, _ := run.Unpack[run.ExitData](e) // IsUnexpectedExit has validated the data
		d.Expected = true
		events[i].Data = run.Pack(d)
	}
}
