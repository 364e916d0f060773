package disk

import (
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

const (
	// maxSlowByNoise is the fraction of operations that may be slow without the fault, relative to the requested one.
	maxSlowByNoise = 0.5
	// minMeasuredThresholds is how long a measurement must last for a running operation to turn out slow, as a multiple
	// of the threshold.
	minMeasuredThresholds = 2
)

// A partialSamples value holds the probes of a delay or a hang that affects only a fraction of the operations.
type partialSamples struct {
	Op                   faultfs.Op
	Want                 float64       // the fraction of operations that should be affected
	SlowThreshold        time.Duration // an operation with at least this latency counts as affected
	BaselineSlowFraction float64       // the fraction of operations that reached SlowThreshold at baseline
	Measured             time.Duration
	Probes               []probeSamples

	Delay faultfs.Delay // what an affected operation gets
	Queue lockQueue     // the longest of the nodes' queues
}

// countOps counts the operations. hits is the number of slow operations. n is the number of operations that have
// finished or are already slow. running is the number of other operations that are still in progress.
func (s partialSamples) countOps() (hits, n, running int) {
	for _, p := range s.Probes {
		latencies := p.latencies()
		if p.InFlight >= s.SlowThreshold {
			latencies = append(latencies, p.InFlight)
		} else if p.InFlight > 0 {
			running++
		}

		n += len(latencies)
		for _, latency := range latencies {
			if latency >= s.SlowThreshold {
				hits++
			}
		}
	}
	return hits, n, running
}

// judgePartial compares the fraction of slow operations with the requested one.
func judgePartial(s partialSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	hits, n, running := s.countOps()
	got := float64(hits) / float64(max(n, 1))
	expected := s.Want + (1-s.Want)*s.BaselineSlowFraction
	minMeasured := minMeasuredThresholds * s.SlowThreshold
	mayYetHit := hits == 0 && running > 0 && s.Measured < minMeasured

	var found fault.Findings
	switch mismatch := describeRateMismatch(expected, hits, n); {
	case tooFewForRate(expected, hits, n) || mayYetHit:
		found.TooFewSamples(max(2*s.Measured, minMeasured), "only %d operations completed", n)
	case s.BaselineSlowFraction > maxSlowByNoise*s.Want:
		found.TooFewSamples(s.Measured, "%.3g%% of the operations were that slow at baseline; use a longer delay",
			100*s.BaselineSlowFraction)
	case mismatch != "":
		found.Mismatch("%s", mismatch)
	case s.BaselineSlowFraction > 0 && !fault.ShowsEffect(got-s.BaselineSlowFraction, expected-s.BaselineSlowFraction):
		found.TooFewSamples(3*s.Measured, "%d slow operations are too few to distinguish from the baseline", hits)
	}

	values := map[string]any{"n": n, "hits": hits, "percent": 100 * got}
	effect := "took " + fault.FormatDuration(s.SlowThreshold) + " or longer"
	summary := describeRate(got, s.Want, n, s.Op, effect)
	if s.Queue.isEvident() {
		summary += "; each caused " + fault.FormatDuration(s.Queue.addValues(values, s.Delay)) + " of lock wait"
	}
	return found.Answer(values, summary)
}

// A partialHealSamples value holds the probes after the heal of a partial delay or hang.
type partialHealSamples struct {
	partialSamples
	Health healthSamples
}

// judgePartialHeal checks that operations succeed, and that not many more are slow than at baseline.
func judgePartialHeal(s partialHealSamples) (fault.Reading, fault.Answer, error) {
	r, answer, err := judgeHealth(s.Health)
	hits, n, _ := s.countOps()
	if answer.Yes && float64(hits) > (s.BaselineSlowFraction+maxSlowByNoise*s.Want)*float64(n) {
		return fault.AnswerNo(r.Values, "%d of %d operations still took %s or longer", hits, n,
			fault.FormatDuration(s.SlowThreshold))
	}
	return r, answer, err
}
