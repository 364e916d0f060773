package console

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestProgressLinesShowTimeSinceStartOfLoad(t *testing.T) {
	var b strings.Builder
	p := NewProgressPrinter(&Output{ErrOut: &b}, "")
	p.PrintEvent(run.Event{Type: run.Note, Text: "before the load"})
	p.PrintEvent(run.Event{
		T: 13_001e6, Type: run.FaultFired, Fault: "f2", Kind: "net.delay", Nodes: []string{"n1>n2"},
		Requested: map[string]any{"add_ns": 1e7, "order": "free"},
	})
	p.PrintEvent(run.Event{T: 14e9, Type: run.FaultMeasured, Fault: "f2", Bit: run.EffectVerified, Text: "statistics"})
	if want := "          before the load\n   13.0s  ▼ f2 net.delay  on n1>n2  add 10ms\n"; b.String() != want {
		t.Errorf("got:\n%swant:\n%s", &b, want)
	}
}
