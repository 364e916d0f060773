package search

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

// A trigger is one way in which a bug shows: in each run that has all the settings and faults of its case.
type trigger struct {
	Case
	label string
}

// newTrigger takes the settings as letters. An upper-case one is a setting of the store, and any other a feature.
func newTrigger(label, settings string, faults ...Fault) trigger {
	t := trigger{Case{Faults: faults}, label}
	for _, letter := range strings.Split(settings, "") {
		override := "workload." + letter + "=1"
		if letter == strings.ToUpper(letter) {
			override = "target.config." + letter + "=1"
		}
		t.Settings = append(t.Settings, Setting{override})
	}
	return t
}

// A storeWithTriggers is a testbed whose runs violate the label of the first trigger that they meet.
type storeWithTriggers struct {
	buggyStore
	triggers []trigger
}

func (s storeWithTriggers) Run(ctx context.Context, r Round) (run.Result, error) {
	for _, t := range s.triggers {
		isMissing := func(f Fault) bool { return !slices.Contains(r.Faults, f) }
		if r.CountSettings(t.Settings) == len(t.Settings) && !slices.ContainsFunc(t.Faults, isMissing) {
			return violationOf(t.label), writeEmptyEvents(r.Dir)
		}
	}
	return s.buggyStore.Run(ctx, r)
}

// searchTriggers runs the case of each trigger once.
func searchTriggers(t *testing.T, triggers ...trigger) *faultList {
	l := collecting()
	l.ShrinkTimeout = time.Hour
	l.Tries = 1
	for _, each := range triggers {
		l.cases = append(l.cases, each.Case)
	}

	l.searchOn(t, storeWithTriggers{triggers: triggers})
	return l
}

func TestFindingsWithOneSymptomAreOneIfTheyNeedACommonFeature(t *testing.T) {
	const stale, lost = "stale read", "lost append"

	for name, tt := range map[string]struct {
		second trigger
		want   int
	}{
		"a common feature":              {newTrigger(stale, "axy"), 1},
		"another symptom":               {newTrigger(lost, "abx"), 2},
		"no common feature":             {newTrigger(stale, "xy"), 2},
		"a common setting of the store": {newTrigger(stale, "Sx"), 2},
		"only one needs a crash":        {newTrigger(stale, "ax", kill), 2},
	} {
		l := searchTriggers(t, newTrigger(stale, "Sabc"), tt.second)

		files, _ := filepath.Glob(filepath.Join(l.Dir, "found-*.yaml"))
		found := l.findings.Violations
		if len(found) != tt.want || len(files) != tt.want || len(found[0].Cause.Repeats) != 2-tt.want {
			t.Errorf("%s: got %+v in %q, want %d findings", name, found, files, tt.want)
		}
	}
}

func TestFindingWhoseRunsAlsoMeetAnEarlierBugIsItsOwn(t *testing.T) {
	stale := newTrigger("stale read", "a")
	earlier := Finding{Cause: Cause{Symptoms: []string{stale.label}, Settings: stale.Settings}}
	later := Finding{Cause: Cause{Symptoms: []string{"phantom event", stale.label}}}

	s := shrinker{finding: &later, earlier: []Finding{earlier}}
	if s.findSameCause(Case{neededSettings: newTrigger("", "ab").Settings}) != nil {
		t.Error("the finding counts as a repeat, although the earlier bug never showed its main symptom")
	}
}

func TestRepeatKeepsItsScenarioAndExplainsTheNextOne(t *testing.T) {
	const stale = "stale read"

	l := searchTriggers(t, newTrigger(stale, "abc"), newTrigger(stale, "xya"), newTrigger(stale, "az"))

	found := l.findings.Violations
	if len(found) != 1 || len(found[0].Cause.Repeats) != 2 {
		t.Fatalf("got %+v, want one finding with two repeats", found)
	}
	if settings := found[0].Cause.Settings; len(settings) != 1 || settings[0][0] != "workload.a=1" {
		t.Errorf("the cause needs %q, want only the common feature", settings)
	}

	scenario, err := os.ReadFile(filepath.Join(l.Dir, "run-2.yaml"))
	if err != nil || !strings.Contains(string(scenario), "The failure rate was not measured") {
		t.Errorf("want the second run's scenario, and no time spent on its rate; got %v\n%s", err, scenario)
	}
	if _, err := os.Stat(filepath.Join(l.Dir, "run-3.yaml")); err == nil {
		t.Error("the third run was reproduced, although the cause explains it")
	}
}

func TestFindingWithoutFaultsIsListedWhicheverComesFirst(t *testing.T) {
	const stale = "stale read"
	afterCrash, plain := newTrigger(stale, "abx", kill), newTrigger(stale, "abc")

	for _, order := range [][]trigger{{afterCrash, plain}, {plain, afterCrash}} {
		l := searchTriggers(t, order...)

		found := l.findings.Violations
		if len(found) != 1 {
			t.Fatalf("got %+v, want one finding", found)
		}
		f := found[0]
		if f.Faults != nil || f.Tries != l.Tries || len(f.Cause.Repeats) != 1 || f.Cause.Repeats[0] == f.Run {
			t.Errorf("got %+v, want the measured finding without faults, and the other as its repeat", f)
		}
		if files, _ := filepath.Glob(filepath.Join(l.Dir, "found-*")); !slices.Equal(files, []string{f.File}) {
			t.Errorf("the files are %q, want only %s", files, f.File)
		}
	}
}

func TestReplacedFindingKeepsItsScenario(t *testing.T) {
	l := searchTriggers(t, newTrigger("stale read", "ab", kill), newTrigger("stale read", "ac"))

	scenario, err := os.ReadFile(filepath.Join(l.Dir, "run-1.yaml"))
	if err != nil || !strings.Contains(string(scenario), "Cut after no fault") {
		t.Errorf("want the first run's scenario; got %v\n%s", err, scenario)
	}
}

func TestFindingWithoutFaultsReplacesOneThatMayNeedItsSettings(t *testing.T) {
	later := Case{neededSettings: newTrigger("", "abc").Settings}

	for settings, want := range map[string]bool{"abxyz": true, "axyz": false} {
		earlier := Finding{Faults: []string{kill.String()}}
		earlier.Cause.setNeeds(newTrigger("", settings, kill).Case) // Shrinking has tried none of them.

		s := shrinker{finding: &Finding{}, earlier: []Finding{earlier}}
		if got := s.findSameCause(later) != nil; got != want {
			t.Errorf("replaces a finding with the settings %s: %v, want %v", settings, got, want)
		}
	}
}
