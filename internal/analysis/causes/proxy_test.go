package causes

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestProxyDescriptionNamesOnlyWhatItDid(t *testing.T) {
	got := describeProxy("n2", run.ProxyData{Delayed: 1, Lost: 5})
	if want := "the proxy in front of n2 delayed 1 and lost the replies to 5 requests"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProxyIsATriggerOnlyIfItHitEnoughRequests(t *testing.T) {
	usual := evenlySpacedOps(history.Put, 100, baselineSpan, millisecond)
	failed := evenlySpacedOps(history.Put, 40, slowWindow, millisecond, failedWith("status 503"))
	slow := evenlySpacedOps(history.Put, 40, slowWindow, 20*millisecond)
	unsent := slices.Concat(failed, evenlySpacedOps(history.Put, 100, slowWindow, 0, failedWith("not sent")))
	hit := func(ops []history.Op, when run.Span, report run.ProxyData) *windowAnalysis {
		q := newAnalysis(slices.Concat(usual, ops))
		q.events().proxyReports = []proxyReport{{when, report, "n2"}}
		return q
	}
	const proxy, refused = "proxy n2 likely", "refused n1 possible"
	checkTriggers(t, []triggerCase{
		{"requests that were not sent", hit(unsent, slowWindow, run.ProxyData{Failed: 40}), proxy, ""},
		{"half of the errors", hit(failed, slowWindow, run.ProxyData{Lost: 20}), proxy, "fails true"},
		{"few of the errors", hit(failed, slowWindow, run.ProxyData{Failed: 19}), refused, ""},
		{"errors of another time", hit(failed, msSpan(8000, 9000), run.ProxyData{Failed: 40}), refused, ""},
		{"a delay", hit(slow[:3], slowWindow, run.ProxyData{Delayed: 4}), proxy, "fails false"},
		{"few of the slow requests", hit(slow, slowWindow, run.ProxyData{Delayed: 4}), "", ""},
		{"no client impact", hit(slow[:2], slowWindow, run.ProxyData{Lost: 4}), "", ""},
	}, run.CulpritProxy, run.CulpritRefused)
}
