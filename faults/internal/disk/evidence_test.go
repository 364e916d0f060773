package disk

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

const (
	us  = time.Microsecond
	ms  = time.Millisecond
	sec = time.Second
)

type values = map[string]any

// A row is a set of samples with the verdict that they must get.
type row[S any] struct {
	name    string
	samples S
	want    verdict
}

type verdict evidencetest.Want

func yes(why string) verdict { return verdict{Verdict: evidencetest.Yes, Why: why} }
func no(why string) verdict  { return verdict{Verdict: evidencetest.No, Why: why} }

func noEffect(cause run.Cause, why string) verdict {
	return verdict{Verdict: evidencetest.No, Cause: cause, Why: why}
}

func unknown(cause run.Cause, why string) verdict {
	return verdict{Verdict: evidencetest.Unknown, Cause: cause, Why: why}
}

func tooShort(why string) verdict { return unknown(run.CauseTooShort, why) }

func (v verdict) with(reported values) verdict {
	v.Values = reported
	return v
}

func (v verdict) needing(d time.Duration) verdict { return v.with(values{"needs_for_ns": int64(d)}) }

// checkFault checks the verdicts on a fault with the parameters d.
func checkFault[S any](
	t *testing.T, judge func(S, fault.Dose) (fault.Reading, fault.Answer, error), d fault.Dose, rows []row[S],
) {
	checkRows(t, func(s S) (fault.Reading, fault.Answer, error) { return judge(s, d) }, rows)
}

// checkRows checks each row's verdict, and that a failing live test could print its samples.
func checkRows[S any](t *testing.T, judge func(S) (fault.Reading, fault.Answer, error), rows []row[S]) {
	for _, tt := range rows {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judge(tt.samples)
			evidencetest.Want(tt.want).Check(t, reading, answer, err)
			if _, err := json.Marshal(tt.samples); err != nil {
				t.Error(err)
			}
		})
	}
}

func times[T any](n int, value T) []T { return slices.Repeat([]T{value}, n) }

func succeeded(n int, latency time.Duration) []opSample { return times(n, opSample{Latency: latency}) }

func failed(n int) []opSample { return times(n, opSample{Failure: "EIO"}) }

func probe(ops ...[]opSample) probeSamples {
	return probeSamples{Node: "n1", Ops: slices.Concat(ops...)}
}

func blockedFor(d time.Duration) probeSamples { return probeSamples{Node: "n1", InFlight: d} }

func health(minOps int, probes ...probeSamples) healthSamples {
	return healthSamples{Op: faultfs.Fsync, MinOps: minOps, Probes: probes}
}

var verified = innerVerdict{Answer: fault.Answer{Yes: true, Why: "verified"}, Values: values{"down_ns": int64(7)}}

func TestDiskIsHealthyOnceEachProbeHasEnoughSuccesses(t *testing.T) {
	good := probe(succeeded(5, 2*ms))
	checkRows(t, judgeHealth, []row[healthSamples]{
		{"just enough", health(5, good, good), yes("all 10 fsyncs").with(values{"n": 10, "p50_ns": int64(2 * ms)})},
		{
			"one too few", health(5, probe(succeeded(4, ms)), good),
			unknown(run.CauseProbeStarved, "needs 5 fsyncs and completed 4"),
		},
		{"still blocked", health(5, good, blockedFor(sec)), no("blocked for 1s").with(values{"n": 0})},
		{"the first one fails", health(5, probe(failed(1), good.Ops)), no("n1: fsync: EIO")},
		{"the last one fails", health(5, probe(good.Ops, failed(1))), no("n1: fsync: EIO")},
	})
}
