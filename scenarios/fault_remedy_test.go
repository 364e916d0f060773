package scenarios

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/target"
)

// targetsOfEachKind returns a target in YAML for each target kind except compose. The exec target is a program with
// minimal capabilities.
func targetsOfEachKind() (out []string) {
	for _, name := range target.Names() {
		if name == "exec" {
			name += ", nodes: 1, command: /bin/store, port: 7000, client: [/bin/client], ready: {command: /bin/true}"
		}
		if name != "compose" { // compose needs files, and supports the same faults as exec
			out = append(out, "{kind: "+name+"}")
		}
	}
	return out
}

// An editableFault is a fault of the timeline, stored as the text of its YAML fields so that a test can edit them.
type editableFault struct {
	kind   string
	fields map[string]string
}

// hintEditRegexp matches one edit in a hint: either "no FIELD" or "FIELD: VALUE".
var hintEditRegexp = regexp.MustCompile(`no (\w+)|(\w+): (\{[^}]*\}|"[^"]*"|every pair|[^ ,]+)`)

// withEdits returns a copy of e with the edits that a user would make after reading hint.
func (e editableFault) withEdits(hint string) editableFault {
	fields := map[string]string{}
	maps.Copy(fields, e.fields)
	for _, m := range hintEditRegexp.FindAllStringSubmatch(hint, -1) {
		if delete(fields, m[1]); m[2] != "" {
			fields[m[2]] = m[3]
		}
	}
	return editableFault{e.kind, fields}
}

// parseErrors parses a scenario that has the given target and the single fault e, and returns the errors.
func (e editableFault) parseErrors(target string) Errors {
	outer, inner := []string{"at: 0s"}, []string{}
	for _, name := range slices.Sorted(maps.Keys(e.fields)) {
		if field := name + ": " + e.fields[name]; name == "for" || name == "profile" {
			outer = append(outer, field)
		} else {
			inner = append(inner, field)
		}
	}
	src := fmt.Sprintf("version: 1\nname: x\ntarget: %s\ntimeline: {baseline: 1s, faults: [{%s, %s: {%s}}]}\n",
		target, strings.Join(outer, ", "), e.kind, strings.Join(inner, ", "))
	_, err := Parse([]byte(src), "x.yaml")
	errs, _ := errors.AsType[Errors](err)
	return errs
}

// TestEachSuggestedCorrectionMakesAnInvalidFaultValid applies every alternative in the hint for a rejected fault.
func TestEachSuggestedCorrectionMakesAnInvalidFaultValid(t *testing.T) {
	kv, exec := "{kind: kvserver}", targetsOfEachKind()[slices.Index(target.Names(), "exec")]
	for _, tt := range []struct{ target, kind, words string }{
		{kv, "disk.delay", "on: n1, add: 30s"},
		{kv, "disk.delay", "for: 2s, on: n1, add: 30s"},
		{kv, "disk.delay", "for: 2s, on: n1, add: 3ms, jitter: 4s"},
		{kv, "disk.delay", "for: 2s, on: n1, add: 1500us, op: write, provider: dm-delay"},
		{kv, "disk.error", "for: 2s, on: n1, percent: 5%, errno: EROFS, op: open, provider: dm-flakey"},
		{"{kind: etcd, disk: plain}", "disk.iops", "for: 2s, on: n1, limit: 1, provider: io.max"},
		{kv, "disk.hang", "for: 2s, on: n1, each: 40s"},
		{kv, "net.delay", "for: 2s, from: n1, add: 3ms, jitter: 9ms, dist: pareto"},
		{kv, "net.delay", "for: 2s, from: n1, add: 1900ms"},
		{kv, "net.delay", "for: 2s, profile: {flap: 1s}, from: n1, add: 900ms"},
		{kv, "net.delay", "for: 2s, from: n1, add: 9ms, jitter: 1ms, order: keep, provider: netem"},
		{kv, "net.reorder", "for: 2s, from: n1, percent: 5%, add: 9s"},
		{kv, "net.loss", "for: 2s, from: n1, percent: 93%, burst: 2"},
		{kv, "net.rate", "for: 2s, from: n1, limit: 9kbit/s, queue_time: 1ms"},
		{kv, "net.partition", "for: 2s"},
		{kv, "net.partition", "for: 1s, profile: {ramp: 1s}, from: n1"},
		{exec, "net.partition", "for: 2s"},
		{exec, "net.loss", "for: 2s, percent: 5%"},
		{exec, "cpu.quota", "for: 2s, percent: 5%"},
		{kv, "cpu.quota", "for: 2s, on: n1, percent: 90%, period: 2ms, provider: freezer2"},
		{kv, "cpu.steal", "for: 2s, on: n1, percent: 1%, burst: 200ms"},
		{kv, "memory.stall", "for: 2s, on: n1, length: 100ms, every: 1s, provider: cgroup2"},
		{kv, "process.pause", "on: n1, length: 20s, every: 30s"},
		{kv, "process.pause", "for: 3s, on: n1, length: 2s, every: 2500ms, dist: pareto"},
		{kv, "process.pause", "for: 3s, on: n1, length: 2s, every: 1s"},
		{kv, "process.kill", "on: n1"},
		{kv, "process.kill", "for: 1s, on: n1, restart: 9m"},
		{kv, "process.crashloop", "for: 1s, on: n1, every: 2s"},
		{kv, "process.restart", "for: 1s, on: n1, age: 3s"},
		{kv, "process.restart", "for: 1s, on: n1, data: older"},
		{kv, "clock.skew", "for: 1s, on: n1, rate: 100%, direction: back"},
		{kv, "lock.convoy", "for: 2s, on: n1, hold: 1s, contenders: 200"},
		{"{kind: kvserver, config: {codec: json}}", "codec.switch", "for: 2s, on: n1"},
		{"{kind: kvserver, config: {lock: lockfree-read}}", "lock.hold", "for: 2s, on: n1, add: 1ms, which: read"},
	} {
		refused := editableFault{kind: tt.kind}.withEdits(tt.words)
		errs := refused.parseErrors(tt.target)
		if len(errs) != 1 || !strings.HasPrefix(errs[0].Hint, "write ") {
			t.Errorf("%s {%s}: want one refusal with a remedy, got: %v", tt.kind, tt.words, errs)
			continue
		}
		for alternative := range strings.SplitSeq(errs[0].Hint, ", or ") {
			if again := refused.withEdits(alternative).parseErrors(tt.target); again != nil {
				t.Errorf("%s {%s}: %q is refused too: %v", tt.kind, tt.words, alternative, again)
			}
		}
	}
}

// exampleFault returns a valid fault of kind k on n1, built from the example values that hints give for missing fields.
func exampleFault(k plan.Kind) editableFault {
	e := editableFault{kind: k.Name}.withEdits("for: 5s, on: n1")
	for _, p := range k.Params {
		if p.Required || (len(k.OneOf) > 0 && p.Name == k.OneOf[0]) {
			e.fields[p.Name] = paramExample(p)
		}
	}
	return e
}

// TestUnsupportedFaultErrorSuggestsSupportedFaults checks that the error names other faults, and that the target
// supports each of them.
func TestUnsupportedFaultErrorSuggestsSupportedFaults(t *testing.T) {
	for _, target := range targetsOfEachKind() {
		for _, k := range plan.Kinds {
			if k.AdminPath == "" || k.Emulated {
				continue
			}
			errs := exampleFault(k).parseErrors(target)
			// Skip the faults that the target supports.
			if errs == nil || (k.Name == "codec.switch" && strings.Contains(target, "kvserver")) {
				continue
			}
			i := slices.IndexFunc(errs,
				func(e *Error) bool { return strings.Contains(e.Msg, "needs support from the target") })
			if i < 0 {
				t.Errorf("%s on %s: %v", k.Name, target, errs)
				continue
			}
			suggested := 0
			for _, other := range plan.Kinds {
				if !strings.Contains(errs[i].Hint, other.Name) {
					continue
				}
				suggested++
				e := exampleFault(other)
				if other.SelectorForm != plan.OnNodes {
					e = e.withEdits("no on, from: client, to: n1")
				}
				if again := e.parseErrors(target); again != nil {
					t.Errorf("%s on %s suggests %s: %v", k.Name, target, other.Name, again)
				}
			}
			if suggested == 0 {
				t.Errorf("%s on %s suggests nothing: %v", k.Name, target, errs[i])
			}
		}
	}
}

func TestJitterIsRejectedOnlyIfDelaysWouldBeNegative(t *testing.T) {
	for _, tt := range []struct {
		kind, words string
		ok          bool
	}{
		{"disk.delay", "on: n1, jitter: 4ms, dist: pareto", true},
		{"disk.delay", "on: n1, jitter: 1s, dist: pareto", true},
		{"disk.delay", "on: n1, jitter: 4ms", false},
		{"net.delay", "from: n1, jitter: 5ms, dist: pareto", true},
		{"net.delay", "from: n1, jitter: 6ms, dist: pareto", false},
		{"net.delay", "from: n1, jitter: 4ms, dist: normal", false},
	} {
		e := editableFault{kind: tt.kind}.withEdits("for: 5s, add: 3ms, " + tt.words)
		if errs := e.parseErrors("{kind: etcd}"); (errs == nil) != tt.ok {
			t.Errorf("%s {%s}: %v", tt.kind, tt.words, errs)
		}
	}
}

func TestSuggestedCorrectionsForExcessiveNetworkJitterAreValid(t *testing.T) {
	for _, fields := range []map[string]string{{"jitter": "1ms"}, {"profile": "az", "jitter": "4ms"}} {
		parse := func(e editableFault) error {
			var words []string
			for name, value := range e.fields {
				words = append(words, name+": "+value)
			}
			_, err := Parse([]byte(smallScenario+"network: {"+strings.Join(words, ", ")+"}\n"), "x.yaml")
			return err
		}
		refused := editableFault{fields: fields}
		errs, ok := errors.AsType[Errors](parse(refused))
		if !ok || errs[0].Hint == "" {
			t.Fatalf("%v: %v", fields, errs)
		}
		for alternative := range strings.SplitSeq(errs[0].Hint, ", or ") {
			if err := parse(refused.withEdits(alternative)); err != nil {
				t.Errorf("%v with %s: %v", fields, alternative, err)
			}
		}
	}
}
