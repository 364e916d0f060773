package watch

import (
	"testing"

	"brownout/checker"
)

// Only an acknowledged write without a revision shows that the store has none, and only if no earlier reply had one.
func TestStoreWithoutRevisionsIsRecognized(t *testing.T) {
	const falls = "; put k1 v1 =5; get k2 =4"
	for _, tt := range []struct {
		name, script string
		bare         int // the index of the operation that has no payload
		swapped      bool
		want         checker.Verdict // "" if there is no finding
	}{
		{"put", "put k3 v0" + falls, 0, false, ""},
		{"cas that swapped", "cas k3 v0" + falls, 0, true, ""},
		{"cas that was refused", "cas k3 v0" + falls, 0, false, checker.Illegal},
		{"get", "get k3" + falls, 0, false, checker.Illegal},
		{"put that timed out", "put k3 v0 =?" + falls, 0, false, checker.Illegal},
		{"put after a reply with a revision", "get k3 =4; put k3 v0" + falls, 1, false, checker.Illegal},
		{"range read is still checked", "put k1 v1; range k1 k1:v1@0", 0, false, checker.Unknown},
		{"timed-out put explains a revision", "put k1 v1 =5; put k1 v2 =?; put k1 v3 =7", 1, false, checker.OK},
	} {
		ops := parseScript(tt.script)
		ops[tt.bare].Data = ""
		ops[tt.bare].Swapped = tt.swapped
		report, _ := checkWatches(t, NewRevisions(faultFreeOptions), ops)
		var got checker.Verdict
		if report != nil {
			got = report[0].Verdict
		}
		if got != tt.want {
			t.Errorf("%s: got %+v, want the verdict %q", tt.name, report, tt.want)
		}
	}
}
