package crashtest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Phase is the state of a node in which it performs a kind of file operation.
type Phase string

// The phases in which a node performs file operations.
const (
	PhaseLoad       Phase = "load"     // while the node serves the workload
	PhaseRecovery   Phase = "recovery" // while the node starts after a crash
	PhaseAction     Phase = "action"   // during an operator action
	PhaseFirstStart Phase = "start"    // while the node starts for the first time, on an empty disk
)

var phases = []Phase{PhaseLoad, PhaseRecovery, PhaseAction, PhaseFirstStart}

// A Key identifies a kind of file operation by its phase, its type, its file and the operation before it.
type Key struct {
	Phase      Phase  `json:"phase"`
	Op         string `json:"op"`
	File       string `json:"file"`     // glob pattern for the file's path, with * for generated parts
	PreviousOp string `json:"previous"` // the previous operation on the same file, or "none"
}

func (k Key) String() string {
	if k.PreviousOp == plan.NoPreviousOp {
		return fmt.Sprintf("%s %s", k.Op, k.File)
	}
	return fmt.Sprintf("%s %s (after %s)", k.Op, k.File, k.PreviousOp)
}

// A Kind is a kind of file operation, such as an fsync of the log under load. It also holds the way to make the store
// perform the operation, and the results of the operation's crash points.
type Kind struct {
	Key
	Example string         `json:"example"`         // the actual path of one matching file
	Nodes   []string       `json:"nodes"`           // nodes that performed the operation
	Calls   int            `json:"calls"`           // number of calls to expect on one node within Wait
	Wait    time.Duration  `json:"wait_ns"`         // how long a trigger waits for the operation
	Setup   []search.Fault `json:"setup,omitempty"` // the crash or the actions that cause the operation
	// results of this shard's crash points, by the name of the fault variant
	Points map[string]AttemptCounts `json:"points"`

	// Rate is the load's rate, in operations per second, at which Wait and Setup suffice. If it is lower than
	// the scenario's rate, that rate is used.
	Rate          int     `json:"rate,omitempty"`
	TearableShare float64 `json:"tearable,omitempty"` // share of the writes that crossed a sector boundary
	Appends       bool    `json:"appends,omitempty"`  // whether some of the writes extended the file

	// whether only nodes other than replicas perform the operation; its faults then target Nodes
	NonReplica bool `json:"non_replica,omitempty"`

	// RecordedStart is the number of the node's process start during which the recording run saw the operation.
	// DiskVersions holds the versions of the disk's durable data before and after that call. Both are set only for the
	// recovery of a single-node cluster.
	RecordedStart int       `json:"recorded_start,omitempty"`
	DiskVersions  [2]uint64 `json:"durable,omitzero"`

	// MissedInChain is set once the operation has not occurred in a chain; see chains.go.
	MissedInChain bool `json:"missed_in_chain,omitempty"`

	interval time.Duration // for an operation under load that a run has just observed: the time between its calls
}

// setInterval sets the trigger timeout of an operation under load from the time between its calls.
func (k *Kind) setInterval(interval time.Duration) {
	k.interval = max(interval, 1)
	k.Wait = max(roundUpCoarsely(2*k.interval), (2 * k.interval).Truncate(maxTriggerWait/2))
	k.Calls = max(int(k.Wait/k.interval/4), 1)
}

// AttemptCounts holds the numbers of attempts at one crash point, by result.
type AttemptCounts struct {
	Passed         int `json:"passed"`
	Failed         int `json:"failed"`
	TriggerExpired int `json:"never_fired"` // attempts in which the file operation did not occur before the trigger expired
	Unverified     int `json:"unverified"`  // attempts in which the trigger fired, but the probe did not verify the fault

	// Identical is the number of passes that were credited without a run, because another crash point that passed left
	// the same disk contents.
	Identical int `json:"identical,omitempty"`
}

func (c AttemptCounts) plus(o AttemptCounts) AttemptCounts {
	return AttemptCounts{
		Passed: c.Passed + o.Passed, Failed: c.Failed + o.Failed, TriggerExpired: c.TriggerExpired + o.TriggerExpired,
		Unverified: c.Unverified + o.Unverified, Identical: c.Identical + o.Identical,
	}
}

// withVerdict returns the number of attempts that passed or failed.
func (c AttemptCounts) withVerdict() int { return c.Passed + c.Failed }

func (c AttemptCounts) attempts() int { return c.withVerdict() + c.TriggerExpired + c.Unverified }

// totalCount returns the sum of the results of all crash points of this kind of file operation.
func (k *Kind) totalCount() (sum AttemptCounts) {
	for _, c := range k.Points {
		sum = sum.plus(c)
	}
	return sum
}

const (
	minTriggerWait = 500 * time.Millisecond
	maxTriggerWait = 16 * time.Second
	// startupGrace is how long after a node is ready its first use of a file still counts as part of its start.
	startupGrace = int64(time.Second)
)

// roundUpCoarsely rounds a measured time up to one of a few values, so that noise seldom changes a plan.
func roundUpCoarsely(d time.Duration) time.Duration {
	step := minTriggerWait
	for step < d && step < maxTriggerWait {
		step *= 2
	}
	if between := step * 3 / 4; d <= between && step > 2*minTriggerWait {
		return between
	}
	return step
}

// A processLifetime holds the times at which one process of a node started, became ready and ended.
type processLifetime struct{ start, ready, end int64 }

// lifetimesOf returns the process lifetimes of each node. A process that never became ready has ready == end.
func lifetimesOf(events []run.Event) map[string][]processLifetime {
	lifetimes := map[string][]processLifetime{}
	last := int64(0)
	for _, e := range events {
		last = max(last, e.T)
	}
	for _, e := range events {
		own := lifetimes[e.Node]
		switch n := len(own) - 1; {
		case e.Type == run.NodeStarted:
			lifetimes[e.Node] = append(own, processLifetime{e.T, last, last})
		case n < 0:
		case e.Type == run.NodeReady:
			own[n].ready = min(own[n].ready, e.T)
		case e.Type == run.NodeExited:
			own[n].ready = min(own[n].ready, e.T)
			own[n].end = e.T
		}
	}
	return lifetimes
}

// allReadyAfter returns when the processes that were starting at the time t were all ready, or t if none was starting.
// Until then, even a ready node may be working for the others, for example by sending them its data. A restarted
// process that never became ready was starting until its end.
func allReadyAfter(t int64, lifetimes map[string][]processLifetime) int64 {
	latest := t
	for _, own := range lifetimes {
		for restarts, l := range own {
			if l.start <= t && (l.ready < l.end || restarts > 0) {
				latest = max(latest, l.ready)
			}
		}
	}
	return latest
}

// An opCause is a time span of a run, with the actions or crashes (its setup) that caused the file operations in that
// span. Repeating the setup repeats those operations.
type opCause struct {
	phase    Phase // [PhaseAction] or [PhaseRecovery]; "" if the span's file operations cannot be repeated
	from, to int64
	setup    []search.Fault
}

// causeAt returns the element of causes whose time span contains t.
func causeAt(causes []opCause, t int64) (opCause, bool) {
	i := slices.IndexFunc(causes, func(c opCause) bool { return c.from <= t && t < c.to })
	if i < 0 {
		return opCause{}, false
	}
	return causes[i], true
}

// triggerTimeout returns how long a trigger should wait for a file operation that was observed at callTime. It doubles
// the observed delay since the start of c, because later runs share the host.
func (c opCause) triggerTimeout(callTime int64) time.Duration {
	return roundUpCoarsely(2*time.Duration(callTime-c.from) + minTriggerWait)
}

// hasNodeStartedBy reports whether any node started between the beginning of c's time span and the time t.
func (c opCause) hasNodeStartedBy(t int64, lifetimes map[string][]processLifetime) bool {
	for _, own := range lifetimes {
		if slices.ContainsFunc(own, func(l processLifetime) bool { return c.from <= l.start && l.start <= t }) {
			return true
		}
	}
	return false
}

// occursOnlyInActions reports whether op has calls after the given time and all of them happen during operator actions.
// first is the time of the earliest of these calls.
func occursOnlyInActions(op run.FileOp, after int64, causes []opCause) (first int64, ok bool) {
	for _, t := range append(slices.Clip(op.Again), op.Last) {
		if t <= after {
			continue
		}
		if c, _ := causeAt(causes, t); c.phase != PhaseAction {
			return 0, false
		}
		if !ok {
			first = t
			ok = true
		}
	}
	return first, ok
}

// observedKinds classifies a run's file operations by phase, and returns them as kinds without crash points. known
// reports whether the report already has a kind of file operation.
func observedKinds(ops []run.FileOp, events []run.Event, causes []opCause, known func(Key) bool) (out []Kind) {
	lifetimes := lifetimesOf(events)
	seen := map[Key]bool{}
	isKnown := func(k Key) bool { return seen[k] || known(k) }
	byTime := func(a, b run.FileOp) int { return cmp.Compare(a.First, b.First) }
	for _, op := range slices.SortedFunc(slices.Values(ops), byTime) {
		if op.Start < 1 || op.Start > len(lifetimes[op.Node]) || !slices.Contains(plan.FileOps, op.Op) {
			continue
		}
		l := lifetimes[op.Node][op.Start-1]
		if op.Start == 1 {
			l.ready = 0 // Treat the node's first start as lasting until the load begins, at time 0.
		}
		key := func(p Phase) Key { return Key{p, op.Op, op.File, op.PreviousOp} }
		add := func(p Phase, wait time.Duration, calls int64, setup []search.Fault) {
			seen[key(p)] = true
			out = append(out, Kind{
				Key: key(p), Example: op.Example, Nodes: []string{op.Node},
				Calls: int(max(calls, 1)), Wait: wait, Setup: setup,
				TearableShare: float64(op.Tearable) / float64(op.Count), Appends: op.Appends > 0,
			})
		}
		c, caused := causeAt(causes, op.First)
		if caused && c.phase == "" {
			continue
		}
		isLoad := isKnown(key(PhaseLoad))
		settled := max(l.ready, allReadyAfter(op.First, lifetimes)) + startupGrace/2
		recurs := op.Last > settled
		knownOutsideStart := isLoad || isKnown(key(PhaseAction))
		early := op.First < l.ready+startupGrace
		starting := op.First <= l.ready || (!knownOutsideStart && !recurs && early)
		// An election or a catch-up can follow a restart after any delay, and also involves the nodes that did not
		// crash.
		recovering := c.phase == PhaseRecovery && (starting || (!knownOutsideStart && !recurs)) &&
			c.hasNodeStartedBy(max(op.First, l.start), lifetimes)
		switch {
		case c.phase == PhaseAction && !isLoad:
			add(PhaseAction, c.triggerTimeout(op.First), op.Count, restrictActionToNode(c.setup, op.Node))
			continue
		case recovering:
			add(PhaseRecovery, max(c.triggerTimeout(op.First), roundUpCoarsely(search.LatestEnd(c.setup))),
				min(op.Count, maxCallNumber), c.setup)
			// Once the node is ready, its durable data depend on the load and cannot be predicted.
			if op.First <= l.ready {
				out[len(out)-1].RecordedStart = op.Start
				out[len(out)-1].DiskVersions = op.DurableVersions
			}
		case starting && op.Start == 1:
			add(PhaseFirstStart, 0, 1, nil)
		}
		// A store may perform an operation at its start that it otherwise performs only during an operator action.
		if t, ok := occursOnlyInActions(op, settled, causes); ok && early && !knownOutsideStart {
			c, _ = causeAt(causes, t)
			add(PhaseAction, c.triggerTimeout(t), 1, restrictActionToNode(c.setup, op.Node))
		}
		acting := slices.ContainsFunc(c.setup, search.Fault.IsAction)
		if (recurs || (!starting && !recovering)) && (isLoad || !acting) &&
			!isKnown(key(PhaseAction)) && !(op.Start > 1 && early && known(key(PhaseRecovery))) {
			add(PhaseLoad, 0, 1, nil)
			out[len(out)-1].setInterval(time.Duration(max((l.end-l.ready)/op.Count, op.First-l.ready)))
		}
	}
	return out
}
