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

func TestProxyIsBlamedOnlyIfItHitEnoughRequests(t *testing.T) {
	usual := evenlySpacedOps(history.Put, 100, baselineSpan, millisecond)
	failed := evenlySpacedOps(history.Put, 40, slowWindow, millisecond, failedWith("status 503"))
	slow := evenlySpacedOps(history.Put, 40, slowWindow, 20*millisecond)
	twoSlow := slices.Concat(slow[:2], evenlySpacedOps(history.Put, 40, slowWindow, millisecond))
	unsent := slices.Concat(failed, evenlySpacedOps(history.Put, 100, slowWindow, 0, failedWith("not sent")))
	for _, tt := range []struct {
		name    string
		ops     []history.Op
		when    run.Span
		report  run.ProxyData
		suspect string // what package diagnose blames
		want    string
	}{
		{"injected errors", failed, slowWindow, run.ProxyData{Failed: 40}, "", "proxy n2"},
		{"requests that were not sent", unsent, slowWindow, run.ProxyData{Failed: 40}, "", "proxy n2"},
		{"half of the errors", failed, slowWindow, run.ProxyData{Lost: 20}, "", "proxy n2"},
		{"few of the errors", failed, slowWindow, run.ProxyData{Failed: 19}, "", "refused n1"},
		{"errors of another time", failed, msSpan(8000, 9000), run.ProxyData{Failed: 40}, "", "refused n1"},
		{"a delay that looks like a link", slow, slowWindow, run.ProxyData{Delayed: 40}, run.CulpritNetwork, "proxy n2"},
		{"few of the slow requests", slow, slowWindow, run.ProxyData{Delayed: 4}, run.CulpritNetwork, "network n1"},
		{"no client impact", twoSlow, slowWindow, run.ProxyData{Lost: 4}, run.CulpritCPU, "cpu n1"},
		{"a slow disk as well", slow, slowWindow, run.ProxyData{Delayed: 40}, run.CulpritDisk, "disk n1"},
	} {
		e := newEvidenceOf(usual, tt.ops)
		e.events().proxyReports = []proxyReport{{tt.when, tt.report, "n2"}}
		w := Window{Span: slowWindow, Baseline: []run.Span{baselineSpan}}
		if tt.suspect != "" {
			w.Suspects = []run.Suspect{{Culprit: tt.suspect, Node: "n1"}}
		}
		if got := e.Explain(w); len(got) != 1 || got[0].Culprit+" "+got[0].Node != tt.want {
			t.Errorf("%s: %+v, want %s", tt.name, got, tt.want)
		}
	}
}
