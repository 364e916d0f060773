package disk

import (
	"testing"

	"brownout/internal/faultfs"
)

func TestFailureRateMatchesTheRequestedFraction(t *testing.T) {
	of := func(want float64, probes ...probeSamples) failureSamples {
		return failureSamples{
			Op: faultfs.Fsync, Want: want, Effect: "failed", Interval: 2 * ms, Measured: 800 * ms, Probes: probes,
		}
	}
	rate := func(want float64, hits, n int) failureSamples {
		return of(want, probe(failed(hits), succeeded(n-hits, ms)))
	}
	onset := func(ops ...[]opSample) failureSamples {
		s := of(1, probe(ops...))
		s.AllAfterOnset = true
		return s
	}
	otherError := []opSample{{Failure: "EROFS", Unexpected: true}}
	checkFault(t, judgeFailures, nil, []row[failureSamples]{
		{
			"as requested", rate(0.5, 128, 256),
			yes("50% of 256 fsyncs failed").
				with(values{"n": 256, "hits": 128, "percent": 50.0, "sigma_percent": 3.125}),
		},
		{"no effect", rate(0.01, 0, 688), no("none of 688")},
		{"no effect on one node", of(1, probe(failed(5)), probe(succeeded(5, ms))), no("none of 5")},
		{"another error", of(1, probe(failed(99), otherError)), no("EROFS").with(values{"others": 1, "hits": 99})},

		{"3.5 standard errors below", rate(0.5, 100, 256), yes("")},
		{"further below", rate(0.5, 99, 256), no("tolerance 10.9%")},
		{"3.5 standard errors above", rate(0.5, 156, 256), yes("")},
		{"further above", rate(0.5, 157, 256), no("tolerance 10.9%")},
		{"almost 5 % below", rate(0.9, 856, 1000), yes("")},
		{"over 5 % below", rate(0.9, 854, 1000), no("tolerance 4.5%")},
		{"almost 5 % above", rate(0.9, 944, 1000), yes("")},
		{"over 5 % above", rate(0.9, 946, 1000), no("tolerance 4.5%")},

		{"five operations", rate(1, 5, 5), yes("")},
		{"four operations", rate(1, 4, 4), tooShort("only 4").needing(2 * sec)},
		{"too few to expect a hit", rate(0.01, 0, 687), tooShort("only 687")},
		{"an early hit", rate(0.01, 1, 100), yes("")},
		{"stalled probe", of(1, blockedFor(sec)), tooShort("running for 1s").with(values{"n": 0, "percent": nil})},

		{"starved, 2 standard errors below", rate(0.5, 4, 16), yes("")},
		{"starved, further below", rate(0.5, 3, 16), tooShort("half the requested rate").needing(3 * sec)},
		{"starved, three quarters", rate(0.5, 36, 96), yes("")},
		{"starved, under three quarters", rate(0.5, 37, 99), tooShort("half the requested rate")},
		{"just not starved", rate(0.5, 37, 100), yes("")},

		{"all fail after the onset", onset(succeeded(20, ms), failed(5)), yes("100% of 5")},
		{"success after the onset", onset(failed(5), succeeded(1, ms)), no("83.33% of 6")},
		{"no onset", onset(succeeded(20, ms)), no("none of 20")},
	})
}

func TestHealOfARareFailureNeedsManyOperations(t *testing.T) {
	for fraction, want := range map[float64]int{0: 5, 0.01: 688, 0.5: 10, 0.9: 5, 1: 5} {
		if got := samplesForOneHit(fraction); got != want {
			t.Errorf("a fraction of %v needs %d operations, want %d", fraction, got, want)
		}
	}
}

func TestCorruptReadHasTheRequestedNumberOfFlips(t *testing.T) {
	for data, want := range map[byte]any{
		0:       nil,
		0b1:     "1 bit flipped",
		0b11:    unexpectedResult("2 bits flipped"),
		0b111:   "3 bits flipped",
		0b11111: unexpectedResult("5 bits flipped"),
	} {
		if got := classifyFlips([]byte{9, data}, []byte{9, 0}, 3); got != want {
			t.Errorf("%b after 3 flips: %T %[2]v, want %T %[3]v", data, got, want)
		}
	}
}
