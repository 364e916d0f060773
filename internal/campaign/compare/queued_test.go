package compare

import (
	"testing"

	"brownout/internal/analysis/expect"
)

func TestBusyClientsWithholdAnAnswerThatTheyCouldChange(t *testing.T) {
	for _, tt := range []struct {
		name     string
		a, b     expect.Figure
		withheld bool
	}{
		{"enough clients", expect.Figure{}, expect.Figure{Value: 20}, false},
		{"a regression from queueing alone", expect.Figure{}, expect.Figure{Value: 20, Queued: 20}, true},
		{"a regression either way", expect.Figure{}, expect.Figure{Value: 20, Queued: 10}, false},
		{"queueing in a hides a regression", expect.Figure{Value: 20, Queued: 20}, expect.Figure{Value: 20}, true},
		{"within the limit either way", expect.Figure{Value: 1, Queued: 1}, expect.Figure{Value: 1}, false},
	} {
		e := Experiment{
			questions: []expect.Question{{Limit: 5}},
			Pairs:     []Pair{{A: Arm{Figures: []expect.Figure{tt.a}}, B: Arm{Figures: []expect.Figure{tt.b}}}},
		}
		if why := e.queued(0); (why != "") != tt.withheld {
			t.Errorf("%s: %q, want withheld = %v", tt.name, why, tt.withheld)
		}
	}
}
