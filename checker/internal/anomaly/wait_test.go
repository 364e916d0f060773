package anomaly

import (
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// The request must be sent at least StallTimeout later, and must not have failed because of the client itself.
func TestStallIsProvenOnlyAfterTheStallTimeout(t *testing.T) {
	const since = time.Second
	for _, tt := range []struct {
		name      string
		sentAfter time.Duration
		err       string
		want      bool
	}{
		{"just before the threshold", payload.StallTimeout - 1, "", false},
		{"exactly at the threshold", payload.StallTimeout, "", true},
		{"error of the store", payload.StallTimeout, "no quorum", true},
		{"failure of the client", payload.StallTimeout, string(history.ClientExited), false},
	} {
		w := NewLatestRequest(&history.Op{Call: int64(since + tt.sentAfter), Return: int64(time.Hour), Error: tt.err})
		if got := w.ProvesStallSince(int64(since)); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestReportedStallDurationIsRoundedAndNeverNegative(t *testing.T) {
	w := NewLatestRequest(&history.Op{Return: int64(2260 * time.Millisecond)})
	for since, want := range map[time.Duration]time.Duration{time.Second: 1300 * time.Millisecond, time.Minute: 0} {
		if got := w.Length(int64(since)); got != want {
			t.Errorf("since %v: got %v, want %v", since, got, want)
		}
	}
}
