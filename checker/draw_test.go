package checker

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/history"
)

// Porcupine's HTML page inserts a state as HTML, so states must be escaped. It inserts an operation's label as text.
func TestVisualizeEscapesStatesButNotOperationLabels(t *testing.T) {
	value := "<b id=inj>"
	var page strings.Builder
	put := history.Op{ID: 1, Key: "k", Kind: history.Put, Value: &value, Outcome: history.OK, Call: 1, Return: 2}
	if err := Visualize([]history.Op{put}, nil, &page); err != nil {
		t.Fatal(err)
	}
	for field, want := range map[string]string{"StateDescription": "&lt;b id=inj&gt;", "Description": value} {
		var got string
		m := regexp.MustCompile(`"` + field + `":("(?:[^"\\]|\\.)*")`).FindStringSubmatch(page.String())
		if m == nil || json.Unmarshal([]byte(m[1]), &got) != nil || !strings.Contains(got, want) {
			t.Errorf("%s = %q, want it to contain %q", field, got, want)
		}
	}
}
