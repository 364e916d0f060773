package memory

import (
	"fmt"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// These are the tolerances of a memory limit. The kernel charges memory in batches, so a cgroup never reaches its limit
// exactly. The kernel also lets charges that must not fail exceed the limit.
const (
	limitToleranceFraction = 0.05
	minToleranceBytes      = 1 << 20
)

// limitTolerance returns how many bytes a cgroup's peak usage may differ from its limit.
func limitTolerance(limit int64) int64 {
	return max(int64(limitToleranceFraction*float64(limit)), minToleranceBytes)
}

func isNearLimit(peak, limit int64) bool {
	tolerance := limitTolerance(limit)
	return limit-tolerance <= peak && peak <= limit+tolerance
}

// isUnlimited reports whether a limit that was read from a cgroup stands for no limit.
func isUnlimited(limit int64) bool { return limit < 0 }

func formatLimit(limit int64) string {
	if isUnlimited(limit) {
		return "unlimited"
	}
	return formatMiB(limit)
}

func formatMiB[T int64 | float64](bytes T) string {
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}

func requestedLimit(d fault.Dose) int64 { return int64(d.Float("limit_bytes")) }

// A limitSample is the observation of one node under memory.limit. Sizes are in bytes.
type limitSample struct {
	Node          string
	OwnLimit      int64 // the node's permanent limit; 0 if it has none
	BaselineUsage int64
	KernelLimit   int64  // the limit that the kernel reports; negative if there is none
	Peak          int64  // the highest usage that was polled
	Usage         int64  // at the end of the measurement
	Hits          uint64 // how often the node reached the limit since the baseline
	OOMKills      int64  // since the baseline
}

// wasLimited reports whether the node needed more memory than the kernel's limit.
func (s limitSample) wasLimited() bool { return s.Hits > 0 || s.BaselineUsage > s.KernelLimit }

// peak returns the highest usage. A hit shows that the usage reached the limit, even if that was between two polls.
func (s limitSample) peak() int64 {
	if s.wasLimited() {
		return max(s.Peak, s.KernelLimit)
	}
	return s.Peak
}

// check records why the sample does not verify the limit.
func (s limitSample) check(found *fault.Findings, limit int64) {
	switch {
	case s.OwnLimit > 0 && s.OwnLimit <= limit:
		found.NoEffect(run.CauseLimitNotReached, "%s: its own limit of %s is not higher", s.Node, formatMiB(s.OwnLimit))
	case isUnlimited(s.KernelLimit) || !isNearLimit(s.KernelLimit, limit):
		found.Mismatch("%s: the kernel's limit is %s, tolerance %s", s.Node, formatLimit(s.KernelLimit),
			formatMiB(limitTolerance(limit)))
	case s.Peak > limit+limitTolerance(limit):
		found.Mismatch("%s: tolerance %s", s.Node, formatMiB(limitTolerance(limit)))
	}
	found.RecordUsage(fault.Usage{
		Place: s.Node, Used: float64(s.Peak), Limit: float64(limit), Format: formatMiB[float64], IsReached: s.wasLimited(),
	})
}

// judgeLimit checks that the kernel has the limit, and that no node exceeded it. It reports the values of the last node.
func judgeLimit(nodes []limitSample, d fault.Dose) (fault.Reading, fault.Answer, error) {
	limit := requestedLimit(d)
	values := map[string]any{"n": len(nodes)}
	var found fault.Findings
	var summaries []string
	for _, s := range nodes {
		s.check(&found, limit)
		values["bytes"] = s.peak()
		values["used_bytes"] = s.Usage
		values["hits"] = int64(s.Hits)

		summaries = append(summaries, fmt.Sprintf(
			"%s: memory peaked at %s (requested limit %s); baseline usage %s; the node hit the limit %d times",
			s.Node, formatMiB(s.peak()), formatMiB(limit), formatMiB(s.BaselineUsage), s.Hits))
		if s.OOMKills > 0 {
			summaries = append(summaries, fmt.Sprintf("%s: %d OOM kills", s.Node, s.OOMKills))
		}
	}
	return found.Answer(values, strings.Join(summaries, "; "))
}

// A fillSample is the result of a probe that tried to fill a node's cgroup beyond a limit. Sizes are in bytes.
type fillSample struct {
	Node  string
	Limit int64
	Peak  int64
}

// limitHealSamples hold the nodes' limits after memory.limit was healed.
type limitHealSamples struct {
	OldLimit int64
	Nodes    []kernelLimit
	Usage    int64 // of the last node
}

// judgeLimitHeal checks that the kernel allows each node more than the old limit.
func judgeLimitHeal(s limitHealSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"bytes": s.Usage}
	for _, now := range s.Nodes {
		if !isUnlimited(now.Bytes) && now.Bytes <= s.OldLimit {
			return fault.AnswerNo(values, "%s's memory limit is still %s", now.Node, formatMiB(now.Bytes))
		}
	}
	return fault.AnswerYes(values, "the kernel reports that the limit of %s is lifted", formatMiB(s.OldLimit))
}

// judgeResourceLimit checks that a node's usage peaked at its permanent limit.
func judgeResourceLimit(s fillSample, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	reading := fault.Reading{Values: map[string]any{"bytes": s.Peak}}
	why := fmt.Sprintf("a probe filled the node's memory to %s (limit %s)", formatMiB(s.Peak), formatMiB(s.Limit))
	return reading, fault.Answer{Yes: isNearLimit(s.Peak, s.Limit), Why: why}, nil
}

// A kernelLimit is the memory limit that the kernel reports for a node.
type kernelLimit struct {
	Node  string
	Bytes int64 // negative if there is no limit
}

// limitRevertedReason returns a reason if the kernel's limit is higher than the requested one.
func limitRevertedReason(now kernelLimit, d fault.Dose) string {
	if want := requestedLimit(d); isUnlimited(now.Bytes) || now.Bytes > want {
		return fmt.Sprintf("%s's memory limit is %s (requested %s)", now.Node, formatLimit(now.Bytes), formatMiB(want))
	}
	return ""
}

// judgeRaisedLimit checks that the limit of each node is at least the raised limit in d.
func judgeRaisedLimit(limits []kernelLimit, d fault.Dose) (fault.Reading, fault.Answer, error) {
	want := requestedLimit(d)
	values := map[string]any{}
	for _, now := range limits {
		values["bytes"] = now.Bytes
		if !isUnlimited(now.Bytes) && now.Bytes < want-limitTolerance(want) {
			return fault.AnswerNo(values, "%s's memory limit is only %s", now.Node, formatLimit(now.Bytes))
		}
	}
	return fault.AnswerYes(values, "the memory limit is now %s", formatLimit(want))
}
