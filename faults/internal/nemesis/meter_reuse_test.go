package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A fault that closely follows another either takes over that fault's meter, or takes its own baseline before that
// fault begins.
func TestBackToBackFaultsGetAFaultFreeBaseline(t *testing.T) {
	const ms = time.Millisecond
	f := func(kind, on string, baseline, to, add time.Duration) plan.Fault {
		f := plan.Fault{Kind: kind, On: on, Start: baseline * ms, End: to * ms, Params: plan.Params{"add_ns": int64(add)}}
		if strings.HasPrefix(kind, "net.") {
			f.On, f.From = "", on
		}
		return f
	}
	for _, tt := range []struct {
		name       string
		fs         []plan.Fault
		successors map[int]int
		baseline   []int // expected baseline time of each fault, in milliseconds
	}{
		{"again and again", []plan.Fault{f("disk.delay", "n1", 0, 300, 1), f("disk.delay", "n1", 360, 660, 1), f("disk.delay", "n1", 720, 1020, 1)}, map[int]int{0: 1, 1: 2}, []int{-800, -800, -800}},
		{"enough time between two faults", []plan.Fault{f("disk.delay", "n1", 0, 300, 1), f("disk.delay", "n1", 1300, 1600, 1)}, map[int]int{}, []int{-800, 500}},
		{"different intensity", []plan.Fault{f("disk.delay", "n1", 0, 1000, 1), f("disk.delay", "n1", 1200, 1600, 2)}, map[int]int{}, []int{-800, -800}},
		{"different network delay, whose effect can be subtracted", []plan.Fault{f("net.delay", "n1", 0, 1000, 1), f("net.delay", "n1", 1200, 1600, 2)}, map[int]int{}, []int{-800, 400}},
		{"different node", []plan.Fault{f("disk.delay", "n1", 0, 1000, 1), f("disk.delay", "n2", 1200, 1600, 1)}, map[int]int{}, []int{-800, 400}},
		{"first fault stays active throughout", []plan.Fault{f("disk.delay", "n1", 0, 9000, 1), f("disk.delay", "n1", 1200, 1600, 2)}, map[int]int{}, []int{-800, 400}},
	} {
		if diff := cmp.Diff(tt.successors, meterSuccessors(tt.fs)); diff != "" {
			t.Errorf("%s: heirs (-want +got):\n%s", tt.name, diff)
		}
		for i, want := range tt.baseline {
			if got := baselineTimes(tt.fs)[i]; got != time.Duration(want)*ms {
				t.Errorf("%s: fault %d is aimed at from %v on, want %d ms", tt.name, i, got, want)
			}
		}
	}
}

// A fakeReusableMeter is a fakeMeter that consecutive faults can share.
type fakeReusableMeter struct{ *fakeMeter }

func (m fakeReusableMeter) Again() { m.env.logf("again") }

func TestRapidlyRepeatedFaultsShareOneBaselineMeasurement(t *testing.T) {
	const ms = time.Millisecond
	for _, reusable := range []bool{true, false} {
		t.Run(fmt.Sprint("lasts ", reusable), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				s.newMeter = func(string) fault.Meter {
					m := &fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}
					if reusable {
						return fakeReusableMeter{m}
					}
					return m
				}
				var fs []plan.Fault
				for i := range 5 {
					at := 2*second + time.Duration(i)*360*ms
					fs = append(fs, plan.Fault{ID: fmt.Sprint("f", i+1), Kind: "disk.delay", On: "n1", Start: at, End: at + 300*ms})
				}
				recorder, err := runFaults(t, s, t.Context(), fs...)
				if err != nil {
					t.Error(err)
				}
				for i, f := range fs {
					words := recorder.summaries(f.ID)
					if want := fmt.Sprintf("%v fired n1", f.Start.Round(10*ms)); words[0] != want && reusable {
						t.Errorf("%s: %q, want %q first", f.ID, words, want)
					}
					if last := words[len(words)-1]; !strings.HasSuffix(last, "verified yes") ||
						!slices.ContainsFunc(words,
							func(w string) bool { return strings.HasSuffix(w, "measured yes") }) {
						t.Errorf("fault %d: %q", i+1, words)
					}
				}
				baselines := 0
				for _, w := range s.log {
					if w == "baseline n1" {
						baselines++
					}
				}
				if reusable && (baselines != 1 || slices.Contains(s.log, "the baseline is not healthy")) {
					t.Errorf("%d baselines: %q", baselines, s.log)
				}
				if text := recorder.lastText(run.FaultHealVerified); reusable &&
					!strings.Contains(text, "checked after f5") {
					t.Errorf("the proof of the first: %q", text)
				}
			})
		})
	}
}
