package memory

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
)

const (
	// the smallest number of times per second that a cgroup must hit its limit to count as under pressure
	minPressureHitRate = 5.0

	headroomToleranceFraction = 0.15
	minHeadroomToleranceBytes = 2 * minToleranceBytes
)

// minCyclePolls is the smallest number of polls from which a headroomTracker takes one peak.
const minCyclePolls = 10

// A headroomTracker estimates a cgroup's headroom from polls of its reclaimable memory, which grows until the cgroup
// hits its limit. It takes one peak from each cycle of polls that includes a hit.
type headroomTracker struct {
	polls int
	peaks []int64 // in bytes, one for each finished cycle

	hits       uint64 // the cgroup's count of limit hits when the current cycle began
	cyclePolls int
	cyclePeak  int64
}

func (h *headroomTracker) add(reclaimableBytes int64, hits uint64) {
	h.polls++
	h.cyclePolls++
	h.cyclePeak = max(h.cyclePeak, reclaimableBytes)
	if h.cyclePolls >= minCyclePolls && hits > h.hits {
		h.peaks = append(h.peaks, h.cyclePeak)
		h.hits = hits
		h.cyclePolls = 0
		h.cyclePeak = 0
	}
}

// usualPeak returns the median of the peaks. The highest one would mislead: the limit follows counters that the kernel
// updates separately, so a single adjustment can be far off.
func (h *headroomTracker) usualPeak() int64 {
	if len(h.peaks) == 0 {
		return h.cyclePeak
	}
	slices.Sort(h.peaks)
	return h.peaks[(len(h.peaks)-1)/2]
}

// A pressureSample is the observation of one node under memory.pressure.
type pressureSample struct {
	Node         string
	Elapsed      time.Duration
	Hits         uint64        // how often the cgroup reached its limit in that time
	StallTime    time.Duration // how long its processes waited for memory in that time
	PeakHeadroom int64         // the usual peak of its reclaimable memory, in bytes
	Polls        int           // how often the headroom was read
	OOMKills     int64         // since the baseline
}

// judgePressure checks that each node had the requested headroom and kept hitting its limit. It reports the values of
// the last node.
func judgePressure(nodes []pressureSample, d fault.Dose) (fault.Reading, fault.Answer, error) {
	requested := d.Float("limit_bytes")
	tolerance := max(headroomToleranceFraction*requested, minHeadroomToleranceBytes)

	values := map[string]any{"n": 0}
	var found fault.Findings
	var summaries []string
	for _, s := range nodes {
		if s.Polls == 0 {
			found.TooFewSamples(fault.EstimateSamplingTime(s.Elapsed, 0, 1), "%s: the headroom was never read", s.Node)
			continue
		}

		hitRate := float64(s.Hits) / s.Elapsed.Seconds()
		if hitRate < minPressureHitRate {
			found.Mismatch("%s: too few limit hits for memory pressure", s.Node)
		}
		if math.Abs(float64(s.PeakHeadroom)-requested) > tolerance {
			found.Mismatch("%s: the headroom is outside the tolerance of %s", s.Node, formatMiB(tolerance))
		}

		stalled := 100 * s.StallTime.Seconds() / s.Elapsed.Seconds()
		values["hits_per_s"] = fault.Round1(hitRate)
		values["stalled_percent"] = fault.Round1(stalled)
		values["bytes"] = s.PeakHeadroom
		values["n"] = s.Polls
		values["oom_kills"] = s.OOMKills
		summaries = append(summaries, fmt.Sprintf(
			"%s: headroom %s (requested %s); n=%d, %.0f limit hits/s, stalled on memory %.1f%% of the time",
			s.Node, formatMiB(s.PeakHeadroom), formatMiB(requested), s.Polls, hitRate, stalled))
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// A pressureHealSample is the observation of one node after memory.pressure was healed.
type pressureHealSample struct {
	Node           string
	Elapsed        time.Duration
	Hits           uint64 // how often the cgroup reached its limit in that time
	Limit          int64  // the kernel's limit in bytes; negative if there is none
	OwnLimit       int64  // the node's permanent limit in bytes; 0 if it has none
	HasOtherFaults bool   // whether another memory fault is active on the node
}

// judgePressureHeal checks that no node still has or reaches the fault's limit.
func judgePressureHeal(nodes []pressureHealSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, s := range nodes {
		values["hits"] = int64(s.Hits)
		if s.OwnLimit > 0 && s.Limit >= s.OwnLimit-limitTolerance(s.OwnLimit) {
			continue // the node may keep reaching its own limit
		}

		hasUnexplainedLimit := !isUnlimited(s.Limit) && !s.HasOtherFaults
		if s.Hits > 0 || hasUnexplainedLimit {
			return fault.AnswerNo(values, "%s: its cgroup still has a limit of %d bytes, reached %d times in %s",
				s.Node, s.Limit, s.Hits, fault.FormatDuration(s.Elapsed))
		}
	}
	return fault.AnswerYes(values, "no node's cgroup reaches the fault's memory limit")
}
