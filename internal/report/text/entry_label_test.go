package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestLatencyRowsShowAFaultsName(t *testing.T) {
	b := newMarkdownPrinter()
	printLatencyDetails(b, run.Result{
		Phases:  []run.Phase{{Ops: map[string]run.Ops{"all": {OK: 1}}}},
		Faults:  []run.Fault{{ID: "f1", Name: "slow"}},
		Periods: []run.Period{{ID: "f1"}},
	})
	if !strings.Contains(b.String(), "f1 slow") {
		t.Error(b.String())
	}
}
