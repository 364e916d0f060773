package search

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
)

// A storeWithConditions is a buggyStore whose bugs show only with certain settings.
type storeWithConditions struct {
	buggyStore
	needs map[Fault][]Setting
}

func (s storeWithConditions) Run(ctx context.Context, r Round) (run.Result, error) {
	r.Faults = slices.DeleteFunc(slices.Clone(r.Faults), func(f Fault) bool {
		return r.CountSettings(s.needs[f]) < len(s.needs[f])
	})
	return s.buggyStore.Run(ctx, r)
}

func TestFindingsAreOneIfOneNeedsAllTheFeaturesOfTheOther(t *testing.T) {
	a, b, c := Setting{"workload.a=1"}, Setting{"workload.b=1"}, Setting{"workload.c=1"}
	d := Setting{"workload.d=1"}
	ofStore := Setting{"target.config.e=1"}
	bugs := map[Fault]run.Result{kill: violationOf("stale read"), plainPowerLoss: violationOf("lost append")}

	for name, tt := range map[string]struct {
		first, second []Setting
		isOneCause    bool
	}{
		"the second needs more":              {[]Setting{a, b}, []Setting{a, b, c}, true},
		"the first needs more":               {[]Setting{a, b, c}, []Setting{a, b}, true},
		"each needs one of its own":          {[]Setting{b, c, d}, []Setting{a, c, d}, false},
		"one feature":                        {[]Setting{a}, []Setting{a, c}, false},
		"a feature and a setting of a store": {[]Setting{a, ofStore}, []Setting{a, ofStore}, false},
	} {
		l := collecting()
		l.settings = []Setting{a, b, c, d, ofStore}
		l.ShrinkTimeout = time.Hour
		l.Tries = 1
		needs := map[Fault][]Setting{kill: tt.first, plainPowerLoss: tt.second}
		store := storeWithConditions{buggyStore{bugs: bugs}, needs}
		found := l.searchOn(t, store, kill, plainPowerLoss).Violations

		_, err := os.Stat(filepath.Join(l.Dir, "found-2.yaml"))
		hasSecond := len(found) == 2 && err == nil
		first := found[0].Cause
		hasBoth := len(found) == 1 && err != nil && len(first.Symptoms) == 2 && len(first.Repeats) == 1
		if hasBoth != tt.isOneCause || hasSecond == tt.isOneCause {
			t.Errorf("%s: got %+v, and for the second scenario %v", name, found, err)
		}
		if hasSecond && found[1].Tries == 0 {
			t.Errorf("%s: the second finding has no failure rate", name)
		}
		if !hasBoth {
			continue
		}

		scenario, err := os.ReadFile(filepath.Join(l.Dir, filepath.Base(first.Repeats[0])+".yaml"))
		if err != nil || !bytes.Contains(scenario, []byte("The failure rate was not measured")) {
			t.Errorf("%s: want the repeat's scenario, and no time spent on its rate; got %v\n%s", name, err, scenario)
		}
	}
}
