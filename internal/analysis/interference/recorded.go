package interference

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Recorded holds what a run measured about its host, its testbed and its nodes.
type Recorded struct {
	Phases       []Phase
	Stalls       []NodeStall
	Load         *run.LoadData // may be nil
	LinkEmulator *run.WireData // may be nil
	Elections    []int64       // the times at which a node became a leader
	Requests     Load          // only [Recorded.Losses] needs them

	// Planned reports whether a fault explains an observation on a node, or on any node for "". It may be nil.
	Planned func(what run.StallKind, node string, during run.Span) bool
}

// [Recorded.Planned] is asked about these observations, and about the stalls of package run.
const (
	SlowDisk run.StallKind = "slow disk"
	Election run.StallKind = "election"
)

// A Phase holds the measurements of the host in one phase of a run.
type Phase struct {
	Name string
	run.Span
	run.HostData
}

// A NodeStall is a period in which a node did not run. Node is "" for a stall of the supervisor.
type NodeStall struct {
	Node string
	run.StallData
}

// Losses returns the losses that no fault explains.
func (r Recorded) Losses() []Loss {
	r.Phases = withoutGaps(r.Phases)
	losses := slices.Concat(r.nodeLosses(), r.testbedLosses(), r.starvationLosses(), r.cpuLosses(), r.diskLosses())
	return append(losses, r.electionLosses(losses)...)
}

// maxGap is the longest time between the measurements of two phases.
const maxGap = int64(400 * time.Millisecond)

// withoutGaps returns phases in which the last interval of each also stands for the time until the next one.
func withoutGaps(phases []Phase) []Phase {
	phases = slices.Clone(phases)
	for i := 1; i < len(phases); i++ {
		before, after := slices.Clone(phases[i-1].CPUIntervals), phases[i].CPUIntervals
		if len(before) == 0 || len(after) == 0 {
			continue
		}
		last := &before[len(before)-1]
		if gap := after[0].Start - last.End; gap > 0 && gap <= maxGap {
			last.End += gap
			phases[i-1].CPUIntervals = before
		}
	}
	return phases
}

func (r Recorded) isPlanned(what run.StallKind, node string, during run.Span) bool {
	return r.Planned != nil && r.Planned(what, node, during)
}

// testbedLosses returns the stalls of the load generator, and the stalls and saturations of the link emulator.
func (r Recorded) testbedLosses() (losses []Loss) {
	if r.Load != nil {
		for _, s := range r.Load.Stalls {
			losses = append(losses, NewStall(LoadGenerator, s, "the load generator stalled"))
		}
	}
	if r.LinkEmulator == nil {
		return losses
	}

	for _, s := range r.LinkEmulator.Stalls {
		losses = append(losses, NewStall(LinkEmulator, s, "the link emulator stalled"))
	}
	// A request that spent all its time on the network lost the same share of its time as the packets.
	for _, s := range r.LinkEmulator.Saturations {
		losses = append(losses, Loss{
			Span: s.Span, Source: LinkEmulator, Cost: Cost{Stretch: s.LateShare},
			What: "the link emulator was saturated",
		})
	}
	return losses
}

// A stallGroup is a stall of several nodes at about the same time.
type stallGroup struct {
	nodes []string
	run.StallData
}

func (g stallGroup) admits(stall NodeStall) bool {
	together := 2*g.Overlap(stall.Span) > hull(g.Span, stall.Span).Length()
	return together && g.Kind == stall.Kind && !slices.Contains(g.nodes, stall.Node)
}

func (g stallGroup) String() string {
	how := string(g.Kind)
	if g.Kind == run.NodeThrottled {
		how += " by a CPU quota"
	}

	nodes := slices.Sorted(slices.Values(g.nodes))
	if len(nodes) == 1 {
		return nodes[0] + " was " + how
	}
	return quantity.List(nodes, "and") + " were " + how
}

// nodeLosses returns the stalls of the nodes and of the supervisor. A node's exit is judged separately.
func (r Recorded) nodeLosses() (losses []Loss) {
	var groups []stallGroup
	for _, stall := range r.Stalls {
		if stall.Kind == run.NodeDown || r.isPlanned(stall.Kind, stall.Node, stall.Span) {
			continue
		}

		i := slices.IndexFunc(groups, func(g stallGroup) bool { return g.admits(stall) })
		switch {
		case stall.Kind == run.SupervisorStalled:
			losses = append(losses, NewStall(Supervisor, stall.Span, "brownout itself stalled"))
		case i < 0:
			groups = append(groups, stallGroup{[]string{stall.Node}, stall.StallData})
		default:
			groups[i].nodes = append(groups[i].nodes, stall.Node)
			groups[i].Span = hull(groups[i].Span, stall.Span)
		}
	}

	for _, g := range groups {
		losses = append(losses, NewStall(Nodes, g.Span, g.String()))
	}
	return losses
}

const (
	// minLongWait is the length from which one wait holds many requests, and may make a store elect a new leader.
	minLongWait = float64(100 * time.Millisecond)
	// maxElectionTime is how long after that wait the election may end.
	maxElectionTime = int64(5 * time.Second)
	// quickElectionTime includes the time until brownout learns of a new leader.
	quickElectionTime = int64(time.Second)
)

// electionLosses returns a stall for each election that a loss may have caused. It lasts from the latest such loss
// until the new leader is known. If a fault explains the election, only a stall of the nodes competes with it.
func (r Recorded) electionLosses(losses []Loss) (elections []Loss) {
	for _, at := range r.Elections {
		before := run.Span{Start: at - maxElectionTime, End: at}
		planned := r.isPlanned(Election, "", before)

		var causes []Loss
		for _, l := range losses {
			// A store whose timeout a short wait exceeds also elects quickly.
			isSoonAfter := at-l.End <= quickElectionTime+2*l.Length()
			suspect := l.Source == Nodes || (!planned && isSoonAfter && l.maySilenceLeader())
			if suspect && l.Overlap(before) > 0 {
				causes = append(causes, l)
			}
		}
		if causes == nil {
			continue
		}

		election := slices.MaxFunc(causes, func(a, b Loss) int { return cmp.Compare(a.End, b.End) })
		election.End = at + 1
		election.Cost = Cost{Share: 1}
		election.Election = true
		elections = append(elections, election)
	}
	return elections
}

func (l Loss) maySilenceLeader() bool {
	if l.isStall() {
		return l.Source != LoadGenerator && float64(l.Length()) >= minLongWait
	}
	return l.Slowest >= minLongWait
}

// hull returns the shortest span that contains a and b.
func hull(a, b run.Span) run.Span {
	return run.Span{Start: min(a.Start, b.Start), End: max(a.End, b.End)}
}
