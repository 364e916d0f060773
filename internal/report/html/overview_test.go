package html

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestFailedChecksComeFirstAndOnlyPassedOnesAreFolded(t *testing.T) {
	res, err := run.ReadResult(loadRecordedRun(t, "pass"))
	if err != nil {
		t.Fatal(err)
	}
	limit := func(ms int, verdict run.Verdict) run.Expectation {
		text := fmt.Sprintf("p99 < %dms", ms)
		return run.Expectation{Text: text, Verdict: verdict, Observed: new(1.0), Limit: new(2.0), Unit: "ns"}
	}
	res.Expectations = []run.Expectation{limit(1, run.Pass), limit(2, run.Inconclusive)}
	for ms := range 5 {
		res.Expectations = append(res.Expectations, limit(10+ms, run.Fail))
	}

	var order []string
	list := listChecks(res)
	for _, check := range slices.Concat(list.Shown, list.Folded) {
		order = append(order, check.Name)
	}
	want := []string{
		"p99 < 10ms", "p99 < 11ms", "p99 < 12ms", "p99 < 13ms", "p99 < 14ms", "p99 < 2ms",
		"replicas", // not checked in this run
		"linearizable", "durable", "p99 < 1ms",
	}
	if !slices.Equal(order, want) || len(list.Shown) != slices.Index(want, "linearizable") {
		t.Errorf("%d checks are shown, of %q", len(list.Shown), order)
	}
}

func TestEachCauseInTheTableLeadsToItsOwnOpenEvidence(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	res, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	first := res.Faults[0]
	res.Faults, res.Periods = nil, nil
	res.Diagnosis = run.Diagnosis{Answer: run.AnswerSingleCause}
	for i := range int64(3) {
		f := first
		f.ID, f.Start, f.End = fmt.Sprint("f", i+1), (2*i+1)*1e9, (2*i+2)*1e9
		suspect := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Evidence: []string{"evidence of " + f.ID}}
		res.Faults = append(res.Faults, f)
		res.Periods = append(res.Periods, run.Period{ID: f.ID, Kind: f.Kind})
		slowdown := run.SlowTime{Start: f.Start, End: f.End, Suspects: []run.Suspect{suspect}}
		res.Diagnosis.Slow = append(res.Diagnosis.Slow, slowdown)
	}
	page, err := Render(withResult(t, files, res))
	if err != nil {
		t.Fatal(err)
	}

	links := regexp.MustCompile(`<a href="#([^"]+)">disk on n1</a>`).FindAllStringSubmatch(string(page), -1)
	if len(links) != len(res.Faults) {
		t.Fatalf("%d causes have a link, want %d", len(links), len(res.Faults))
	}
	for i, link := range links {
		_, evidence, _ := strings.Cut(string(page), `id="`+link[1]+`"`)
		evidence, _, _ = strings.Cut(evidence, "</div>")
		if !strings.Contains(evidence, "evidence of "+res.Faults[i].ID) || strings.Contains(evidence, "<details>") {
			t.Errorf("%s leads to %s", res.Faults[i].ID, evidence)
		}
	}
}
