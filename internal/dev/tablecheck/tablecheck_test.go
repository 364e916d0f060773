package tablecheck

import (
	"testing"

	"brownout/internal/run"
)

func TestEachKindOfContradictionIsFound(t *testing.T) {
	for name, change := range map[string]func(*run.SlowTime){
		"":                       func(*run.SlowTime) {},
		"another first line":     func(s *run.SlowTime) { s.Text = "disk on n2" },
		"a suspect without row":  func(s *run.SlowTime) { s.Table[0].Culprit = "" },
		"a row without suspect":  func(s *run.SlowTime) { s.Table[1].Culprit = "network" },
		"another share":          func(s *run.SlowTime) { s.Suspects[0].Share = new(1.0) },
		"a larger row, left out": func(s *run.SlowTime) { s.Table[1].Share = 0.6 },
	} {
		slow := run.SlowTime{
			Text: "disk on n1", Suspects: []run.Suspect{{Culprit: "disk", Share: new(0.4)}},
			Table: []run.Row{
				{Part: run.Part{State: run.InDisk, Share: 0.4}, Culprit: "disk"},
				{Part: run.Part{State: run.OnLink, Share: 0.1}},
			},
		}
		change(&slow)
		if err := Check(run.Diagnosis{Text: "disk on n1", Slow: []run.SlowTime{slow}}); (err == nil) != (name == "") {
			t.Errorf("%q: got %v", name, err)
		}
	}
}
