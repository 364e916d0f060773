package interference

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"sync"

	"brownout/internal/analysis/opstats"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Load describes the requests of a run. A [Model] needs it only for a [Correction].
type Load struct {
	Ops        opstats.Scan
	End        int64 // when the last request was due
	Timeout    int64
	ClosedLoop bool // the load may slow down with the store
	MayQueue   bool // the load may keep its schedule; for a load tool, both are possible
}

// A Model adds up losses on a run's timeline. It is not safe for concurrent use.
type Model struct {
	Losses []Loss // sorted by start
	load   Load

	// These are sorted and disjoint.
	stalls     []run.Span
	backlogs   []run.Span // the stalls, and the time in which their backlogs drained
	outages    []run.Span // the backlogs of stopped nodes and of elections
	freezes    []run.Span // the backlogs of the long stalls of a disk, a link or a proxy
	contention []segment

	queues  func() queues
	subsets map[[NumSources]bool]*Model // the results of Only and Except
}

// A segment is a period in which the sum of the losses that are not stalls is constant.
type segment struct {
	run.Span
	Cost
}

// New returns the model of some losses.
func New(losses []Loss, load Load) *Model {
	byStart := func(a, b Loss) int { return cmp.Compare(a.Start, b.Start) }
	m := &Model{Losses: slices.SortedStableFunc(slices.Values(losses), byStart), load: load}
	m.subsets = map[[NumSources]bool]*Model{}
	m.queues = sync.OnceValue(m.findQueues)

	var partial []Loss
	for _, l := range m.Losses {
		if !l.isStall() {
			partial = append(partial, l)
			continue
		}
		m.stalls = extend(m.stalls, l.Span)
		m.backlogs = extend(m.backlogs, l.reach(load.MayQueue))
		if l.Source == Nodes || l.Election {
			m.outages = extend(m.outages, l.reach(true))
		}
		if isOverload := l.Source == Starvation || l.Source == LockQueue; l.maySilenceLeader() && !isOverload {
			m.freezes = extend(m.freezes, l.reach(true))
		}
	}
	m.contention = segmentsOf(partial)
	return m
}

// extend adds a span that starts no earlier than the others.
func extend(spans []run.Span, s run.Span) []run.Span {
	if last := len(spans) - 1; last >= 0 && spans[last].Touches(s) {
		spans[last] = hull(spans[last], s)
		return spans
	}
	return append(spans, s)
}

// segmentsOf cuts the timeline at the edges of the losses, and sums the costs in each part.
func segmentsOf(losses []Loss) (segments []segment) {
	var edges []int64
	for _, l := range losses {
		edges = append(edges, l.Start, l.End)
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	for i := 1; i < len(edges); i++ {
		segments = append(segments, segment{Span: run.Span{Start: edges[i-1], End: edges[i]}})
	}

	for _, l := range losses {
		first, _ := slices.BinarySearch(edges, l.Start)
		for i := first; edges[i] < l.End; i++ {
			segments[i].Cost = segments[i].plus(l.Cost)
		}
	}
	return segments
}

// Only returns the model of the losses to some sources.
func (m *Model) Only(sources ...Source) *Model { return m.subset(sources, true) }

// Except returns the model of the losses to all other sources.
func (m *Model) Except(sources ...Source) *Model { return m.subset(sources, false) }

func (m *Model) subset(listed []Source, keepListed bool) *Model {
	var keep [NumSources]bool
	for source := range NumSources {
		keep[source] = slices.Contains(listed, source) == keepListed
	}
	if m.subsets[keep] == nil {
		m.subsets[keep] = m.without(func(l Loss) bool { return !keep[l.Source] })
	}
	return m.subsets[keep]
}

// OnlyStalls returns the model of the stalls.
func (m *Model) OnlyStalls() *Model { return m.without(func(l Loss) bool { return !l.isStall() }) }

func (m *Model) without(drop func(Loss) bool) *Model {
	if !slices.ContainsFunc(m.Losses, drop) {
		return m
	}
	return New(slices.DeleteFunc(slices.Clone(m.Losses), drop), m.load)
}

// Overlap returns how much of s lies in spans, which must be sorted and disjoint.
func Overlap(spans []run.Span, s run.Span) (sum int64) {
	i := sort.Search(len(spans), func(i int) bool { return spans[i].End > s.Start })
	for ; i < len(spans) && spans[i].Start < s.End; i++ {
		sum += spans[i].Overlap(s)
	}
	return sum
}

// contentionIn returns the segments that overlap s.
func (m *Model) contentionIn(s run.Span) []segment {
	first := sort.Search(len(m.contention), func(i int) bool { return m.contention[i].End > s.Start })
	rest := m.contention[first:]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].Start >= s.End })]
}

// costIn returns the mean cost of the contention in s, with the highest cost of the slowest request.
func (m *Model) costIn(s run.Span) (mean Cost) {
	for _, part := range m.contentionIn(s) {
		weight := float64(part.Overlap(s)) / float64(max(s.Length(), 1))
		mean.Share += weight * part.Share
		mean.Stretch += weight * part.Stretch
		mean.Work += weight * part.Work
		mean.Fastest += weight * part.Fastest
		mean.Typical += weight * part.Typical
		mean.Slowest = max(mean.Slowest, part.Slowest)
	}
	return mean
}

// LostTime returns the bound of the time that the run lost in a period. Overlapping losses count once.
func (m *Model) LostTime(period ...run.Span) int64 {
	var lost float64
	for _, s := range period {
		lost += float64(Overlap(m.stalls, s))
		for _, part := range m.contentionIn(s) {
			common := run.Span{Start: max(part.Start, s.Start), End: min(part.End, s.End)}
			running := common.Length() - Overlap(m.stalls, common)
			lost += max(part.Share, part.Stretch) * float64(running)
		}
	}
	return int64(lost)
}

// LostShare returns [Model.LostTime] as a fraction of the period.
func (m *Model) LostShare(period ...run.Span) float64 {
	return float64(m.LostTime(period...)) / float64(max(totalLength(period), 1))
}

// MayExplainTimeout reports whether a correct store, which needs at most half of the timeout, may have had less time
// than that during a wait.
func (m *Model) MayExplainTimeout(wait run.Span, timeout int64) bool {
	lost := m.LostTime(wait)
	return lost > 0 && float64(wait.Length()-lost) < (1-dominantShare)*float64(timeout)
}

// Worst returns the loss that took the most time in a period, or else the last one before it, whose queue may have
// remained. It returns false if there is neither.
func (m *Model) Worst(period ...run.Span) (worst Loss, found bool) {
	var most float64
	for _, l := range m.Losses {
		if len(period) == 0 || l.Start >= period[len(period)-1].End {
			break
		}
		lost := max(l.Share, l.Stretch, minThrottledShare) * float64(Overlap(period, l.reach(m.load.MayQueue)))
		if lost >= most {
			worst, found, most = l, true, lost
		}
	}
	return worst, found
}

// Describe names the worst loss in a period, and gives the bound of all the time that was lost.
func (m *Model) Describe(period ...run.Span) string {
	worst, _ := m.Worst(period...)
	lost := m.LostTime(period...)
	if lost == 0 || (worst.isStall() && lost <= worst.Length()) {
		return worst.String()
	}
	return fmt.Sprintf("%s (the run lost up to %s of %s)",
		worst, quantity.Time(lost), quantity.Time(totalLength(period)))
}

func totalLength(spans []run.Span) (sum int64) {
	for _, s := range spans {
		sum += s.Length()
	}
	return sum
}
