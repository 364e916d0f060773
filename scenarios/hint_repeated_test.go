package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// scenarioWithRepeatedFault returns a scenario with count faults that differ only in their start.
func scenarioWithRepeatedFault(fields string, count int) string {
	var items []string
	for i := range count {
		items = append(items, fmt.Sprintf("  - {at: %ds, %s}", 5*i, fields))
	}
	return scenarioWithFault(strings.Join(items, "\n"))
}

// Allocations stand for the work, because their number does not depend on the host's speed.
func TestRepeatedMistakeGetsItsFirstCorrectionWithBoundedWork(t *testing.T) {
	const valid = "for: 10s, disk.delay: {on: leader, add: 5ms}"
	const count = 500
	limit := 15 * testing.AllocsPerRun(1, func() { parseErrors(scenarioWithRepeatedFault(valid, count)) })

	for _, mistake := range []string{
		"fro: 10s, disk.delay: {on: leader, add: 5ms}",
		"for: 10s, disk.delay: {on: laeder, add: 5ms}",
		"disk.delay: {on: leader, add: 5ms}",
	} {
		var errs Errors
		allocations := testing.AllocsPerRun(1, func() { errs = parseErrors(scenarioWithRepeatedFault(mistake, count)) })
		if len(errs) != count || errs[0].Corrected != "- {at: 0s, "+valid+"}" {
			t.Errorf("%s: got %d errors:\n%v", mistake, len(errs), errs)
		}
		if allocations > limit {
			t.Errorf("%s: %.0f allocations, want at most %.0f", mistake, allocations, limit)
		}
	}
}

func TestFaultInheritsNothingFromTheOneBefore(t *testing.T) {
	s, err := Parse([]byte(scenarioWithFault(`
  - {for: 4s, when: {on: n1, log: a, nth: 2}, name: first, net.delay: {from: n1, to: n2, add: 5ms, jitter: 1ms}}
  - {for: 4s, when: {on: n2, log: b}, net.delay: {from: n3, add: 7ms}}
  - {at: 10s, for: 4s, profile: {flap: 1s, duty: 20%}, net.delay: {from: n1, add: 5ms}}
  - {at: 20s, for: 4s, profile: {ramp: 2s}, net.delay: {from: n1, add: 5ms}}`)), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}

	f := s.Timeline.Faults
	if f[0].When.Log != "a" || f[0].Params.Duration("add") != 5*time.Millisecond || f[2].Profile.Flap != time.Second {
		t.Errorf("a later fault has overwritten an earlier one: %+v", f)
	}
	if f[1].Name != "" || f[1].To != "" || f[1].When.Nth == 2 || f[2].When != nil || f[3].Profile.Duty != 0 {
		t.Errorf("a fault has a value of an earlier one: %+v", f)
	}
}
