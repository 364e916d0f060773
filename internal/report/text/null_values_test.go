package text

import (
	"testing"

	"brownout/internal/run"
)

func TestNullMeasurementIsNotReadAsZero(t *testing.T) {
	f := run.Fault{
		Kind:      "disk.delay",
		Requested: map[string]any{"add_ns": 50e6},
		Measured:  map[string]any{"n": 3.0, "p50_ns": nil},
	}
	if got := FormatParams(f.Measured); got != "n 3" {
		t.Errorf("printed %q, want only n", got)
	}
	if got := compareIntensity(f); got != 0 {
		t.Errorf("compareIntensity = %d, want 0 for a delay that was not measured", got)
	}
}
