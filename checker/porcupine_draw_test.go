package checker

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// A drawnBar is an operation or an annotation in porcupine's page.
type drawnBar struct {
	ClientID                   int
	Tag                        string
	Start, End                 int // 100 times the rank among the page's distinct times
	OriginalStart, OriginalEnd string
	Description                string
}

// A drawnPage is the data that porcupine's page displays.
type drawnPage struct {
	rows       []string
	html       string
	Partitions []struct {
		History               []drawnBar
		PartialLinearizations [][]struct{ StateDescription string }
	}
	Annotations []drawnBar
}

func visualizeAndParse(t *testing.T, ops []history.Op, marks []Mark) (page drawnPage) {
	t.Helper()
	var html strings.Builder
	if err := Visualize(ops, marks, &html); err != nil {
		t.Fatal(err)
	}
	for prefix, target := range map[string]any{"const clientNames = ": &page.rows, "const data = ": &page} {
		_, rest, _ := strings.Cut(html.String(), prefix)
		if err := json.NewDecoder(strings.NewReader(rest)).Decode(target); err != nil {
			t.Fatalf("after %q: %v", prefix, err)
		}
	}
	if strings.Count(html.String(), "const clientNames") != 1 || !strings.Contains(html.String(), "clientNames[i]") {
		t.Error("the page does not define the row names once and use them")
	}
	page.html = html.String()
	return page
}

func TestVisualizationDrawsFailedWritesAndTimedOutReadsAsAnnotations(t *testing.T) {
	ops := newTestHistory().put("a", 100, 110).deleteLeavingAbsent(120, 130).asUnknown().
		put("c", 140, 150).asFailed().get("-", 160, 170).asUnknown().unscaledOps()
	page := visualizeAndParse(t, ops, []Mark{{Row: "faults", Start: 200, End: 900, Text: "crash"}})
	// The time axis runs from 100 to 200, where the mark starts. The delete with an unknown outcome is drawn just over a
	// tenth of that length past the end, until 211.
	wantOps := []drawnBar{
		{0, "", 0, 100, "100", "110", `1: put@n1 "a"`},
		{1, "", 200, 800, "120", "211", `2: delete@n2 (unknown)`},
	}
	wantNotes := []drawnBar{
		{ClientID: 2, Start: 300, End: 400, Description: `3: put@n3 "c" (failed)`},
		{ClientID: 3, Start: 500, End: 600, Description: "4: get@n4 (unknown)"},
		{Tag: "faults", Start: 700, End: 700, Description: "crash"},
	}
	if d := cmp.Diff([]any{wantOps, wantNotes}, []any{page.Partitions[0].History, page.Annotations}); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestVisualizationStartsAnotherRowForBackToBackOperations(t *testing.T) {
	ops := newTestHistory().get("-", 1, 2).put("a", 3, 4).get("a", 3, 4).get("a", 4, 5).get("a", 6, 7).unscaledOps()
	for i, client := range []int{7, 7, 3, 7, 7} {
		ops[i].Client = client
	}
	page := visualizeAndParse(t, ops, nil)
	var rows []int
	for _, bar := range page.Partitions[0].History {
		rows = append(rows, bar.ClientID)
	}
	want := []any{[]string{"client 7", "client 3", "client 7"}, []int{0, 0, 1, 2, 2}}
	if d := cmp.Diff(want, []any{page.rows, rows}); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestVisualizationShowsTheStateAfterEachOperation(t *testing.T) {
	ops := newTestHistory().get("-", 1, 2).put("a", 3, 4).append("b", 5, 6).get("a", 7, 8).unscaledOps()
	var states []string
	for _, step := range visualizeAndParse(t, ops, nil).Partitions[0].PartialLinearizations[0] {
		states = append(states, step.StateDescription)
	}
	// The last read is wrong, so the longest valid order ends before it.
	if d := cmp.Diff([]string{"absent", "&#34;a&#34;", "&#34;ab&#34;"}, states); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestVisualizationReturnsAnErrorIfItsOutputCannotBeWritten(t *testing.T) {
	r, w := io.Pipe()
	r.Close()
	if err := Visualize(newTestHistory().put("a", 0, 1).ops, nil, w); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("error = %v, want %v", err, io.ErrClosedPipe)
	}
}

func TestOperationLabelGivesTheRequestAndItsResult(t *testing.T) {
	h := newTestHistory
	for want, hist := range map[string]*testHistory{
		`1: get@n1 found absent`:        h().get("-", 0, 1),
		`1: put "a"`:                    h().put("a", 0, 1).onNode(""),
		`1: delete@n1`:                  h().deleteLeavingAbsent(0, 1),
		`1: cas@n1 "a"→"b" found "c"`:   h().cas("a", "b", "c", 0, 1),
		`1: cas@n1 "a"→"never" refused`: h().rejectedCAS("a", 0, 1),
	} {
		if got := operationLabel(&op{Op: &hist.ops[0]}); got != want {
			t.Errorf("label = %s, want %s", got, want)
		}
	}
}

func TestVisualizationOfALongKeyShowsItsViolationOrItsStart(t *testing.T) {
	const n = 3 * maxDrawnOps
	for name, tt := range map[string]struct {
		staleReadAt      int
		wantOp, wantText string
	}{
		"linearizable":   {-1, `1: put@n1 "0"`, "found a linearization. The page shows"},
		"late violation": {n / 2, `found "2"`, "not linearizable. The page shows"},
	} {
		page := visualizeAndParse(t, sequentialHistory(n, tt.staleReadAt), nil)
		bars := page.Partitions[0].History
		at := slices.IndexFunc(bars, func(b drawnBar) bool { return strings.HasSuffix(b.Description, tt.wantOp) })
		if len(bars) > maxDrawnOps || at < 0 || !strings.Contains(page.html, tt.wantText) || len(page.Annotations) > 0 {
			t.Fatalf("%s: %d operations, %q is at %d; want the caption %q", name, len(bars), tt.wantOp, at, tt.wantText)
		}

		wantValid := len(bars)
		if tt.staleReadAt >= 0 {
			wantValid = at
		}
		if got := len(page.Partitions[0].PartialLinearizations[0]); got != wantValid {
			t.Errorf("%s: the longest valid order has %d operations, want %d", name, got, wantValid)
		}
	}
}

func TestVisualizationSaysThatAnUnfinishedSearchProvesNothing(t *testing.T) {
	page := visualizeAndParse(t, hardHistory(), nil)
	if !strings.Contains(page.html, "could not decide") || !strings.Contains(page.html, "proves nothing") {
		t.Error("the caption does not say that the search is unfinished")
	}
}

func TestVisualizationKeepsKeysAndValuesAsText(t *testing.T) {
	const markup = "</script><img src=x>"
	ops := newTestHistory().put(markup, 0, 1).ops
	ops[0].Key = markup
	if page := visualizeAndParse(t, ops, nil); strings.Contains(page.html, "<img") || !strings.Contains(page.html, "&lt;img") {
		t.Error("the page has the key or the value as markup, or lacks the key")
	}
}
