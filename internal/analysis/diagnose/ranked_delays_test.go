package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestDelayThatNodeMetricsConfirmRanksBeforeALargerGuess(t *testing.T) {
	larger := delayAt(run.Runnable, "n1", "", 6e6)
	onAllNodes := measurementsByMeter{}
	for _, node := range []string{"n1", "n2", "n3"} {
		onAllNodes[[2]string{node, fsyncCallMeter}] = waitMeasurement(4e6)
	}
	for _, tt := range []struct {
		name   string
		meters measurementsByMeter
		lead   siteDelay
		want   run.State
	}{
		{"a guess", leaderWait(fsyncCallMeter, 4e6), inferredDelay(larger, 1), run.InDisk},
		{"a measurement", leaderWait(fsyncCallMeter, 4e6), larger, run.Runnable},
		{"an untraced peer", leaderWait(fsyncCallMeter, 4e6), delayAt(run.OnDownstream, "n1", "n2", 6e6), run.InDisk},
		{"the metric rose on all nodes", onAllNodes, inferredDelay(larger, 1), run.Runnable},
		{"no metric rose", nil, inferredDelay(larger, 1), run.Runnable},
		{"the metrics show a third cause", leaderWait(peerRTTMeter, 4e6), inferredDelay(larger, 1), run.Runnable},
	} {
		f := tracedSlowdown(tt.meters, tt.lead)
		f.requests.delays = append(f.requests.delays, delayAt(run.InDisk, "n1", "", 4e6))
		assertEqual(t, tt.name, f.rankedDelays()[0].state, tt.want)
	}
}

func TestUntracedPeerBehindASlowerLinkIsNotBlamedWithCertainty(t *testing.T) {
	for rtt, want := range map[float64]float64{0: confidenceLikely, 1e6: confidencePossible} {
		now := eightRequests(parsePart(20, "peer/relayed peer=n2"))
		now.links = statsByLink{{"n1", "n2"}: {baseRTT: rtt}}
		s := topSuspect(analysisOf(eightRequests(parsePart(1, "peer/relayed peer=n2")), now))
		assertEqual(t, formatNS(rtt), []any{s.Culprit, s.Confidence}, []any{run.CulpritDownstream, want})
	}
}
