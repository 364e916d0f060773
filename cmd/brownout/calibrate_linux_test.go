package main

import (
	"testing"

	"brownout/faults"
	"brownout/internal/dev/needs"
)

// The test calibrates a partition, which passes no packet at any speed.
func TestLiveCalibrateCommandMeasuresTheNamedFault(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	rows, code := runForJSON[[]faults.Row](t, t.TempDir(), "calibrate", "net.partition")
	if code != 0 || len(rows) == 0 {
		t.Fatalf("exit %d, %d rows", code, len(rows))
	}
	for _, row := range rows {
		if row.Verdict == faults.RowUnavailable {
			t.Skipf("unsupported on this host: %s", row.Why)
		}
		if row.Kind != "net.partition" || row.N == 0 || row.ErrorPct != 0 {
			t.Errorf("want a partition that dropped all probes: %+v", row)
		}
	}
}
