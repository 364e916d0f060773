package search

import (
	"strings"
	"testing"
)

func TestSearchThatEndsEarlyDoesNotCallFailedRunsInconclusive(t *testing.T) {
	for _, tt := range []struct {
		last Outcome
		want string
	}{
		{Outcome{Broken: Safety, Why: "lost write"}, "failed before they tested anything new; the last: lost write"},
		{Outcome{Why: "busy host"}, "were inconclusive; the last: busy host"},
		{Outcome{Kept: true}, "were inconclusive; the last: it injected no fault"},
	} {
		if got := untestedRunsError(tt.last).Error(); !strings.HasSuffix(got, tt.want) {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
