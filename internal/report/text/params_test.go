package text

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestEveryNumericParameterIsPrintedWithItsUnit(t *testing.T) {
	// These name what they count, or are not amounts.
	unitless := []string{
		"bits", "burners", "contenders", "fields", "files", "flows", "port", "status", "weight", "workers",
	}

	check := func(kind string, params []plan.Param) {
		for _, p := range params {
			isNumeric := p.Type == plan.Count || p.Type == plan.Percent || p.Key() != p.Name
			got := FormatRequested(kind, map[string]any{p.Key(): 7.0})
			if isNumeric && strings.HasSuffix(got, "7") && !slices.Contains(unitless, p.Name) {
				t.Errorf("%s prints %q: add its unit to countUnits", kind, got)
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
