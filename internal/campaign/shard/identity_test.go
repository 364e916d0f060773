package shard

import (
	"strings"
	"testing"

	"brownout/internal/campaign/inputs"
)

func TestOnlyTheSameCommandWithOtherInputsStartsAgain(t *testing.T) {
	stored := Identity{Name: "a", Hash: "1", Inputs: inputs.Hashes{"./store": "1", inputs.Scenario: "1"}}
	rebuilt := inputs.Hashes{"./store": "2", inputs.Scenario: "1"}
	edited := inputs.Hashes{"./store": "1", inputs.Scenario: "2"}
	for _, tt := range []struct {
		name              string
		now               Identity
		changes, mismatch string
	}{
		{"nothing", stored, "", ""},
		{"a rebuild", Identity{Name: "a", Hash: "1", Inputs: rebuilt}, "./store", "it ran with another version of ./store"},
		{"an edit", Identity{Name: "a", Hash: "2", Inputs: edited}, inputs.Scenario, "its file or its flags"},
		{"a rebuild and other flags", Identity{Name: "a", Hash: "2", Inputs: rebuilt}, "", "its file or its flags"},
		{"another campaign", Identity{Name: "b", Hash: "1", Inputs: rebuilt}, "", "it is a, not b"},
	} {
		changes, mismatch := strings.Join(tt.now.ChangesSince(stored), ","), stored.Mismatch(tt.now)
		if changes != tt.changes || !strings.HasPrefix(mismatch, tt.mismatch) || (mismatch == "") != (tt.mismatch == "") {
			t.Errorf("%s: the changes are %q, and the mismatch is %q", tt.name, changes, mismatch)
		}
	}
}
