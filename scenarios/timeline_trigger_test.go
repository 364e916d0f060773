package scenarios

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

// TestEventTriggeredFaultsGetADefaultTimeoutAndDuration checks the default trigger timeout and node downtime of faults
// that wait for an event.
func TestEventTriggeredFaultsGetADefaultTimeoutAndDuration(t *testing.T) {
	for entry, want := range map[string]struct {
		when          string
		start, length time.Duration
	}{
		`{when: {on: leader, op: rename, file: "*.snap", nth: 2}, power.loss: {on: leader}}`: {
			`before rename #2 of "*.snap" on leader`, 0, time.Second,
		},
		`{when: {on: n2, log: "sending snapshot"}, for: 5s, net.partition: {isolate: n2}}`: {
			`log line "sending snapshot" on n2`, 0, 5 * time.Second,
		},
		`{when: {on: n1, function: "backend.defragdb"}, process.kill: {on: n1}}`: {
			"call of backend.defragdb on n1", 0, time.Second,
		},
		`{when: {on: n1, op: write, tearable: true, hold: after, delay: 200ms}, disk.torn: {on: n1}}`: {
			"after tearable write on n1, delayed by 200ms", 0, time.Second,
		},
		`{at: 2s, when: {on: all, op: all, hold: after}, process.kill: {on: n1, restart: 9ms}}`: {
			"after any operation on all", 2 * time.Second, 9 * time.Millisecond,
		},
	} {
		s, err := Parse([]byte(strings.Replace(smallScenario, smallScenarioFault, entry, 1)), "x.yaml")
		var p *plan.Plan
		if err == nil {
			p, err = resolve(s, 1, "v0", describeNoOps)
		}
		if err != nil {
			t.Errorf("%s: %v", entry, err)
			continue
		}
		f, phase := p.Faults[0], p.Phases[2]
		if f.When.String() != want.when || f.When.Within != defaultTriggerTimeout ||
			f.Start != phase.Start+want.start ||
			f.End != f.Start+want.length || phase.End <= f.End {
			t.Errorf("%s: when %s within %v, from %v to %v in %+v", entry, f.When, f.When.Within, f.Start, f.End, phase)
		}
	}
}

func TestInvalidFaultTriggersAndFilePatternsAreRejected(t *testing.T) {
	const kill = ", process.kill: {on: n1}}"
	for entry, want := range map[string]string{
		"{when: {on: n1}" + kill:                                              "names no event",
		"{when: {log: x}" + kill:                                              "when has no on",
		"{when: {on: n9, log: x}" + kill:                                      "n9",
		"{when: {on: n1, op: fsync, log: x}" + kill:                           "2 kinds of event",
		"{when: {on: n1, log: x, hold: after}" + kill:                         "only to file operations",
		`{when: {on: n1, log: "("}` + kill:                                    "missing closing )",
		`{when: {on: n1, file: "[a"}` + kill:                                  "not a valid glob",
		"{when: {on: n1, file: /data/db}" + kill:                              `as in "db"`,
		"{when: {on: n1, op: fsync, after: true}" + kill:                      "write hold: after",
		"{when: {on: n1, op: fsync, tearable: true}" + kill:                   "only to writes",
		"{for: 1s" + kill:                                                     "has no at",
		"{at: 0s, disk.damage: {on: n1, file: ../x}}":                         "not relative",
		"{at: 0s, disk.damage: {on: n1, how: truncate, bits: 2}}":             "only to how: flip",
		"{at: 0s, for: 1s, disk.hang: {on: n1, file: db, provider: seccomp}}": "provider: fuse",
	} {
		_, err := Parse([]byte(strings.Replace(smallScenario, smallScenarioFault, entry, 1)), "x.yaml")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
}

func TestActionTriggersAreResolvedAndValidatedLikeThoseOfFaults(t *testing.T) {
	const restart = ", node.restart: {on: n1}}"
	const first = "{at: 0s, leader.move: {}}, "
	for entries, want := range map[string]string{
		"{when: {on: n1, op: fsync}" + restart:                 "before fsync on n1",
		"{when: {on: n1, log: x, after: f1}" + restart:         `log line "x" on n1 after f1`,
		first + "{when: {on: n1, log: x, after: a1}" + restart: `log line "x" on n1 after a1`,
		"{when: {on: n1, log: x, after: a1}" + restart:         `"a1" is not a fault or an earlier action`,
		"{when: {on: n1}" + restart:                            "names no event",
		"{when: {on: n9, log: x}" + restart:                    "n9",
		"{for: 1s" + restart:                                   "has no at",
	} {
		s, err := Parse([]byte(strings.Replace(smallScenario, "  faults:", "  actions: ["+entries+"]\n  faults:", 1)),
			"x.yaml")
		var p *plan.Plan
		if err == nil {
			p, err = resolve(s, 1, "v0", describeNoOps)
		}
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", entries, err, want)
			}
			continue
		}
		when := p.Actions[len(p.Actions)-1].When
		if when.String() != want || when.Within < defaultTriggerTimeout || !p.HasTriggers() ||
			p.HasFileTriggers() != when.OnFile() {
			t.Errorf("%s: when %s within %v, want %q", entries, when, when.Within, want)
		}
	}
}
