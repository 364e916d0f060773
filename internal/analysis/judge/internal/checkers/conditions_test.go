package checkers

import (
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/run"
)

// tallyOf returns the tally of a run with one letter for each cas. F is a fault, p a put, and P a put that fails.
func tallyOf(script string) *conditionTally {
	conditions := map[rune]payload.Condition{
		'a': payload.ConditionAccepted, 'r': payload.ConditionRefused, 'm': payload.ConditionRefusedMatch,
		'u': payload.ConditionUnknown, 'i': payload.ConditionIgnored, '-': payload.ConditionUnsent,
	}
	tally := new(conditionTally)
	for at, letter := range script {
		switch letter {
		case 'F':
			tally.events = append(tally.events, run.Event{Type: run.FaultFired, T: int64(at)})
		case 'p':
			tally.add(&history.Op{Kind: history.Put, Outcome: history.OK})
		case 'P':
			tally.add(&history.Op{Kind: history.Put, Outcome: history.Unknown})
		default:
			data := history.Payload(history.CAS, "", conditions[letter].Data())
			tally.add(&history.Op{Kind: history.CAS, Expect: new("v1"), Call: int64(at), Data: data})
		}
	}
	return tally
}

func TestConditionsPassOnlyIfTheStoreAcceptedAndRefusedSome(t *testing.T) {
	for _, c := range []struct {
		script string
		passes bool
		why    string
	}{
		{"arrmuu-", true, "1 accepted, 3 refused, 2 unknown"},
		{"aa-", false, "never refused"},
		{"rr", false, "no cas found its expected value"},
		{"rm", false, "no cas replaced a value"},
		{"ari", false, "had an outdated version"},
		{"arFmm", true, ""},
		{"arFmmm", false, "in 3 attempts"},
		{"arFuuup", false, "in 3 attempts"},
		{"arFuuuPuuup", true, ""},
		{"arFmmma", true, ""},
		{"rmmaFm", true, ""},
		{"ruuuaFp", true, ""},
		{"arFuupp", true, ""},
		{"ar?", true, "1 accepted"},
		{"rFa" + strings.Repeat("m", 19), true, ""},
		{"rFa" + strings.Repeat("m", 20), false, "in 20 attempts"},
	} {
		f := tallyOf(c.script).findings()[0]
		if (f.Verdict == checker.OK) != c.passes || !strings.Contains(f.Why, c.why) {
			t.Errorf("%s: %s: %s", c.script, f.Verdict, f.Why)
		}
	}
}

func TestHistoryWithoutConditionsHasNoSuchCheck(t *testing.T) {
	var tally conditionTally
	tally.add(&history.Op{Kind: history.CAS, Expect: new("v1"), Outcome: history.OK})
	if found := tally.findings(); found != nil {
		t.Errorf("findings %v", found)
	}
}

func TestShortRunOfASearchNeedsNoSwap(t *testing.T) {
	verdicts := map[string]run.Verdict{"rr": run.NotChecked, "arFmmm": run.Inconclusive, "ari": run.Inconclusive}
	for script, want := range verdicts {
		tally := tallyOf(script)
		tally.isSearch = true
		if got := CheckFromFinding(tally.findings()[0]).Verdict; got != want {
			t.Errorf("%s: %s; want %s", script, got, want)
		}
	}
}
