package disk

import (
	"testing"
	"time"

	"brownout/internal/run"
)

func TestContendingWritesHaveTheRequestedRate(t *testing.T) {
	// Two nodes for two seconds at 100 writes per second make 400 writes.
	wrote := func(processes int, writes float64, fsyncs int) contendSamples {
		return contendSamples{
			WantRate: 100, BlockBytes: 1024, LoadProcesses: processes, WrittenBytes: 1024 * writes, Measured: 2 * sec,
			BaselineP50: ms, Probes: []probeSamples{probe(succeeded(fsyncs, 5*ms)), blockedFor(sec)},
		}
	}
	oncePerSecond := func(writes float64) contendSamples {
		s := wrote(2, writes, 3)
		s.WantRate = 1
		return s
	}
	checkFault(t, judgeContend, nil, []row[contendSamples]{
		{
			"as requested", wrote(2, 400, 3),
			yes("of 1 KiB; fsync p50 5ms (baseline 1ms)").with(values{"per_s": 100.0, "bytes_per_s": 102400.0, "n": 3}),
		},
		{"no effect", wrote(0, 0, 3), no("the load process is not running")},
		{"10 % and two writes below", wrote(2, 356, 3), yes("")},
		{"further below", wrote(2, 355, 3), no("tolerance 10%")},
		{"10 % and two writes above", wrote(2, 444, 3), yes("")},
		{"further above", wrote(2, 445, 3), no("tolerance 10%")},
		{"no effect of a low rate", oncePerSecond(0), tooShort("too few writes").needing(6 * sec)},
		{"half of a low rate", oncePerSecond(2), yes("")},
		{"two fsyncs", wrote(2, 400, 2), tooShort("too few fsyncs").needing(5 * sec)},
		{"stalled probes", wrote(2, 400, 0), tooShort("too few fsyncs")},
	})
}

func TestContentionIsHealedNearTheBaselineLatency(t *testing.T) {
	after := func(baseline, latency time.Duration, fsyncs int) contendHealSamples {
		return contendHealSamples{healthSamples: health(2, probe(succeeded(fsyncs, latency))), BaselineP50: baseline}
	}
	checkRows(t, judgeContendHeal, []row[contendHealSamples]{
		{"three times the baseline", after(5*ms, 15*ms, 2), yes("")},
		{"more than three times", after(5*ms, 15*ms+1, 2), no("still 15ms (baseline 5ms)")},
		{"2 ms above", after(100*us, 2100*us, 2), yes("")},
		{"over 2 ms above", after(100*us, 2101*us, 2), no("still 2.1ms")},
		{"too few fsyncs", after(ms, sec, 1), unknown(run.CauseProbeStarved, "")},
		{"stalled probe", after(ms, 0, 0), no("no probe fsync completed")},
	})
}
