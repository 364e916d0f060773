package hunt

import (
	"io/fs"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/selector"
)

// A CoverageTally accumulates a hunt's coverage: which faults were injected and verified, and in which cluster states.
type CoverageTally struct {
	Plans                  int
	PlansWithEqualReplicas int      // number of plans after which all replicas were found equal
	InjectedPlans          Coverage // number of plans whose main fault was injected, by coverage cell
	PlansReachingState     Coverage // number of injected plans in which the targeted cluster state occurred, by coverage cell
	// UnverifiedPlans is the number of injected plans whose main fault was not verified, by coverage cell. Such plans
	// never count as having reached their cluster state.
	UnverifiedPlans   Coverage
	VerifiedFaults    map[string]int    // number of verified faults, by kind
	UnreachedLimits   map[string]int    // how many of those were limits that the store stayed below
	UnverifiedReasons map[string]string // for each kind of fault, the reason why one such fault was not verified
	ClusterStates     []StateCoverage
	Actions           map[string]ActionCount // action counts, by kind
	Triggers          TriggerCount
	Activity          Activity
	Workloads         map[string]int // number of plans by [Case.Workload], not counting the scenario's own workload
}

// A TriggerCount counts how many triggers on file operations a hunt armed, and how many of them fired.
type TriggerCount struct {
	Armed int `json:"armed"`
	Fired int `json:"fired"`
}

// StateCoverage counts the plans that targeted one cluster state, such as an election, and the plans that reached it.
type StateCoverage struct {
	ClusterState string `json:"moment"`
	Plans        int    `json:"plans"`
	// Met is the number of those plans during which the cluster did reach the state.
	Met        int  `json:"met"`
	Observable bool `json:"known"` // whether the state can be observed; if not, no plan counts as having reached it
}

// NewCoverageTally returns a [CoverageTally] without any coverage.
func NewCoverageTally() *CoverageTally {
	t := &CoverageTally{
		InjectedPlans: Coverage{}, PlansReachingState: Coverage{}, UnverifiedPlans: Coverage{},
		VerifiedFaults:    map[string]int{},
		UnreachedLimits:   map[string]int{},
		UnverifiedReasons: map[string]string{}, Actions: map[string]ActionCount{}, Workloads: map[string]int{},
	}
	for _, m := range clusterStates {
		t.ClusterStates = append(t.ClusterStates, StateCoverage{ClusterState: m.name})
	}
	return t
}

// UncoveredCells returns the coverage cells whose cluster state no plan was seen to reach.
func (t *CoverageTally) UncoveredCells(cells []Cell) []Cell {
	return slices.DeleteFunc(slices.Clone(cells), func(c Cell) bool { return t.PlansReachingState[c] > 0 })
}

// Add adds the coverage of a run's plans, which it reads from the run's events and node logs.
func (t *CoverageTally) Add(s Session, fsys fs.FS, work run.RareWork) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return err
	}
	logs, err := readStateLogLines(fsys, events, s.Nodes.Names())
	if err != nil {
		return err
	}
	replicas := s.Nodes.Scope(selector.Word{}).Replicas().Names()
	t.Activity = t.Activity.plus(readActivity(events, work, replicas))

	elections := electionsUnderLoad(events)
	t.addActions(events)
	verified := t.addFaults(events)
	for _, e := range events {
		if e.Type == run.TriggerFired || e.Type == run.TriggerExpired {
			t.Triggers.Armed++
		}
		if e.Type == run.TriggerFired {
			t.Triggers.Fired++
		}
	}
	for i, p := range s.Plans {
		start := int64(s.planStarts[i])
		end := int64(search.AtEnd)
		if i+1 < len(s.planStarts) {
			end = int64(s.planStarts[i+1])
		}
		seen := func(events []run.Event, match func(run.Event) bool) bool {
			return slices.ContainsFunc(events, func(e run.Event) bool { return start <= e.T && e.T < end && match(e) })
		}
		if !seen(events, func(e run.Event) bool { return e.Type == run.FaultFired }) {
			continue // The run ended before this plan.
		}
		t.Plans++
		if s.Workload != "" {
			t.Workloads[s.Workload]++
		}
		if seen(events, func(e run.Event) bool { return e.Type == run.ReplicasEqual }) {
			t.PlansWithEqualReplicas++
		}
		if id := s.mainFaultIDs[i]; !seen(events,
			func(e run.Event) bool { return e.Type == run.FaultFired && e.Fault == id }) {
			continue // The main fault came too late, or no node had the targeted role.
		}
		t.InjectedPlans[p.Cell]++
		if !verified[s.mainFaultIDs[i]] {
			t.UnverifiedPlans[p.Cell]++
			continue
		}
		at := slices.IndexFunc(clusterStates, func(m clusterState) bool { return m.name == p.Cell.ClusterState })
		m := clusterStates[at]
		met := &t.ClusterStates[at]
		met.Plans++
		met.Observable = met.Observable || m.logText == "" || len(logs) > 0

		isReached := seen(events, func(e run.Event) bool { return e.Type == m.event })
		switch {
		case m.event == run.LeaderChanged: // That event also reports the loss of a leader.
			isReached = slices.ContainsFunc(elections, func(e run.LeaderEvent) bool { return start <= e.At && e.At < end })
		case m.logText != "":
			isReached = seen(logs, func(e run.Event) bool { return strings.Contains(e.Text, m.logText) })
		}
		if isReached {
			met.Met++
			t.PlansReachingState[p.Cell]++
		}
	}
	return nil
}

// addFaults counts the verified faults of a run, and returns whether each measured fault affected the store, by ID.
func (t *CoverageTally) addFaults(events []run.Event) (verified map[string]bool) {
	latest := map[string]run.Event{}
	var ids []string
	for _, e := range events {
		if e.Type == run.FaultMeasured {
			latest[e.Fault] = e
			ids = append(ids, e.Fault)
		}
	}
	verified = map[string]bool{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		e := latest[id]
		verified[id] = search.IsFaultVerified(e)
		if verified[id] {
			t.VerifiedFaults[e.Kind]++
		} else if t.UnverifiedReasons[e.Kind] == "" || e.Bit == run.EffectAbsent {
			t.UnverifiedReasons[e.Kind] = run.FirstLine(e.Text)
		}

		if (run.Fault{Bit: e.Bit, Measured: e.Measured}).IsUnreachedLimit() {
			t.UnreachedLimits[e.Kind]++
			verified[id] = false
		}
	}
	return verified
}

// readStateLogLines returns the lines of the nodes' logs that indicate a targeted cluster state, as events of type
// [run.Note].
func readStateLogLines(fsys fs.FS, events []run.Event, nodes []string) (out []run.Event, err error) {
	marks := nodelog.ReadMarks(fsys)
	clock := nodelog.NewClock(events, 0)
	addIfOfState := func(line nodelog.DatedEntry, isDated bool) {
		isShown := func(m clusterState) bool { return m.logText != "" && strings.Contains(line.Text, m.logText) }
		if isDated && slices.ContainsFunc(clusterStates, isShown) {
			out = append(out, run.Event{T: line.Time.Start, Type: run.Note, Text: line.Text})
		}
	}

	for _, node := range nodes {
		if err := nodelog.NewLog(fsys, node).ScanDated(marks[node], clock, addIfOfState); err != nil {
			return nil, err
		}
	}
	return out, nil
}
