package scenarios

import (
	"strings"
	"testing"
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
		"{at: 0s, for: 3s, type: latency, stream: upstream, from: n1, attributes: {latency: 100, jitter: 50}}": "" +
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

func TestCorrectedEntryNamesTheFieldsThatItDropsAndInvents(t *testing.T) {
	errs := parseErrors(scenarioWithFault("  - {action: pod-kill, mode: one, at: 0s, duration: 5s}"))
	const want = "the correction leaves out mode; choose your own value for on"
	if len(errs) != 1 || errs[0].Hint != want {
		t.Errorf("got %v, want the hint %q", errs, want)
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
