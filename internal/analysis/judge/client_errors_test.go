package judge

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestErrorTallyGroupsAndRanksClientErrors(t *testing.T) {
	ops := []history.Op{
		{Outcome: history.OK, Error: "tried again"},
		{Outcome: history.Unknown, Error: "no answer from n1 within 1.5s"},
		{Outcome: history.Fail, Error: "no leader"},
		{Outcome: history.Unknown, Error: "no answer from n2 within 3s"},
		{Outcome: history.Fail, Error: "full"},
		{Outcome: history.Fail, Error: "denied"},
	}
	want := []run.ClientError{
		{Outcome: "unknown", Text: "no answer from n1 within 1.5s", Count: 2},
		{Outcome: "fail", Text: "denied", Count: 1},
		{Outcome: "fail", Text: "full", Count: 1},
	}
	var all errorTally
	for i := range ops {
		all.add(&ops[i])
	}
	if diff := cmp.Diff(want, all.mostCommon()); diff != "" {
		t.Error(diff)
	}
}

func TestNumbersInErrorTextBecomePlaceholders(t *testing.T) {
	for text, want := range map[string]string{
		"n0 and n9":     "n# and n#",
		"/10:":          "/#:", // the characters next to the digits in ASCII
		"after 1.25s":   "after #s",
		"code 5. Retry": "code #. Retry",
		"code 5.":       "code #.",
		"1-2":           "#-#",
	} {
		assertEqual(t, text, string(appendWithoutNumbers(nil, text)), want)
	}
}

func TestErrorTallyIgnoresEmptyErrorsAndAbortsAndRanksByCount(t *testing.T) {
	var all errorTally
	for _, text := range []string{"", "busy", "no leader", "no leader"} {
		all.add(&history.Op{Outcome: history.Fail, Error: text})
	}
	all.add(&history.Op{Outcome: history.Fail, Error: history.ErrAborted.Error()})
	assertEqual(t, "errors", all.mostCommon(), []run.ClientError{
		{Outcome: "fail", Text: "no leader", Count: 2},
		{Outcome: "fail", Text: "busy", Count: 1},
	})
}

func TestNumberOfDistinctClientErrorMessagesKeptIsBounded(t *testing.T) {
	var all errorTally
	for i := range maxErrorTexts + 1 {
		// The texts differ in a letter, because numbers are ignored.
		all.add(&history.Op{Outcome: history.Fail, Error: string('a' + rune(i))})
	}
	assertEqual(t, "distinct errors", len(all.byText), maxErrorTexts)
}
