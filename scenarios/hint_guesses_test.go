package scenarios

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/plan"
)

// scenarioWithFault returns a scenario whose timeline has the given list item, which starts with "- ".
func scenarioWithFault(item string) string {
	return "version: 1\nname: x\ntimeline:\n  baseline: 3s\n  recovery: 2s\n  faults:\n" + item + "\n"
}

// checkCorrectedEntry checks that the scenario with the entry guess has one error, that the error shows the entry
// want, and that the scenario with want is valid.
func checkCorrectedEntry(t *testing.T, scenarioWith func(entry string) string, guess, want string) {
	t.Helper()
	errs := parseErrors(scenarioWith(guess))
	if len(errs) != 1 || errs[0].Corrected != want {
		t.Errorf("%s: want one error with the entry\n%s\ngot\n%v", guess, want, errs)
	}
	if errs := parseErrors(scenarioWith(want)); errs != nil {
		t.Errorf("%s is invalid: %v", want, errs)
	}
}

func TestFaultInTheFormatOfAnotherToolGetsOneErrorWithTheCorrectedEntry(t *testing.T) {
	scenarioWith := func(item string) string { return scenarioWithFault("  " + strings.ReplaceAll(item, "\n", "\n  ")) }
	for guess, want := range map[string]string{
		"{type: disk.delay, on: leader, add: 5ms, for: 3s}": "" +
			"{at: 5s, for: 3s, disk.delay: {on: leader, add: 5ms}}",
		"{at: 0s, for: 3s, cpu.throttle: {on: n1, limit: 20%}}":  "{at: 0s, for: 3s, cpu.quota: {on: n1, percent: 20%}}",
		"{at: 0s, for: 3s, partition: leader}":                   "{at: 0s, for: 3s, net.partition: {isolate: leader}}",
		"{at: 1s, until: 4s, disk.delay: {on: n1, amount: 5ms}}": "{at: 1s, for: 3s, disk.delay: {on: n1, add: 5ms}}",
		"kill the primary": "{at: 5s, process.kill: {on: leader, restart: 3s}}",
		"{kind: NetworkChaos, action: delay, selector: n1, duration: 9s, delay: {latency: 90ms, jitter: 9ms}}": "" +
			"{at: 5s, for: 9s, net.delay: {from: n1, add: 90ms, jitter: 9ms}}",
		"{name: mine, at: 0s, for: 3s, from: n1, loss: 5%}": "" +
			"{name: mine, at: 0s, for: 3s, net.loss: {from: n1, percent: 5%}}",
		"{at: 0s, for: 3s, type: latency, from: n1, attributes: {latency: 100, jitter: 50}}": "" +
			"{at: 0s, for: 3s, net.delay: {from: n1, add: 100ms, jitter: 50ms}}",
		"{start: 10s, duration: 30s, net.delay: {src: followers, dst: leader, delay: 100ms, jitter: 10ms}}": "" +
			"at: 10s\n  for: 30s\n  net.delay: {from: followers, to: leader, add: 100ms, jitter: 10ms}",
	} {
		checkCorrectedEntry(t, scenarioWith, "- "+guess, "- "+want)
	}
}

func TestSectionInTheFormatOfAnotherToolGetsOneErrorWithTheCorrectedSection(t *testing.T) {
	scenarioWith := func(section string) string {
		return scenarioWithFault("  - {at: 0s, for: 3s, process.kill: {on: n1}}") + section
	}
	for guess, want := range map[string]string{
		"target: postgres": "" +
			"target:\n  kind: exec\n  client: postgres\n  port: 5432\n  command: postgres -D {data}",
		"target: {type: etcd, replicas: 3}":              "target: {kind: etcd, nodes: 3}",
		"workload: {rps: 100}":                           "workload: {load: {rate: 100/s}}",
		"workload: {mix: {reads: 90, writes: 10}}":       "workload: {mix: {get: 90%, put: 10%}}",
		`thresholds: {http_req_duration: ["p(95)<200"]}`: `expect: ["p95 < 200ms"]`,
	} {
		checkCorrectedEntry(t, scenarioWith, guess, want)
	}
	checkCorrectedEntry(t, func(items string) string { return scenarioWith("expect:\n" + items) },
		"- recovers within 5s and availability > 99.9%", "- time_to_recover(f1) < 5s\n- errors < 0.1%")
}

func TestValueInTheNotationOfAnotherToolGetsOneErrorWithTheCorrectedEntry(t *testing.T) {
	scenarioWith := func(item string) string { return scenarioWithFault("  " + item) }
	for _, tt := range []struct{ guess, want string }{
		{"disk.error: {on: n1, errno: 5, percent: 9%}", "disk.error: {on: n1, errno: EIO, percent: 9%}"},
		{"gc.pause: {on: n1, length: 9ms, interval: 1s}", "gc.pause: {on: n1, length: 9ms, every: 1s}"},
		{"gc.pause: {on: n1, duration: 9ms, period: 1s}", "gc.pause: {on: n1, length: 9ms, every: 1s}"},
		{"gc.pause: {on: n1, length: 9ms, frequency: 1s}", "gc.pause: {on: n1, length: 9ms, every: 1s}"},
		{"process.kill: node2", "process.kill: {on: n2}"},
		{"process.kill: {on: n1, signal: SIGTERM}", "process.term: {on: n1}"},
		{"net.partition: random-halves", `net.partition: {split: "minority | majority"}`},
		{"net.delay: {from: n1, add: 9ms 2ms}", `net.delay: {from: n1, add: "9ms ± 2ms"}`},
		{"netem: loss 10%", "net.loss: {from: leader, to: followers, percent: 10%}"},
		{"clock.skew: {on: n1, add: -10m}", "clock.skew: {on: n1, add: 10m, direction: back}"},
		{"stress-cpu: {on: n1, workers: 2}", "cpu.contend: {on: n1, burners: 2}"},
		{"disk.delay: {on: n1, add: 5ms, methods: [write]}", "disk.delay: {on: n1, add: 5ms, op: write}"},
	} {
		checkCorrectedEntry(t, scenarioWith, "- {at: 0s, for: 5s, "+tt.guess+"}", "- {at: 0s, for: 5s, "+tt.want+"}")
	}
	checkCorrectedEntry(t, scenarioWith, `- {at: "00:00:05", for: 3s, process.kill: {on: n1}}`,
		"- {at: 5s, for: 3s, process.kill: {on: n1}}")
}

func TestFieldOfAnotherToolGetsOneErrorThatSaysWhatToWrite(t *testing.T) {
	const kill = "  - {at: 0s, for: 3s, process.kill: {on: n1}}\n"
	for _, tt := range []struct{ text, want string }{
		{
			kill + "workload: {stages: [{duration: 10s, target: 100}, {duration: 20s, target: 500}]}",
			"load: [{at: 0s, for: 10s, rate: 100/s}, {at: 10s, for: 20s, rate: 500/s}]",
		},
		{kill + "stages: 3", "write timeline.load"},
		{kill + "workload: {load: {rate: 600, timeUnit: 1m}}", "workload: {load: {rate: 10/s}}"},
		{kill + "expect: [linearizable]\nthresholds: {http_req_duration: [p(95)<200]}", `[linearizable, "p95 < 200ms"]`},
		{kill + "time-limit: 60", "timeline.repeat: 1m"},
		{kill + "colour: red", "remove it"},
		{kill + "target: kafka", "write kind: exec with its command (brownout init --example"},
		{kill + "target: {nodes: [a, b, c, d, e]}", "target: {nodes: 5}"},
		{kill + "workload: list-append", "if you mean {kind: txn}: kvserver does not support"},
		{`  - {at: 0s, for: 3s, cron: "@every 10s", process.kill: {on: n1}}`, "repeat: {for: 1m, every: 10s}"},
		{"  - {at: 0s, for: 3s, net.delay: {from: n1, add: 5ms, direction: both}}", "a second fault that swaps them"},
		{"  - {at: 0s, for: 3s, process.kill: n9}", "if you mean {on: n9}: there is no n9"},
	} {
		errs := parseErrors(scenarioWithFault(tt.text))
		if len(errs) != 1 || !strings.Contains(errs[0].Hint+errs[0].Corrected, tt.want) {
			t.Errorf("%s: want one error with %q, got\n%v", tt.text, tt.want, errs)
		}
	}
}

func TestEntryThatNoCorrectionCanKeepWholeIsNotCorrected(t *testing.T) {
	const kill = "  - {at: 0s, for: 3s, process.kill: {on: n1}}\n"
	for text, wantHint := range map[string]string{
		"  - {action: pod-kill, gracePeriod: 0, at: 0s, duration: 5s}":           "valid fields",
		"  - {at: 0s, for: 3s, type: disk.delay, action: zzz, on: n1, add: 5ms}": "valid fields",
		"  - {at: 0s, for: 3s, gc.pause: {on: n1, duration: 9ms, colour: red}}":  "valid fields",
		"  - {at: 0s, for: 3s, profile: {ramp: 1s}, net.reset: {from: n1}}":      "no profile",
		kill + "target: {kind: redis, port: 6379}":                               "remove port",
		kill + "stages: [{duration: 9s, target: 9, colour: red}]":                "timeline.load",
	} {
		printed := parseErrors(scenarioWithFault(text)).Error()
		if strings.Contains(printed, "Corrected") || !strings.Contains(printed, wantHint) {
			t.Errorf("want %q and no corrected entry, got\n%s", wantHint, printed)
		}
	}
}

func TestCorrectedFaultOfEveryKindKeepsEachValueThatTheUserWrote(t *testing.T) {
	extras := []struct{ key, value string }{{"colour", "teal"}, {"period", "1700ms"}, {"interval", "1700ms"}}
	for i, k := range plan.Kinds {
		extra := extras[i%len(extras)]
		selector := map[bool]string{true: "node", false: "dst"}[k.SelectorForm == plan.OnNodes]
		fault := fmt.Sprintf("  - {at: 0s, for: 4s, %s: {%s: n2, %s: %s}}", k.Name, selector, extra.key, extra.value)

		for _, e := range parseErrors(scenarioWithFault(fault)) {
			keepsAll := strings.Contains(e.Corrected, "n2") && strings.Contains(e.Corrected, extra.value)
			if e.Corrected != "" && !keepsAll {
				t.Errorf("the correction drops a value:\n%v", e)
			}
		}
	}
}

func TestUnknownFieldsWithoutACorrectionListTheValidFieldsOnceAndBriefly(t *testing.T) {
	errs := parseErrors(scenarioWithFault("  - {at: 0s, for: 3s, colour: red, shape: round, process.kill: {on: n1}}\n" +
		"  - {at: 4s, for: 3s, smell: sweet, process.kill: {on: n1}}"))
	printed := errs.Error()
	if len(errs) != 2 || strings.Count(printed, "valid fields") != 1 || strings.Contains(printed, "net.delay") ||
		strings.Contains(printed, "Corrected") {
		t.Errorf("got\n%s", printed)
	}
}

func TestFaultInAnotherFormatThatCannotBeCorrectedGetsOneErrorWithTheObstacle(t *testing.T) {
	errs := parseErrors(scenarioWithFault("  - {type: disk.delay, on: n9, add: 5ms, for: 3s}"))
	const want = "if you mean the key disk.delay: there is no n9"
	if len(errs) != 1 || !strings.HasPrefix(errs[0].Hint, want) || errs[0].Corrected != "" {
		t.Errorf("got %v, want the hint %q", errs, want)
	}
}

func TestCorrectedEntryShowsVariablesInsteadOfTheirValues(t *testing.T) {
	t.Setenv("VICTIM", "n2")
	errs := parseErrors(scenarioWithFault(`  - {at: 0s, for: 3s, kill: {node: "${VICTIM}"}}`))
	if len(errs) != 1 || errs[0].Corrected != `- {at: 0s, for: 3s, process.kill: {on: "${VICTIM}"}}` {
		t.Errorf("got %v", errs)
	}
}

func TestCorrectedEntryMasksSecrets(t *testing.T) {
	errs := parseErrors("version: 1\nname: x\ntimeline: {baseline: 1s}\n" +
		"target: {type: redis, auth: {password: correct-horse-staple}}\n")
	if printed := errs.Error(); !strings.Contains(printed, "Corrected") || strings.Contains(printed, "horse") {
		t.Errorf("got\n%s", printed)
	}
}

func TestCorrectionSaysWhatItInventsOrAssumes(t *testing.T) {
	for entry, want := range map[string]string{
		"{at: 0s, for: 5s, process.pause: {on: n1, every: 1s}}":              "length: 20ms (an example value)",
		"{at: 0s, for: 5s, disk.delay: {on: n1}}":                            "add: 20ms (an example value)",
		"{for: 5s, process.kill: {on: n1}}":                                  "at: 5s (an example value)",
		"{at: 0s, for: 5s, net.delay: {on: n1, add: 5ms}}":                   "only the traffic that these nodes send",
		"{at: 0s, for: 5s, type: disk.delay, on: n1, add: 100}":              "assumes that 100 means 100ms",
		"{at: 0s, for: 5s, type: disk.delay, on: n1, amount: 5ms}":           "assumes that amount means add",
		"{at: 0s, for: 5s, name: slow, type: disk.delay, on: n1, add: 20ms}": "{name: slow, at: 0s",
		"{at: 0s, for: 1m, gc.pause: {on: n1}}":                              "length of one gc.pause: 1m is more",
	} {
		if errs := parseErrors(scenarioWithFault("  - " + entry)); !strings.Contains(errs.Error(), want) {
			t.Errorf("%s: want %q, got %v", entry, want, errs)
		}
	}
}

func TestSinglePauseWithoutALengthLastsAsLongAsItsFault(t *testing.T) {
	for _, kind := range []string{"process.pause", "gc.pause", "memory.stall"} {
		for params, want := range map[string]string{"{on: n1}": "4s", "{on: n1, length: 2s}": "2s"} {
			s, err := Parse([]byte(scenarioWithFault("  - {at: 0s, for: 4s, "+kind+": "+params+"}")), "x.yaml")
			if err != nil {
				t.Fatal(err)
			}
			if got := s.Timeline.Faults[0].Params.Duration("length"); got.String() != want {
				t.Errorf("%s: %s lasts for %v, want %s", kind, params, got, want)
			}
		}
	}
}

func TestCorrectionNeverChangesTheMeaningSilently(t *testing.T) {
	for added, want := range map[string]string{
		"timeout: 5m":                       "limits each request",
		"timeout: 5m\nworkload: {kind: kv}": "--for",
		"clients: 5":                        "(workload.load.clients: ",
		"  repeat: 3":                       "not a count",
		"  repeat: {times: 30}":             "not a count",
		"expect: [errors < 0.5]":            "is a guess; if you mean 0.5%",
		"  - {id: slow, at: 2s, for: 1s, process.pause: {on: n2}}": "name: slow",
	} {
		errs := parseErrors(scenarioWithFault("  - {at: 0s, for: 1s, process.pause: {on: n1}}") + added)
		if !strings.Contains(errs.Error(), want) {
			t.Errorf("%s: want %q in\n%v", added, want, errs)
		}
	}
}
