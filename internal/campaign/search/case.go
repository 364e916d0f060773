package search

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/target"
)

// A Setting is a group of PATH=VALUE scenario overrides. When a failing case is shrunk, they are kept or removed
// together.
type Setting []string

// Equal reports whether two settings have the same overrides.
func (s Setting) Equal(other Setting) bool { return slices.Equal(s, other) }

// A Case describes one run of a search: its faults, nodes, load and settings. These are the parts that shrinking can
// reduce after a failure. The scenario supplies the rest.
type Case struct {
	Base     []string      `json:"base,omitempty"` // overrides that Settings add to, and that shrinking keeps
	Settings []Setting     `json:"settings,omitempty"`
	Workload string        `json:"workload,omitempty"` // value of workload.kind; "" keeps the scenario's workload
	Nodes    plan.Layout   `json:"-"`
	Load     plan.Source   `json:"-"`                // properties of the scenario's load
	Expect   []string      `json:"expect,omitempty"` // expectations in addition to the checks that always run
	Rate     int           `json:"rate"`             // operations per second; 0 keeps the scenario's rate
	Faults   []Fault       `json:"faults"`           // the timeline's faults and actions
	Before   time.Duration `json:"before_ns"`        // duration of the load before the first fault
	After    time.Duration `json:"after_ns"`         // duration of the load after the last fault
	// how long the store may take to recover after each plan; at least [MinRecoveryTimeout] is used
	Recover time.Duration `json:"recover_ns"`
	// UsersRecover is Recover before a search has added the time that its longer plans need.
	UsersRecover time.Duration `json:"users_recover_ns,omitempty"`
	// IsSingleNode is set if the case has one node, whatever the scenario's number; see [Case.OnSingleNode].
	IsSingleNode bool `json:"single_node,omitempty"`
	// CanUseSingleNode is set if the store works on one node, and the user has not chosen a number.
	CanUseSingleNode bool `json:"can_use_single_node,omitempty"`
	// ToleratesFollowerLoss is the timeline's key of that name.
	ToleratesFollowerLoss bool `json:"tolerates_follower_loss,omitempty"`

	neededSettings []Setting // those that shrinking could not remove
}

// The expectations of a key-value workload.
const (
	Linearizable = "linearizable"
	Durable      = "no acknowledged write is lost"
)

// NumberedLayout returns the layout of a cluster without node groups, whose nodes are named n1 to nN.
func NumberedLayout(nodes int) plan.Layout { return plan.Target{Nodes: nodes}.Layout() }

// CountSettings returns how many of the given settings the case has.
func (c Case) CountSettings(settings []Setting) (count int) {
	for _, s := range settings {
		if slices.ContainsFunc(c.Settings, s.Equal) {
			count++
		}
	}
	return count
}

// WithoutSetting returns the case without the given setting.
func (c Case) WithoutSetting(s Setting) Case {
	c.Settings = slices.DeleteFunc(slices.Clone(c.Settings), s.Equal)
	return c
}

// OnSingleNode returns the case with a cluster of one node.
func (c Case) OnSingleNode() Case {
	c.IsSingleNode = true
	c.Nodes = NumberedLayout(1)
	return c
}

// isResizable reports whether the override target.nodes can change the number of replicas. That is possible only for a
// target without node groups.
func (c Case) isResizable() bool { return c.Nodes.Groups() == nil }

// expectations returns the expectations of the case's run. A case that replaces the scenario's workload has none.
func (c Case) expectations() []string {
	if c.Workload != "" {
		return nil
	}
	return c.Expect
}

const (
	// MinRecoveryTimeout is the minimum recovery timeout. It is the shortest outage that a run's verdict counts as a
	// hang.
	MinRecoveryTimeout = 5 * time.Second
	// NodeCheckTime is the time allowed for checking the nodes, between their recovery and the next plan.
	NodeCheckTime = 1500 * time.Millisecond
	// ElectionGap is a fault-free period that is just long enough for a leader election.
	ElectionGap = 1500 * time.Millisecond
	// wipePause is how long the load pauses in a case that begins by emptying the disks.
	wipePause = time.Second
)

// DefaultRecoveryTimeout returns the default recovery timeout of a target kind.
func DefaultRecoveryTimeout(kind string) time.Duration {
	d, _ := target.Lookup(kind)
	return max(d.RecoveryTimeout, MinRecoveryTimeout)
}

// recoveryTimeout returns how long the store may take to recover after a plan.
func (c Case) recoveryTimeout() time.Duration { return max(c.Recover, MinRecoveryTimeout) }

// QuietPeriod returns the length of the fault-free period after each plan.
func (c Case) QuietPeriod() time.Duration { return c.recoveryTimeout() + NodeCheckTime }

// Limits returns the recovery timeout and the longest allowed stall for a run of the case.
func (c Case) Limits() *plan.Search {
	longestPlan := max(2*MaxFaultLength, c.longestChain())
	return &plan.Search{
		Recover:         c.recoveryTimeout(),
		MaxStall:        longestPlan + c.QuietPeriod(),
		WithoutFollower: max(cmp.Or(c.UsersRecover, c.Recover), MinRecoveryTimeout),
	}
}

// longestChain returns the longest period whose faults follow each other too closely for an election between them.
func (c Case) longestChain() (longest time.Duration) {
	var start, end time.Duration
	for _, f := range c.faultsByStart() {
		if f.At >= end+ElectionGap {
			start = f.At
		}
		end = max(end, f.At+f.For)
		longest = max(longest, end-start)
	}
	return longest
}

// Trials returns the schedule that divides a run into trials, one for each of the given start times. A trial is one
// fault plan of a hunt, or one crash point of a crashtest. The schedule skips no trial.
func (c Case) Trials(starts []time.Duration) *plan.Trials {
	return &plan.Trials{Starts: starts, Recover: c.recoveryTimeout(), Begin: func(int) bool { return true }}
}

// Length returns the duration of the load.
func (c Case) Length() time.Duration { return c.Before + LatestEnd(c.Faults) + c.After }

// Set returns the arguments for --set (PATH=VALUE scenario overrides) that produce the case, including the user's own
// overrides.
func (c Case) Set(userOverrides []string) []string {
	var out []string
	if c.Workload != "" {
		out = append(out, "workload.kind="+c.Workload, "workload.mix={}")
	}
	out = append(out, c.Base...)
	for _, s := range c.Settings {
		out = append(out, s...)
	}
	out = withPutsAsRestOfMix(out)
	out = append(out, userOverrides...)
	if c.isResizable() {
		out = append(out, fmt.Sprintf("target.nodes=%d", len(c.Nodes.Replicas())))
	}
	if c.Rate > 0 {
		out = append(out, fmt.Sprintf("workload.load.rate=%d/s", c.Rate))
	}
	if c.startsWithWipe() && c.Load.Keyed {
		out = append(out, "workload.keys.preload=false")
	}
	expectations := append(slices.Clip(c.expectations()), string(expect.WithinGuarantees))
	return append(out, "timeline="+c.Timeline(), "expect=["+strings.Join(expectations, ", ")+"]")
}

// withPutsAsRestOfMix completes overrides that set single shares of the mix, so that each can be removed by itself.
func withPutsAsRestOfMix(overrides []string) []string {
	const mixPrefix = "workload.mix."

	percentByOp := map[string]int{}
	for _, override := range overrides {
		if share, isShare := strings.CutPrefix(override, mixPrefix); isShare {
			op, percent, _ := strings.Cut(strings.TrimSuffix(share, "%"), "=")
			percentByOp[op], _ = strconv.Atoi(percent) // Loading the scenario rejects a share that is no number.
		}
	}
	if len(percentByOp) == 0 {
		return overrides
	}

	rest := 100
	for _, percent := range percentByOp {
		rest -= percent
	}
	return append(overrides, fmt.Sprintf("%sput=%d%%", mixPrefix, rest))
}

// startsWithWipe reports whether the case begins by emptying the disks. No write may be acknowledged before they are
// empty.
func (c Case) startsWithWipe() bool { return len(c.Faults) > 0 && c.Faults[0].WipesDisk() }

// wasWipedInTime reports whether all replicas had exited, to have their disks emptied, before the load began.
func (c Case) wasWipedInTime(events []run.Event) bool {
	exited := map[string]bool{}
	for _, e := range events {
		if e.Type == run.NodeExited && e.T < int64(wipePause) {
			exited[e.Node] = true
		}
	}
	return !slices.ContainsFunc(c.Nodes.Replicas(), func(n plan.Node) bool { return !exited[n.Name] })
}

// timeline returns the case's timeline as a YAML flow mapping.
func (c Case) Timeline() string {
	lists := ""
	if c.ToleratesFollowerLoss {
		lists = "tolerates_follower_loss: true, "
	}
	for name, entries := range c.timelineLists() {
		lists += fmt.Sprintf("%s: [%s], ", name, strings.Join(entries, ", "))
	}
	return fmt.Sprintf("{baseline: %s, %srecovery: %s}", quantity.Duration(c.Before), lists, quantity.Duration(c.After))
}

// timelineLists yields the name and the entries of each non-empty list of the timeline: load, faults and actions.
func (c Case) timelineLists() iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		load := slices.DeleteFunc(slices.Clone(c.Faults), func(f Fault) bool { return !f.ChangesLoad() })
		if c.startsWithWipe() {
			load = append(load, Fault{For: wipePause, Kind: LoadKind, Params: "rate: 0/s"})
		}

		faults, actions := SplitFaultsAndActions(c.Faults)
		for i, list := range [][]Fault{load, faults, actions} {
			var entries []string
			for n, f := range list {
				if f.ArmAfterPrevious && n > 0 {
					f.When += fmt.Sprint(", after: f", n)
				}
				entries = append(entries, f.String())
			}
			if entries != nil && !yield([]string{"load", "faults", "actions"}[i], entries) {
				return
			}
		}
	}
}

// withoutFaults returns the case without the n faults from index i on. It moves the remaining faults closer together,
// so that no fault-free gap exceeds the longest original gap or ElectionGap, whichever is larger.
func (c Case) withoutFaults(i, n int) Case {
	gap := c.longestGap()
	c.Faults = slices.Delete(slices.Clone(c.Faults), i, min(i+n, len(c.Faults)))
	return c.WithMaxGap(max(gap, ElectionGap))
}

// faultsByStart returns the faults sorted by start time.
func (c Case) faultsByStart() []Fault {
	return slices.SortedStableFunc(slices.Values(c.Faults), func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

// longestGap returns the longest period without an active fault, up to the start of the last fault.
func (c Case) longestGap() (gap time.Duration) {
	end := time.Duration(0)
	for _, f := range c.faultsByStart() {
		gap, end = max(gap, f.At-end), max(end, f.End())
	}
	return gap
}

// WithMaxGap returns the case with its faults moved earlier, so that the first starts at 0 and no fault-free period
// between faults exceeds gap.
func (c Case) WithMaxGap(gap time.Duration) Case {
	c.Faults = c.faultsByStart()
	var shift, latest time.Duration
	for i := range c.Faults {
		f := &c.Faults[i]
		shift = max(shift, f.At-latest)
		f.At -= shift
		latest = max(latest, f.End()+gap)
	}
	return c
}
