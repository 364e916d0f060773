package disk

import (
	"fmt"
	"math"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

const (
	contendToleranceFraction = 0.1 // the relative tolerance of the load processes' write rate
	maxCutOffWrites          = 2   // a write may be cut off at each end of the measurement

	// After the heal, fsync latency may be this factor or this margin above its baseline, whichever allows more.
	contendHealFactor = 3
	contendHealMargin = 2 * time.Millisecond
)

// A contendSamples value holds the writes of the load processes of disk.contend, and the fsyncs of its probes.
type contendSamples struct {
	WantRate      float64 // the requested writes per second on each node
	BlockBytes    float64 // the size of a write
	LoadProcesses int
	WrittenBytes  float64 // the total of all load processes during Measured
	Measured      time.Duration
	BaselineP50   time.Duration  // the median fsync latency of the slowest node before the fault
	Probes        []probeSamples // one for each node
}

// judgeContend compares the write rate of the load processes with the requested one, and reports fsync latency.
func judgeContend(s contendSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var fsyncs []time.Duration
	for _, p := range s.Probes {
		fsyncs = append(fsyncs, p.latencies()...)
	}
	p50 := stats.Quantile(fsyncs, 0.5)
	p99 := stats.Quantile(fsyncs, 0.99)
	rate := s.WrittenBytes / s.BlockBytes / s.Measured.Seconds() / float64(len(s.Probes))

	var found fault.Findings
	switch {
	case s.LoadProcesses == 0:
		found.Mismatch("the load process is not running")
	case math.Abs(rate-s.WantRate) > contendToleranceFraction*s.WantRate+maxCutOffWrites/s.Measured.Seconds():
		found.Mismatch("tolerance %.0f%%", 100*contendToleranceFraction)
	case !fault.ShowsEffect(rate, s.WantRate): // the missing writes may have been cut off
		found.TooFewSamples(3*s.Measured, "too few writes")
	case len(fsyncs) < minDelaySamples:
		found.TooFewSamples(fault.EstimateSamplingTime(s.Measured, float64(len(fsyncs)), minDelaySamples),
			"too few fsyncs")
	}

	values := map[string]any{
		"per_s": rate, "bytes_per_s": rate * s.BlockBytes, "n": len(fsyncs),
		"fsync_p50_ns": int64(p50), "fsync_p99_ns": int64(p99), "before_fsync_p50_ns": int64(s.BaselineP50),
	}
	summary := fmt.Sprintf("%.4g writes/s (requested %.4g) of %.0f KiB; fsync p50 %s (baseline %s), p99 %s, n=%d",
		rate, s.WantRate, s.BlockBytes/1024, fault.FormatDuration(p50), fault.FormatDuration(s.BaselineP50),
		fault.FormatDuration(p99), len(fsyncs))
	return found.Answer(values, summary)
}

// A contendHealSamples value holds the probes' fsyncs after the load processes have exited.
type contendHealSamples struct {
	healthSamples
	BaselineP50 time.Duration
}

// judgeContendHeal checks that fsyncs succeed, and that their latency is near its baseline again.
func judgeContendHeal(s contendHealSamples) (fault.Reading, fault.Answer, error) {
	r, answer, err := judgeHealth(s.healthSamples)
	p50 := fault.Dose(r.Values).Duration("p50")
	if answer.Yes && p50 > max(contendHealFactor*s.BaselineP50, s.BaselineP50+contendHealMargin) {
		return fault.AnswerNo(r.Values, "fsync latency is still %s (baseline %s)", fault.FormatDuration(p50),
			fault.FormatDuration(s.BaselineP50))
	}
	return r, answer, err
}
