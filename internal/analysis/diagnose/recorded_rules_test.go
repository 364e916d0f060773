package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/dev/tablecheck"
	"brownout/internal/run"
)

// listSlowdowns returns the causes of each slowdown with their confidence. A bar separates the slowdowns.
func listSlowdowns(d run.Diagnosis) string {
	var slowdowns []string
	for _, slow := range d.Slow {
		var causes []string
		for _, s := range slow.Suspects {
			s.Role, s.Signals = "", nil
			causes = append(causes, fmt.Sprint(s.Describe(), " ", s.Confidence))
		}
		if causes == nil || slow.Answer == run.AnswerNoClientImpact {
			causes = append(causes, string(slow.Answer))
		}
		if d.Bottleneck.NoBaseline && slow.Table != nil {
			causes = append(causes, "no baseline")
		}
		slowdowns = append(slowdowns, strings.Join(causes, "; "))
	}
	return strings.Join(slowdowns, " | ")
}

// Each recording gets another answer without the rule that its comment names. A rule that decides no run should go.
func TestEachSpecialRuleDecidesARecordedRun(t *testing.T) {
	for name, want := range map[string]string{
		// A replica's wait that began later is a bystander.
		"throttled-leader-and-partition": "throttling on n1 0.9 | network on n2, link to n1 0.9; hidden",
		// A replica's wait that began while requests were fast is harmless.
		"paused-follower-and-gc": "pause on n2 0.9; hidden | gc on n1 0.9",
		// A partition does not replace the evidence of a slow link.
		"bandwidth-and-partition": "network on n1, waiting for bandwidth 0.6",
		// A link gets only the time that it can explain, and a callee's wait is no guess.
		"busy-caller": "cpu on n1 0.9; blocked on n2 0.6",
		// New connections alone do not make a link a further cause.
		"tls-upstream": "cpu on n2 0.6; cpu on n1 0.6; downstream on n1, calling n2 0.6",
		// The lock changed, and the fsync did not.
		"hot-row": "locks on n1, waiting for a lock, held during fsync 0.9",
		// Retransmission timeouts outside the nodes belong to the clients' link.
		"lost-requests": "network on n1, link to client 0.6",
		// Larger values explain only so much time.
		"large-values-and-slow-disk": "disk on n1 0.9",
		// A trigger has its own confidence.
		"large-values": "large_values on n1 0.85",
		// Few late requests matter if they have much of the time.
		"closed-loop-stalls": "blocked on n1 0.6",
		// One late request is an outage if no other was sent.
		"closed-loop-outage": "blocked on n1 0.9",
		// A request that never succeeds does not take the baseline away.
		"broken-endpoint": "blocked on n1 0.9",
		// A mild slowdown may be the host's.
		"mild-slow-fsyncs": "disk on n1 0.6",
		// A cause on the host is uncertain, and is no episode of a node.
		"busy-host-disk": "disk on the host 0.6 | disk on the host 0.6; throttling on n1 0.6",
		// A few late requests are no slowdown.
		"distant-follower": "network on n1, link to n2 0.9; hidden",
		// The wait for a free client belongs to what kept the clients busy.
		"memory-stall": "memory on n1 0.9",
		// Traced requests that were fast do not explain an outage.
		"crash": "down on n3 0.9",
		// The slow fsyncs of throttled replicas are an effect.
		"throttled-majority": "throttling on n2, n3, n5 (followers) 0.4",
		// Starved threads have slow fsyncs.
		"starved-nodes": "cpu on n1 0.6 | cpu on the host 0.6",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := diagnoseRecording(t, name)
			if err := tablecheck.Check(d); err != nil {
				t.Error(err)
			}
			if got := listSlowdowns(d); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
