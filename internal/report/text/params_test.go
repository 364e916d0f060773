package text

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestEveryNumericParameterIsPrintedWithItsUnit(t *testing.T) {
	check := func(kind string, params []plan.Param) {
		for _, p := range params {
			isNumeric := p.Type == plan.Count || p.Type == plan.Percent || p.Key() != p.Name
			got := FormatRequested(kind, map[string]any{p.Key(): 7.0})
			if isNumeric && strings.HasSuffix(strings.TrimSpace(got), "7") && p.Unit != plan.NoUnit {
				t.Errorf("%s prints %q: set the parameter's Unit", kind, got)
			}
			if _, isFault := plan.LookupKind(kind); isFault && p.Type == plan.Percent && !strings.Contains(got, "7%") {
				t.Errorf("%s prints %q: say in the parameter's Phrase what it is a share of", kind, got)
			}
		}
	}

	for _, k := range plan.Kinds {
		check(k.Name, k.Params)
	}
	for _, k := range slices.Concat(plan.FixKinds, plan.ActionKinds) {
		check(k.Name, k.Params)
	}
}
