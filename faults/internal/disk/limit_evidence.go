package disk

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

const (
	limitToleranceFraction = 0.08

	// A limit is gone if the rate is healedLimitFactor times the limit, or has closed healedGapFraction of the gap
	// between the limit and the baseline.
	healedLimitFactor = 2
	healedGapFraction = 0.25
)

// A rateLimit is a requested limit on throughput or IOPS, and the rate before the fault.
type rateLimit struct {
	Limit, BaselineRate float64 // per second
	Unit                string  // "bytes" or "ops"
}

// minRate and maxRate bound the rates that match the limit.
func (l rateLimit) minRate() float64 { return l.Limit * (1 - limitToleranceFraction) }
func (l rateLimit) maxRate() float64 { return l.Limit * (1 + limitToleranceFraction) }

// judgeRate compares the rate of a node's probe with the limit. A node that uses much of the limit leaves less for the
// probe, so their combined rate may match instead, with extraTolerance. The result reports whether that is the case.
func (l rateLimit) judgeRate(found *fault.Findings, node string, probe, combined, extraTolerance float64) bool {
	if probe > l.maxRate() {
		found.Mismatch("%s got %s, above the limit of %s (tolerance %.0f%%)", node, l.formatRate(probe),
			l.formatRate(l.Limit), 100*limitToleranceFraction)
	} else if l.BaselineRate >= l.maxRate() && probe > (l.Limit+l.BaselineRate)/2 {
		found.NoEffect(run.CauseLimitNotReached, "%s got %s, nearer to the baseline than to the limit", node,
			l.formatRate(probe))
	}
	if probe >= l.minRate() {
		return false
	}

	isShared := combined >= l.minRate()-extraTolerance && combined <= l.maxRate()+extraTolerance
	if !isShared {
		found.Mismatch("%s got %s, below the limit of %s, and %s including the node's I/O", node,
			l.formatRate(probe), l.formatRate(l.Limit), l.formatRate(combined))
	}
	return isShared
}

// judgeBaseline records a finding if the disk does not clearly exceed the limit even without the fault.
func (l rateLimit) judgeBaseline(found *fault.Findings) {
	if l.BaselineRate < l.maxRate() {
		found.NoEffect(run.CauseLimitNotReached, "the baseline rate of %s is not clearly above the limit of %s: "+
			"the limit has no effect", l.formatRate(l.BaselineRate), l.formatRate(l.Limit))
	}
}

// minHealedRate returns the lowest rate that shows that the limit is gone. It is far below the baseline, which varies
// with the load on the host.
func (l rateLimit) minHealedRate() float64 {
	return min(healedLimitFactor*l.Limit, l.Limit+healedGapFraction*(l.BaselineRate-l.Limit))
}

// summary describes the measured rate, the requested limit and the baseline. rate is infinite or NaN if nothing was
// measured.
func (l rateLimit) summary(rate float64, details []string) string {
	measured := "rate not measured"
	if !math.IsInf(rate, 1) && !math.IsNaN(rate) {
		measured = "rate " + l.formatRate(rate)
	}
	head := fmt.Sprintf("%s (requested limit %s); baseline %s", measured, l.formatRate(l.Limit),
		l.formatRate(l.BaselineRate))
	return strings.Join(slices.Concat([]string{head}, details), "; ")
}

func (l rateLimit) formatRate(v float64) string {
	if l.Unit == "ops" {
		return fault.UnitFormatter(" ops/s", 1)(v)
	}
	return formatByteRate(v)
}

func formatByteRate(v float64) string {
	if v >= 1<<20 {
		return fmt.Sprintf("%.4g MiB/s", v/(1<<20))
	}
	return fmt.Sprintf("%.4g KiB/s", v/(1<<10))
}

// A rateSample is the rate of the slowest node after a limit was removed or raised.
type rateSample struct {
	rateLimit
	Rate float64
}

// judgeLimitHeal checks that the rate is too high for the limit to be active.
func judgeLimitHeal(s rateSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{s.Unit + "_per_s": s.Rate}
	if s.Rate < s.minHealedRate() {
		return fault.AnswerNo(values, "rate %s, expected at least %s", s.formatRate(s.Rate),
			s.formatRate(s.minHealedRate()))
	}
	return fault.AnswerYes(values, "rate %s (baseline %s)", s.formatRate(s.Rate), s.formatRate(s.BaselineRate))
}

// judgeRaise checks that the rate is higher than the old limit allows.
func judgeRaise(s rateSample) (fault.Reading, fault.Answer, error) {
	r := fault.Reading{Values: map[string]any{s.Unit + "_per_s": s.Rate}}
	why := fmt.Sprintf("rate %s (old limit %s)", s.formatRate(s.Rate), s.formatRate(s.Limit))
	return r, fault.Answer{Yes: s.Rate > s.maxRate(), Why: why}, nil
}
