package record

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
	var all ErrorTally
	for i := range ops {
		all.Add(&ops[i])
	}
	if diff := cmp.Diff(want, all.MostCommon()); diff != "" {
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
		AssertEqual(t, text, string(appendWithoutNumbers(nil, text)), want)
	}
}

func TestErrorTallyIgnoresEmptyErrorsAndAbortsAndRanksByCount(t *testing.T) {
	var all ErrorTally
	for _, text := range []string{"", "busy", "no leader", "no leader"} {
		all.Add(&history.Op{Outcome: history.Fail, Error: text})
	}
	all.Add(&history.Op{Outcome: history.Fail, Error: history.ErrAborted.Error()})
	AssertEqual(t, "errors", all.MostCommon(), []run.ClientError{
		{Outcome: "fail", Text: "no leader", Count: 2},
		{Outcome: "fail", Text: "busy", Count: 1},
	})
}

func TestNumberOfDistinctClientErrorMessagesKeptIsBounded(t *testing.T) {
	var all ErrorTally
	for i := range maxErrorTexts + 1 {
		// The texts differ in a letter, because numbers are ignored.
		all.Add(&history.Op{Outcome: history.Fail, Error: string('a' + rune(i))})
	}
	AssertEqual(t, "distinct errors", len(all.byText), maxErrorTexts)
}
