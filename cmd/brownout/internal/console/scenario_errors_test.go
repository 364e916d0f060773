package console

import (
	"strings"
	"testing"
	"unicode/utf8"

	"brownout/scenarios"
)

func TestScenarioErrorsFitEightyColumnsApartFromQuotedSourceLines(t *testing.T) {
	_, err := scenarios.Parse([]byte("version: 1\nname: x\ntarget: postgres\nworkload: {colour: red}\ntimeline:\n"+
		"  faults:\n    - {type: latency, from: followers, to: leader, attributes: {latency: 100}}\n"),
		"first-guesses.yaml")
	if err == nil {
		t.Fatal("the scenario is valid")
	}
	printed := "brownout: " + wrapScenarioErrors(err, err.Error())
	for line := range strings.SplitSeq(printed, "\n") {
		if utf8.RuneCountInString(line) > 80 && !strings.Contains(line, " | ") {
			t.Errorf("too wide: %s", line)
		}
	}
	if want := "net.delay: {from: followers, to: leader, add: 100ms}"; !strings.Contains(printed, want) {
		t.Errorf("%q is missing from\n%s", want, printed)
	}
}
