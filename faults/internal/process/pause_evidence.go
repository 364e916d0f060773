package process

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/quantity"
	"brownout/internal/stats"
)

// The tolerances of GC pauses. A GC pause is measured with pings, so it may be longer than requested by more than other
// pauses may. The length that the runtime itself reports is precise, so it may be only slightly shorter than requested.
const (
	gcLateTolerance          = 60 * time.Millisecond
	gcStatsEarlyFraction     = 0.03
	minGCStatsEarlyTolerance = 5 * time.Millisecond
)

// Noise never shortens a pause, but it can add short gaps that were not pauses.
const (
	toleratedNoiseGaps = 1
	pausesPerNoiseGap  = 10 // one more short gap is tolerated for this many pauses
)

// maxSamplingErrorFraction is the most that slow sampling may seem to shorten a pause, as a fraction of its length.
const maxSamplingErrorFraction = 0.25

// A pauseSchedule describes the requested pauses.
type pauseSchedule struct {
	Length   time.Duration   // the median, if the lengths are random
	Interval quantity.Spread // zero for a single pause
}

// minPause returns the shortest gap that counts as a pause.
func (p pauseSchedule) minPause() time.Duration { return p.Length / 2 }

// pausesOf returns the gaps in a node's activity that count as pauses. It returns no more pauses than were scheduled
// in the observed time.
func (p pauseSchedule) pausesOf(n pausedNode) []time.Duration {
	maxPauses := 1
	if p.Interval.Min() > 0 {
		maxPauses += int(n.Elapsed / p.Interval.Min())
	}
	return fault.LongestStalls(n.Gaps, n.TypicalGap, p.Length, maxPauses)
}

// describeOverduePause returns a reason if the recurring pause of a node, watched from from to now, has stopped
// recurring. Otherwise it returns "".
func (p pauseSchedule) describeOverduePause(n liveness.NodeSample, from, now time.Time) string {
	if now.Sub(n.LastSeen) >= p.minPause() { // the node is paused right now
		return ""
	}

	for _, g := range n.Gaps {
		if g.To.Sub(g.From) >= p.minPause() {
			from = fault.Latest(from, g.To)
		}
	}
	if since := now.Sub(from); since > p.Interval.Max()+fault.MaxPauseLateness {
		return fmt.Sprintf("%s did not pause for %s (requested every %s)", n.Name, fault.FormatDuration(since),
			fault.FormatInterval(p.Interval))
	}
	return ""
}

// pauseSamples are the observations of process.pause or gc.pause.
type pauseSamples struct {
	pauseSchedule
	HasRandomLengths bool

	RealGC   bool   // true for real GC pauses, which the runtime must report
	Emulated bool   // true if freezes stand in for GC pauses
	GapNoun  string // the noun that messages use for a gap
	Nodes    []pausedNode

	// HasSparsePings is set if the pings spare the node. They then confirm a GC pause, and the runtime gives its length.
	HasSparsePings bool
}

type pausedNode struct {
	Name       string
	Elapsed    time.Duration   // the length of the observation
	Gaps       []time.Duration // the completed gaps in the node's liveness signal
	TypicalGap time.Duration   // the median time between two samples of that signal
	OngoingGap time.Duration
	// RandomLengths are the requested lengths in order, at least as many as the node had pauses. It is nil if all
	// pauses have the same length.
	RandomLengths []time.Duration

	GCPauses     []time.Duration // the long pauses in the runtime's GC statistics
	GCStatsError string          // why those statistics could not be read, or ""
	StuckThreads string          // describes the threads that the latest freeze did not stop
}

// judgePauses checks that each node had pauses of the requested length and kind.
func judgePauses(s pauseSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var pauses, requested, gcPauses []time.Duration
	var problems []string
	for _, n := range s.Nodes {
		measured := s.pausesOf(n)
		pauses = append(pauses, measured...)
		requested = append(requested, s.requestedLengths(n, len(measured))...)
		gcPauses = append(gcPauses, n.GCPauses...)
		if why := cmp.Or(s.checkLengths(n), s.checkShortPauses(n), s.checkGCStats(n)); why != "" {
			problems = append(problems, n.Name+": "+why)
		}
	}

	noun := s.GapNoun
	if s.HasSparsePings && problems == nil {
		pauses = gcPauses
		noun = "GC pause"
	}

	median := stats.Quantile(pauses, 0.5)
	longest := stats.Quantile(pauses, 1)
	values := map[string]any{
		"p50_ns": int64(median), "max_ns": int64(longest), "n": len(pauses), "runtime_n": len(gcPauses),
	}
	if len(gcPauses) > 0 {
		values["runtime_p50_ns"] = int64(stats.Quantile(gcPauses, 0.5))
	}

	why := ""
	if s.Emulated {
		why = "emulated by stopping the process: "
		values["emulated"] = true
	}
	if problems != nil {
		return fault.AnswerNo(values, "%s%s", why, strings.Join(problems, "; "))
	}

	wantMedian := stats.Quantile(requested, 0.5)
	why += fmt.Sprintf("paused for %s (requested %s); p50 of %s", fault.FormatDuration(median),
		fault.FormatDuration(wantMedian), quantity.Plural(len(pauses), noun))
	if s.HasRandomLengths {
		wantMax := stats.Quantile(requested, 1)
		why += fmt.Sprintf("; longest %s (requested %s)", fault.FormatDuration(longest), fault.FormatDuration(wantMax))
		values["asked_p50_ns"] = int64(wantMedian)
		values["asked_max_ns"] = int64(wantMax)
	}
	return fault.AnswerYes(values, "%s%s", why, s.describeKind(gcPauses))
}

// describeKind returns the end of the summary, which distinguishes GC pauses from freezes.
func (s pauseSamples) describeKind(gcPauses []time.Duration) string {
	if s.RealGC {
		return fmt.Sprintf("; the runtime reports GC pauses of %s (p50, n=%d)",
			fault.FormatDuration(stats.Quantile(gcPauses, 0.5)), len(gcPauses))
	}

	why := ""
	if slices.ContainsFunc(s.Nodes, func(n pausedNode) bool { return n.GCStatsError == "" }) {
		why = "; the runtime reports no such GC pause"
	}
	for _, n := range s.Nodes {
		if n.StuckThreads != "" {
			why += fmt.Sprintf("; the freeze is pending for %s, which runs no user code until then", n.StuckThreads)
		}
	}
	if s.Emulated {
		why += "; for real GC pauses in Go, the JVM or Node.js, set provider: runtime"
	}
	return why
}

// checkLengths returns why a node's measured pauses do not have the requested lengths, or "" if they do.
func (s pauseSamples) checkLengths(n pausedNode) string {
	pauses := s.pausesOf(n)
	if len(pauses) == 0 {
		why := fmt.Sprintf("no %s of at least half the requested %s", s.GapNoun, fault.FormatDuration(s.Length))
		if n.OngoingGap >= s.minPause() {
			why += fmt.Sprintf(" has ended yet (%s so far)", fault.FormatDuration(n.OngoingGap))
		}
		return why
	}

	for _, q := range s.quantilesToCompare() {
		got, want := stats.Quantile(pauses, q), stats.Quantile(s.requestedLengths(n, len(pauses)), q)
		early, late := s.tolerances(want, n.TypicalGap)
		if got < want-early || got > want+late {
			return fmt.Sprintf("paused for %s (requested %s); %s of %s, tolerance -%s +%s", fault.FormatDuration(got),
				fault.FormatDuration(want), quantileName(q), quantity.Plural(len(pauses), s.GapNoun),
				fault.FormatDuration(early), fault.FormatDuration(late))
		}
	}
	return ""
}

// tolerances returns by how much a measured pause may be shorter and longer than its requested length.
func (s pauseSamples) tolerances(length, typicalGap time.Duration) (early, late time.Duration) {
	early, late = liveness.PauseTolerances(length)
	// The typical gap between samples is subtracted from each pause, which is too much if the pause began right after a
	// sample. This matters only on a busy host.
	early += min(typicalGap, time.Duration(maxSamplingErrorFraction*float64(length)))
	if s.RealGC {
		late = max(late, gcLateTolerance)
	}
	return early, late
}

// checkShortPauses returns a reason if too many pauses were too short, which their median would hide.
func (s pauseSamples) checkShortPauses(n pausedNode) string {
	pauses := s.pausesOf(n)
	early, _ := s.tolerances(s.Length, n.TypicalGap)
	minLength := s.Length - early
	short := countShorter(pauses, minLength)
	if s.HasRandomLengths || mayBeNoise(short, pauses) {
		return ""
	}

	// If the runtime reports full-length pauses and the meter measured all of them, the remaining gaps are noise.
	unmeasured := len(n.GCPauses) - (len(pauses) - short)
	if s.RealGC && mayBeNoise(countShorter(n.GCPauses, minLength), n.GCPauses) && mayBeNoise(unmeasured, n.GCPauses) {
		return ""
	}
	return fmt.Sprintf("%d of %d pauses were shorter than %s (requested %s)", short, len(pauses),
		fault.FormatDuration(minLength), fault.FormatDuration(s.Length))
}

func countShorter(pauses []time.Duration, minLength time.Duration) (n int) {
	for _, p := range pauses {
		if p < minLength {
			n++
		}
	}
	return n
}

func mayBeNoise(outliers int, pauses []time.Duration) bool {
	return outliers <= toleratedNoiseGaps+len(pauses)/pausesPerNoiseGap
}

// checkGCStats returns why the runtime's GC statistics contradict the fault, or "". A GC pause must appear in them, and
// a freeze must not.
func (s pauseSamples) checkGCStats(n pausedNode) string {
	switch {
	case !s.RealGC && len(n.GCPauses) > 0:
		return fmt.Sprintf("the runtime reports %d GC pauses of up to %s, so this was not only a freeze",
			len(n.GCPauses), fault.FormatDuration(slices.Max(n.GCPauses)))
	case !s.RealGC:
		return ""
	case n.GCStatsError != "":
		return "cannot read the runtime's GC statistics: " + n.GCStatsError
	case len(n.GCPauses) == 0:
		return fmt.Sprintf("pings stopped for %s, but the runtime reports no GC pause of at least half of %s",
			fault.FormatDuration(stats.Quantile(s.pausesOf(n), 0.5)), fault.FormatDuration(s.Length))
	}

	for _, q := range s.quantilesToCompare() {
		got, want := stats.Quantile(n.GCPauses, q), stats.Quantile(s.requestedLengths(n, len(n.GCPauses)), q)
		early := fault.Tolerance(want, gcStatsEarlyFraction, minGCStatsEarlyTolerance)
		_, late := liveness.PauseTolerances(want)
		if got < want-early || got > want+late {
			return fmt.Sprintf("the runtime reports GC pauses of %s (requested %s); %s, n=%d, tolerance -%s +%s",
				fault.FormatDuration(got), fault.FormatDuration(want), quantileName(q), len(n.GCPauses),
				fault.FormatDuration(early), fault.FormatDuration(late))
		}
	}
	return ""
}

// requestedLengths returns the lengths of a node's first count requested pauses.
func (s pauseSamples) requestedLengths(n pausedNode, count int) []time.Duration {
	if !s.HasRandomLengths {
		return slices.Repeat([]time.Duration{s.Length}, count)
	}
	return n.RandomLengths[:count]
}

// quantilesToCompare returns the quantiles of the pause lengths to check: the median, and for heavy-tailed lengths also
// the maximum.
func (s pauseSamples) quantilesToCompare() []float64 {
	if !s.HasRandomLengths {
		return []float64{0.5}
	}
	return []float64{0.5, 1}
}

func quantileName(q float64) string {
	if q == 1 {
		return "max"
	}
	return fmt.Sprintf("p%g", 100*q)
}

type pauseHealSamples struct {
	Liveness innerResult
	Stopped  []stoppedProcess // at most one for each node
}

type stoppedProcess struct {
	Node         string
	PID          int
	ByOtherFault bool // true if another pause is active on the node
}

// judgePauseHeal checks that no process was left stopped, which the liveness of a whole node does not show.
func judgePauseHeal(s pauseHealSamples) (fault.Reading, fault.Answer, error) {
	for _, p := range s.Stopped {
		if !p.ByOtherFault {
			return fault.AnswerNo(s.Liveness.Values, "%s: process %d is still stopped", p.Node, p.PID)
		}
	}
	return s.Liveness.unchanged()
}
