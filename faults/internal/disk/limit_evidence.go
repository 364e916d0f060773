package disk

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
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

// A nodeIO holds the bytes or operations of a node's own processes under a limit.
type nodeIO struct {
	Amount       float64
	BusiestSlice float64 // the largest amount in one [throttleSlice]; measured only under a cgroup's limit
	Time         time.Duration
}

// rate returns the node's mean rate, or 0 if it was not measured.
func (io nodeIO) rate() float64 {
	if io.Time <= 0 {
		return 0
	}
	return io.Amount / io.Time.Seconds()
}

// saturates reports whether a node's own I/O ran at the limit, which verifies the limit without a probe.
func (l rateLimit) saturates(io nodeIO) bool {
	return l.minRate() <= io.rate() && io.rate() <= l.maxRate()
}

// judgeRate compares a node's rate with the limit, and returns that rate. If the node did not saturate the limit, the
// rate is that of its probe, which has a separate budget of the same size.
func (l rateLimit) judgeRate(found *fault.Findings, node string, own nodeIO, rate float64) float64 {
	switch {
	case rate > l.maxRate():
		found.Mismatch("%s got %s, above the limit of %s (tolerance %.0f%%)", node, l.formatRate(rate),
			l.formatRate(l.Limit), 100*limitToleranceFraction)
	case l.saturates(own):
		return own.rate()
	case l.BaselineRate < l.maxRate():
		found.NoEffect(run.CauseLimitNotReached, "%s: the baseline rate of %s is not clearly above the limit of %s: "+
			"the limit has no effect", node, l.formatRate(l.BaselineRate), l.formatRate(l.Limit))
	case rate < l.minRate():
		found.Mismatch("%s got %s, below the limit of %s", node, l.formatRate(rate), l.formatRate(l.Limit))
	case rate > (l.Limit+l.BaselineRate)/2:
		found.NoEffect(run.CauseLimitNotReached, "%s got %s, nearer to the baseline than to the limit", node,
			l.formatRate(rate))
	}
	return rate
}

func (l rateLimit) usageOf(node string, own nodeIO, isReached bool) fault.Usage {
	return fault.Usage{Place: node, Used: own.rate(), Limit: l.Limit, Format: l.formatRate, IsReached: isReached}
}

// describeNode describes a node's own I/O. It adds probeText unless that I/O verifies the limit.
func (l rateLimit) describeNode(node string, own nodeIO, probeText string) string {
	ownText := "the node's own I/O ran at " + l.formatRate(own.rate())
	switch {
	case l.saturates(own):
		return node + ": " + ownText
	case own.Time > 0:
		return node + ": " + probeText + ", and " + ownText
	}
	return node + ": " + probeText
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
	return quantity.BytesPerSecond(v)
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
