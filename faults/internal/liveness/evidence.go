package liveness

import (
	"fmt"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

// The tolerances of a pause's length. A pause may be too short or too long by a fraction of the requested length or by
// a minimum duration, whichever is larger. The upper tolerance is wider: on a busy host, the thread that ends a pause
// has to be scheduled first, and the paused node has to catch up.
const (
	ShortPauseToleranceFraction = 0.05
	MinShortPauseTolerance      = 10 * time.Millisecond
	LongPauseToleranceFraction  = 0.15
	MinLongPauseTolerance       = 20 * time.Millisecond
)

// MaxHealthyGap is the longest gap that counts as host noise after a heal.
const MaxHealthyGap = 50 * time.Millisecond

// PauseTolerances returns by how much a pause may be shorter and longer than the requested length.
func PauseTolerances(length time.Duration) (short, long time.Duration) {
	return fault.Tolerance(length, ShortPauseToleranceFraction, MinShortPauseTolerance),
		fault.Tolerance(length, LongPauseToleranceFraction, MinLongPauseTolerance)
}

// MaxGapAfterPause returns the longest gap that a node may have once pauses of the given length are healed.
func MaxGapAfterPause(length time.Duration) time.Duration { return max(length/4, MaxHealthyGap) }

// A Gap is a period in which a node's liveness signal was absent.
type Gap struct {
	From, To time.Time
}

// GapLengths returns the length of each gap.
func GapLengths(gaps []Gap) (out []time.Duration) {
	for _, g := range gaps {
		out = append(out, g.To.Sub(g.From))
	}
	return out
}

// LongestGap returns the length of the longest gap, or 0.
func LongestGap(gaps []Gap) time.Duration { return stats.Quantile(GapLengths(gaps), 1) }

// A NodeSample describes one node's liveness signal during a period.
type NodeSample struct {
	Name       string
	Gaps       []Gap         // the gaps that ended in the period
	TypicalGap time.Duration // the median time between two observations of the signal
	LastSeen   time.Time
}

// An Absence is an unbroken series of samples that lacked a node's liveness signal.
type Absence struct {
	SeenBefore  time.Time // the last sample with the signal before the series
	First, Last time.Time
	SeenAfter   time.Time // the first sample with the signal after the series, or zero
}

// signalSamples describe the liveness signal of all nodes in a period after a heal.
type signalSamples struct {
	AbsencePhrase, GapNoun string // see [Signal]
	From, To               time.Time
	Nodes                  []NodeSample
}

// describeRelapse describes a gap that is about as long as a healed pause, or returns "" if there is none.
func describeRelapse(s signalSamples, length time.Duration) string {
	short, _ := PauseTolerances(length)
	minGap := max(length-short, MaxHealthyGap)

	for _, n := range s.Nodes {
		ongoing := Gap{n.LastSeen, s.To} // on a busy host a pause starts late, and may not be over yet
		for _, g := range append(slices.Clip(n.Gaps), ongoing) {
			if d := g.To.Sub(g.From) - n.TypicalGap; d >= minGap {
				return fmt.Sprintf("%s %s for %s, %s after the heal", n.Name, s.AbsencePhrase,
					fault.FormatDuration(d), fault.FormatDuration(g.From.Sub(s.From)))
			}
		}
	}
	return ""
}

type aliveSamples struct {
	signalSamples
	MaxGap time.Duration
}

// judgeAlive checks that the signal of every node was present, without a gap longer than s.MaxGap.
func judgeAlive(s aliveSamples) (fault.Reading, fault.Answer, error) {
	var worst time.Duration
	var worstNode string
	for _, n := range s.Nodes {
		longest := s.To.Sub(n.LastSeen)
		if !n.LastSeen.After(s.From) { // no signal at all is a failure, even if MaxGap is longer than the observation
			return fault.AnswerNo(map[string]any{"max_ns": int64(longest)}, "%s %s for %s",
				n.Name, s.AbsencePhrase, fault.FormatDuration(longest))
		}

		for _, g := range n.Gaps {
			if g.From.After(s.From) {
				longest = max(longest, g.To.Sub(g.From))
			}
		}
		if longest > worst {
			worst = longest
			worstNode = n.Name
		}
	}

	values := map[string]any{"max_ns": int64(worst)}
	if worst > s.MaxGap {
		return fault.AnswerNo(values, "%s %s for %s (tolerance %s)", worstNode, s.AbsencePhrase,
			fault.FormatDuration(worst), fault.FormatDuration(s.MaxGap))
	}
	return fault.AnswerYes(values, "no %s above %s in %s", s.GapNoun, fault.FormatDuration(s.MaxGap),
		fault.FormatDuration(s.To.Sub(s.From)))
}
