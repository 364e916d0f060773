package incidents

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
	"brownout/scenarios"
)

func TestEachIncidentHasAValidScenarioAndKnownCulprits(t *testing.T) {
	checkSet(t, "")
	checkSet(t, "stock")
}

func checkSet(t *testing.T, set string) {
	t.Helper()
	all, err := loadIncidents(set, nil)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join("testdata", set, "*.yaml"))
	if err != nil || len(files) != len(all) {
		t.Fatalf("%d scenarios for %d incidents, error %v", len(files), len(all), err)
	}
	for _, truth := range all {
		if _, _, err := scenarios.Load(filepath.Join("testdata", set, truth.Name+".yaml"), nil); err != nil {
			t.Errorf("%s: %v", truth.Name, err)
		}
		for _, c := range truth.Causes {
			for _, answer := range c.Answers {
				if culprit, _, _ := strings.Cut(answer, "@"); !slices.Contains(run.Culprits, culprit) {
					t.Errorf("%s: unknown culprit in %s", truth.Name, answer)
				}
			}
		}
	}
}

func newSuspect(culprit, node string, confidence float64, function string) run.Suspect {
	signals := []run.Signal{{}, {Place: &run.Place{Function: function}}}
	return run.Suspect{Culprit: culprit, Node: node, Confidence: confidence, Signals: signals}
}

func TestScoreCountsCausesFunctionsAndPairs(t *testing.T) {
	lock := cause{Answers: []string{"locks@n1"}, Functions: []string{"wait", "hold"}}
	link := cause{Answers: []string{"network@n1", "network@n2"}}
	for _, c := range []struct {
		name     string
		causes   []cause
		suspects []run.Suspect
		want     Score
	}{
		{"no suspect", []cause{link}, nil, Score{}},
		{"second right answer", []cause{link}, []run.Suspect{newSuspect("network", "n2", 0.9, "")}, Score{Right: 1}},
		{"unsure and wrong", []cause{link}, []run.Suspect{newSuspect("cpu", "n1", 0.6, "")}, Score{}},
		{
			"wrong node",
			[]cause{lock},
			[]run.Suspect{newSuspect("locks", "n2", 0.8, "main.hold")},
			Score{SureAndWrong: 1, Functions: 1},
		},
		{
			"true cause is not the first suspect",
			[]cause{link},
			[]run.Suspect{newSuspect("cpu", "n1", 0.9, ""), newSuspect("network", "n1", 0.6, "")},
			Score{SureAndWrong: 1},
		},
		{
			"one cause of a pair, with another function",
			[]cause{lock, link},
			[]run.Suspect{newSuspect("locks", "n1", 0.9, "main.serve")},
			Score{Right: 1, Functions: 1, Pairs: 1},
		},
		{
			"both causes of a pair, with the function",
			[]cause{lock, link},
			[]run.Suspect{newSuspect("network", "n1", 0.6, ""), newSuspect("locks", "n1", 0.6, "main.hold")},
			Score{Right: 1, Functions: 1, FunctionsNamed: 1, Pairs: 1, PairsNamed: 1},
		},
	} {
		var got Score
		right := got.add(incident{Causes: c.causes}, c.suspects)
		c.want.Incidents = 1
		if got != c.want || right != (c.want.Right == 1) {
			t.Errorf("%s: right is %v with\n%vwant\n%v", c.name, right, got, c.want)
		}
	}
}

func TestWorstSlowdownIsTheBottlenecksOrElseTheLongest(t *testing.T) {
	diagnosis := run.Diagnosis{Slow: []run.SlowTime{{End: 5, Text: "long"}, {Start: 6, End: 8, Text: "short"}}}
	if got := worstSlowdown(diagnosis).Text; got != "long" {
		t.Errorf("without a bottleneck, got the %s slowdown", got)
	}
	diagnosis.Bottleneck = &run.Bottleneck{Start: 6, End: 7}
	if got := worstSlowdown(diagnosis).Text; got != "short" {
		t.Errorf("with a bottleneck in the short slowdown, got the %s one", got)
	}
}

func TestObservationAnswerReplacesProcessNamesWithNodeNames(t *testing.T) {
	saved := observation{
		PIDs:      map[string]int{"n1": 12, "n2": 123},
		Diagnosis: run.Diagnosis{Suspects: []run.Suspect{{Node: "app[123]"}}},
	}
	if got := saved.answer().Suspects[0].Node; got != "n2" {
		t.Errorf("the suspect's node is %q, want n2", got)
	}
}
