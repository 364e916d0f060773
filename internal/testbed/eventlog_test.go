package testbed

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/run"
)

func TestEventLogDropsNonFiniteMeasuredValues(t *testing.T) {
	dir := t.TempDir()
	l, err := NewEventLog(filepath.Join(dir, run.EventsFile), nil)
	if err != nil {
		t.Fatal(err)
	}
	l.Emit(run.Event{
		Type:     run.FaultHealVerified,
		Measured: map[string]any{"n": 0, "percent": math.NaN(), "per_s": math.Inf(1)},
	})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	events, err := run.ReadEvents(os.DirFS(dir))
	if err != nil || len(events) != 1 || len(events[0].Measured) != 1 {
		t.Errorf("%+v, %v; want one event with n alone", events, err)
	}
}
