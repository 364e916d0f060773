package anomaly

import (
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
)

// If the node is unknown, the text starts with "the store".
func TestDescriptionOfAnOperationStartsWithItsNodeName(t *testing.T) {
	for node, text := range map[string]string{"n1": "n1: read 5", "": "the store: read 5"} {
		got := NewOpRef(&history.Op{ID: 3, Node: node}).Step(20, "read %d", 5)
		if want := (checker.Step{Op: 3, At: 20, Text: text}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestQuotedErrorIsCutToItsFirstLineAnd200Characters(t *testing.T) {
	const prefix = "; the last one failed with: "
	for _, tt := range []struct{ name, text, want string }{
		{"no error", "", ""},
		{"two lines", "no quorum\nretry later", prefix + "no quorum"},
		{"long line", strings.Repeat("x", 201), prefix + strings.Repeat("x", 200)},
	} {
		if got := LastErrorSuffix(tt.text); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestExistingMapEntryIsReusedInsteadOfCreatedAgain(t *testing.T) {
	all := map[string]*int{}
	first := GetOrCreate(all, "k")
	if again := GetOrCreate(all, "k"); first == nil || again != first || all["k"] != first {
		t.Errorf("got %p and then %p, and the map holds %v", first, again, all)
	}
}
