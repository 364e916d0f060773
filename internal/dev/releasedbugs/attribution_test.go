package main

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/campaign/search"
)

var oldestEtcd = release{"etcd", "3.5.2"}

// failsBefore returns a scenario that fails on all versions of etcd before the given one, or on all if there is none.
func failsBefore(fixedIn string) func(release) (bool, error) {
	return func(r release) (bool, error) {
		versions := versionsByStore["etcd"]
		return fixedIn == "" || slices.Index(versions, r.version) < slices.Index(versions, fixedIn), nil
	}
}

func TestFindingCountsForTheBugWhoseFixEndsIt(t *testing.T) {
	for _, tt := range []struct {
		kind, fixedIn string
		want          attribution
	}{
		{"missing event", "3.5.16", attribution{"3.5.15", "3.5.16", "etcd-18089"}},
		{"missing event", "3.5.13", attribution{"3.5.12", "3.5.13", "etcd-17529"}},
		{"two holders", "3.5.13", attribution{"3.5.12", "3.5.13", "etcd-15247"}},
		{"node ended", "3.5.7", attribution{"3.5.6", "3.5.7", ""}},
		{"node ended", "", attribution{"3.7.4", "", ""}},
		{"never repeated", "3.5.2", attribution{"", "3.5.2", ""}},
	} {
		if got, err := attribute(oldestEtcd, tt.kind, failsBefore(tt.fixedIn)); got != tt.want || err != nil {
			t.Errorf("%s, fixed in %q: got %+v, %v", tt.kind, tt.fixedIn, got, err)
		}
	}
}

func TestEachKnownBugCanBeCredited(t *testing.T) {
	for _, b := range knownBugs {
		hasEarlierVersion := slices.Index(versionsByStore[b.fixedIn.store], b.fixedIn.version) > 0
		if bugFixedIn(b.fixedIn, b.kind) != b.name || !hasEarlierVersion {
			t.Errorf("no finding can count for %s", b.name)
		}
	}
}

func TestBugsThatAreKeptAsideShowOnlyOnRequest(t *testing.T) {
	aside := keptAside()[0]
	for _, showsAll := range []bool{false, true} {
		var out strings.Builder
		board := newScoreboard(&out, showsAll)
		for range 2 {
			board.add(oldestEtcd, search.Finding{}, attribution{bug: aside})
		}
		board.printTotals()

		isListedTwice := strings.Contains(out.String(), "more than once: "+aside)
		if strings.Contains(out.String(), aside) != showsAll || isListedTwice != showsAll {
			t.Errorf("showing all: %t:\n%s", showsAll, &out)
		}
	}
}
