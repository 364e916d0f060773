package clock

import (
	"fmt"
	"slices"
	"time"

	"brownout/faults/internal/fault"
)

// offsetSamples are the observations of clock.offset.
type offsetSamples struct {
	ReadByTarget bool // whether the target read its own clocks; otherwise the kernel reported their offsets
	Nodes        []offsetSample
}

// An offsetSample holds the offsets of one node's clocks.
type offsetSample struct {
	Node            string
	Monotonic, Boot Sample
}

// offsetToleranceOf returns how far a sample may be from the expected offset.
func offsetToleranceOf(s Sample) time.Duration { return s.Err + OffsetTolerance }

func showsOffset(s Sample, want time.Duration) bool {
	return (s.Off - want).Abs() <= offsetToleranceOf(s)
}

// judgeOffset checks that both clocks of each node have the requested offset. It reports the median offset of the
// monotonic clocks.
func judgeOffset(s offsetSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	want := RequestedOffset(d)
	var offsets []time.Duration
	var deviations []string
	for _, node := range s.Nodes {
		offsets = append(offsets, node.Monotonic.Off)
		for name, sample := range map[string]Sample{"monotonic": node.Monotonic, "boot": node.Boot} {
			if !showsOffset(sample, want) {
				deviations = append(deviations, fmt.Sprintf("%s: %s clock offset %s, tolerance %s",
					node.Node, name, fault.FormatDuration(sample.Off), fault.FormatDuration(offsetToleranceOf(sample))))
			}
		}
	}
	slices.Sort(offsets)
	slices.Sort(deviations)

	n := len(offsets)
	source := "reported by the kernel"
	if s.ReadByTarget {
		n *= ReadsPerSample
		source = "read by the target"
	}

	got := offsets[len(offsets)/2]
	summary := fmt.Sprintf("clock offset %s (requested %s); %s, n=%d", fault.FormatDuration(got), want, source, n)
	values := map[string]any{"off_ns": int64(got), "n": n}
	if deviations != nil {
		return fault.AnswerFromDeviations(values, summary, deviations)
	}

	var found fault.Findings
	for _, node := range s.Nodes {
		node.Monotonic.CheckEffect(&found, node.Node+" (monotonic)", want)
		node.Boot.CheckEffect(&found, node.Node+" (boot)", want)
	}
	return found.Answer(values, summary)
}

// An offsetHealSample is the observation of one node after clock.offset was healed.
type offsetHealSample struct {
	Node           string
	Monotonic      Sample
	HasOtherFaults bool          // whether another clock.offset is active on the node
	Requested      time.Duration // the offset that was healed
}

// judgeOffsetHeal checks that no node has an offset, unless another fault explains it.
func judgeOffsetHeal(nodes []offsetHealSample) (fault.Reading, fault.Answer, error) {
	for _, s := range nodes {
		hasOffset := !showsOffset(s.Monotonic, 0) || s.Monotonic.StillShows(s.Requested)
		if hasOffset && !s.HasOtherFaults {
			return fault.AnswerNo(map[string]any{"off_ns": int64(s.Monotonic.Off)},
				"%s: clock offset is still %s", s.Node, fault.FormatDuration(s.Monotonic.Off))
		}
	}
	return fault.AnswerYes(map[string]any{"off_ns": int64(0)}, "no clock offset")
}
