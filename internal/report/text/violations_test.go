package text

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/historyformat"
	hist "brownout/internal/history"
	"brownout/internal/run"
)

func TestConsistencyViolationIsWrittenAsJSONAndSVGAndHTML(t *testing.T) {
	a, b := "v1", "<v2>"
	core := []hist.Op{
		{ID: 1, Client: 1, Key: "k", Kind: hist.Put, Value: &a, Outcome: hist.OK, Call: 1e9, Return: 2e9, Node: "n1"},
		{ID: 2, Client: 2, Key: "k", Kind: hist.Put, Value: &b, Outcome: hist.Unknown, Call: 3e9, Return: 4e9, Node: "n1"},
		{ID: 3, Client: 3, Key: "k", Kind: hist.Get, Result: &b, Outcome: hist.OK, Call: 5e9, Return: 6e9, Node: "n2"},
		{ID: 4, Client: 4, Key: "k", Kind: hist.Get, Result: &a, Outcome: hist.OK, Call: 7e9, Return: 8e9, Node: "n2"},
	}
	v := run.Conflict{Key: "k", Label: "non-monotonic read", Ops: []int64{2, 3, 4}, Text: "…", At: 8e9, Context: []string{"n1 led in term 2, " + strings.Repeat("as the nodes said ", 10)}}
	for i := range core {
		v.Core = append(v.Core, hist.AppendJSON(nil, &core[i]))
	}
	faults := []run.Fault{{ID: "f1", Kind: "net.partition", Nodes: []string{"n1>n2"}, Start: 2e9, End: 6e9}}
	dir := filepath.Join(t.TempDir(), "violations")
	if err := WriteViolationDiagrams(dir, run.Consistency{Violations: []run.Conflict{v}}, faults); err != nil {
		t.Fatal(err)
	}
	read := func(name string) string {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	var back run.Conflict
	if err := json.Unmarshal([]byte(read("1.json")), &back); err != nil || len(back.Core) != 4 {
		t.Errorf("1.json: %v, %+v", err, back)
	}
	svg := read("1.svg")
	dec := xml.NewDecoder(strings.NewReader(svg))
	for {
		if _, err := dec.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("1.svg: %v\n%s", err, svg)
		}
	}
	for _, want := range []string{"non-monotonic read on k", "f1 net.partition", "3 get@n2 found &#34;&lt;v2&gt;&#34;", ">n1 led in term 2, as"} {
		if !strings.Contains(svg, want) {
			t.Errorf("1.svg lacks %q:\n%s", want, svg)
		}
	}
	if page := read("1.html"); !strings.Contains(page, "net.partition") {
		t.Error("1.html does not tell of the fault")
	}
	if err := WriteViolationDiagrams(dir+"2", run.Consistency{}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir + "2"); err == nil {
		t.Error("a directory for no conflict")
	}
}

// TestDiagramOfHistoryWithoutTimestampsShowsLineNumbers checks that line numbers replace times, both as the labels and
// as the scale of the timeline.
func TestDiagramOfHistoryWithoutTimestampsShowsLineNumbers(t *testing.T) {
	a := "v1"
	core := []hist.Op{{ID: 1, Key: "k", Kind: hist.Put, Value: &a, Outcome: hist.OK, Call: 1, Return: 41}}
	svg := string(drawTimeline(&run.Conflict{Key: "k", At: 41, Untimed: true}, core, nil, historyformat.Terminology{}))
	for _, want := range []string{"line 1 to line 41", ">line 1<", ">line 41<", `width="818.2"`} {
		if !strings.Contains(svg, want) {
			t.Errorf("lacks %q:\n%s", want, svg)
		}
	}
	if svg := string(drawTimeline(&run.Conflict{Key: "k", At: 41}, core, nil,
		historyformat.Terminology{})); strings.Contains(svg,
		"line 1") {
		t.Errorf("of a history with times:\n%s", svg)
	}
}

// TestViolationDiagramShowsClientsAndArrows checks that each row is named after its client. Arrows must lead from an
// operation to those that were called after it returned, and from a write to the operations that read its value.
func TestViolationDiagramShowsClientsAndArrows(t *testing.T) {
	a, b := "a", "b"
	core := []hist.Op{
		{ID: 1, Client: 7, Key: "k", Kind: hist.Put, Value: &a, Outcome: hist.OK, Call: 1, Return: 2},
		{ID: 2, Client: 8, Key: "k", Kind: hist.Put, Value: &b, Outcome: hist.OK, Call: 3, Return: 4},
		{ID: 3, Client: 9, Key: "k", Kind: hist.Get, Result: &a, Outcome: hist.OK, Call: 5, Return: 6},
		{ID: 4, Client: 10, Key: "k", Kind: hist.Put, Value: &a, Outcome: hist.Unknown, Call: 5, Return: 9},
	}
	if got, want := fmt.Sprint(realTimeOrderPairs(core)), "[[0 1] [1 2] [1 3]]"; got != want {
		t.Errorf("before = %s, want %s", got, want)
	}
	// The arrow must start at the latest write that the read could have seen.
	if got, want := fmt.Sprint(readsFromPairs(core)), "[[3 2]]"; got != want {
		t.Errorf("sources = %s, want %s", got, want)
	}
	svg := string(drawTimeline(&run.Conflict{Key: "k", Ops: []int64{1, 2, 3}, At: 6}, core[:3], nil,
		historyformat.Terminology{Format: "edn"}))
	for want, n := range map[string]int{
		">process 7<": 1, ">process 9<": 1, "conflicting operations": 1,
		"url(#head0)": 2 + 1, "url(#head1)": 1 + 1,
	} {
		if got := strings.Count(svg, want); got != n {
			t.Errorf("%s is there %d times, want %d:\n%s", want, got, n, svg)
		}
	}
}

func TestWritingViolationDiagramsDoesNotDeleteOrOverwriteUnrelatedFiles(t *testing.T) {
	a := "a"
	conflict := run.Conflict{Key: "k", Label: "stale read", Ops: []int64{1}, Core: []json.RawMessage{
		hist.AppendJSON(nil, &hist.Op{ID: 1, Client: 1, Key: "k", Kind: hist.Put, Value: &a, Outcome: hist.OK, Call: 1, Return: 2}),
	}}
	dir := t.TempDir()
	write := func(n int) error {
		return WriteViolationDiagrams(dir, run.Consistency{Violations: slices.Repeat([]run.Conflict{conflict}, n)}, nil)
	}
	names := func() string {
		files, err := filepath.Glob(filepath.Join(dir, "*"))
		if err != nil {
			t.Fatal(err)
		}
		for i := range files {
			files[i] = filepath.Base(files[i])
		}
		return strings.Join(files, " ")
	}
	if err := os.WriteFile(filepath.Join(dir, "notes.txt"), []byte("mine"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		n    int
		want string
	}{
		{2, "1.html 1.json 1.porcupine.html 1.svg 2.html 2.json 2.porcupine.html 2.svg notes.txt"},
		{1, "1.html 1.json 1.porcupine.html 1.svg notes.txt"},
		{0, "notes.txt"},
	} {
		if err := write(tt.n); err != nil || names() != tt.want {
			t.Errorf("after %d conflicts: %v, %s; want %s", tt.n, err, names(), tt.want)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "1.json"), []byte(`{"mine": true}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := write(1); err == nil || names() != "1.json notes.txt" {
		t.Errorf("beside a file of that name that is not ours: %v, %s", err, names())
	}
}
