package campaigns

import (
	"slices"
	"testing"

	"brownout/internal/campaign/profile"
)

func TestHuntAndProfileTakeBothNamesOfAFault(t *testing.T) {
	for _, f := range profile.Faults {
		for _, filter := range [][]string{{f.Name}, {f.Kind}} {
			if got, err := selectProfileFaults(filter); !slices.Equal(got, []string{f.Name}) {
				t.Errorf("profile --fault %s selects %v: %v", filter, got, err)
			}
			if validateFaultFilter(filter) != nil || !filterSelects(filter, f.Kind) || filterSelects(filter, "disk.full") {
				t.Errorf("hunt --fault %s does not select just %s", filter, f.Kind)
			}
		}
	}
}
