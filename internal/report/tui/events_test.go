package tui

import "testing"

func TestFaultParametersAreFormattedWithUnits(t *testing.T) {
	got := FormatParams(map[string]any{"add_ns": 2e7, "memory_bytes": 1.6777216e+07, "limit_bytes_per_s": int64(1 << 20), "net_bits_per_s": 2e7, "op": "fsync"})
	if want := "add 20ms, limit 1MiB/s, memory 16MiB, net 20Mbit/s, op fsync"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
