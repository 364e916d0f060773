package liveness

import (
	"slices"
	"testing"
	"time"
)

// A ping reply that the monitor reads late must not shorten the pause that follows it.
func TestPauseLengthIsAccurateWhenPingRepliesAreReadLate(t *testing.T) {
	type ping struct{ sentMS, readMS int64 }
	for _, tt := range []struct {
		name   string
		pings  []ping
		wantMS []int64
	}{
		{"no pause", []ping{{0, 0}, {2, 2}, {4, 20}, {20, 20}}, nil},
		{"a pause", []ping{{0, 0}, {2, 2}, {4, 202}}, []int64{200}},
		{"a pause begins before a reply is read", []ping{{0, 0}, {2, 18}, {18, 202}}, []int64{200}},
		{"two pauses in a row", []ping{{0, 0}, {2, 200}, {200, 400}}, []int64{200, 200}},
	} {
		m := Monitor{minGap: 100 * time.Millisecond}
		start := time.Now()
		for _, p := range tt.pings {
			sent := time.Duration(p.sentMS) * time.Millisecond
			read := time.Duration(p.readMS) * time.Millisecond
			m.record(start.Add(read), read-sent, true)
		}
		gaps, _, _ := m.State(start)
		var gotMS []int64
		for _, length := range GapLengths(gaps) {
			gotMS = append(gotMS, length.Milliseconds())
		}
		if !slices.Equal(gotMS, tt.wantMS) {
			t.Errorf("%s: gaps of %d ms, want %d ms", tt.name, gotMS, tt.wantMS)
		}
	}
}
