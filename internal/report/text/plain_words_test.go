package text

import (
	"testing"

	"brownout/internal/run"
)

func TestLinksFromTheClientsAreNamedApart(t *testing.T) {
	links := []run.Link{
		{From: "n1", To: "n2"},
		{From: "n1", To: "n3"},
		{From: "n1", To: "client"},
		{From: "client", To: "n2"},
		{From: "client", To: "n3"},
	}
	if got, want := describeLinkEnds(links), "n1 → client,n2,n3; client → n2,n3"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParametersAreShownWithoutInternalNames(t *testing.T) {
	for _, tt := range []struct {
		kind   string
		params map[string]any
		want   string
	}{
		{"net.partition", map[string]any{"isolate": "leader", "one_way": false}, "isolate leader"},
		{"net.partition", map[string]any{"one_way": true}, "one_way true"},
		{"", map[string]any{"links_used": false}, "links_used false"},
		{"", map[string]any{run.LimitReachedKey: true, run.LimitUsageKey: "n1 used 5%"}, "limit reached, n1 used 5%"},
		{"", map[string]any{run.LimitReachedKey: false}, "limit not reached"},
	} {
		if got := FormatRequested(tt.kind, tt.params); got != tt.want {
			t.Errorf("%s %v: got %q, want %q", tt.kind, tt.params, got, tt.want)
		}
	}
}
