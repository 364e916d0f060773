package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// mixedStyleScenario is a scenario that mixes many YAML styles: block and flow syntax, quotes, comments and an empty
// field.
const mixedStyleScenario = `# a comment stays
version: 1
name: "styled" # and this one
target:
    kind: kvserver   # four spaces
    nodes: 3
    config: {}
workload:
  keys:
  load: closed
  mix: {get: 50%,
        put: 50%}
timeline:
  warmup: 1s
  faults:
    - {at: 0s, for: 3s, disk.delay: {on: "one follower", add: 20ms}}
    - at: 1s
      for: 2s
      net.partition:
        split: "n1 | n2,n3"
    # the end
  recovery: 1s
expect:
  - linearizable
  - >-
    no acknowledged
    write is lost
`

func TestCommandLineOverridesLeaveTheRestOfTheFileUnchanged(t *testing.T) {
	for _, tt := range []struct {
		name     string
		set      []string
		old, new string // the overrides must replace the text old with the text new
	}{
		{"a value", []string{"target.nodes=5"}, "nodes: 3", "nodes: 5"},
		{"a quoted value", []string{"name=other"}, `name: "styled"`, "name: other"},
		{"a value that needs quotes", []string{"timeline.faults[1].net.partition.split=n1,n2 | n3"}, `"n1 | n2,n3"`, `"n1,n2 | n3"`},
		{"value in a flow mapping", []string{"timeline.faults[0].disk.delay.add=5ms"}, "20ms", "5ms"},
		{"quoted value in a flow mapping", []string{"timeline.faults[0].disk.delay.on=n2"}, `"one follower"`, "n2"},
		{"new field in a flow mapping", []string{"timeline.faults[0].disk.delay.op=write"}, "disk.delay: {on", "disk.delay: {op: write, on"},
		{"new field in an empty flow mapping", []string{"target.config.log=bolt"}, "config: {}", "config: {log: bolt}"},
		{"new field in a block mapping", []string{"timeline.baseline=2s"}, "  warmup: 1s", "  baseline: 2s\n  warmup: 1s"},
		{"new field in a list item", []string{"timeline.faults[1].net.partition.one_way=true"}, "        split:", "        one_way: true\n        split:"},
		{"new top-level field", []string{"seed=9"}, "version: 1", "seed: 9\nversion: 1"},
		{"new field in a new mapping", []string{"network.delay=1ms"}, "version: 1", "network: {delay: 1ms}\nversion: 1"},
		{"same field overridden twice", []string{"seed=8", "seed=9"}, "version: 1", "seed: 9\nversion: 1"},
		{"two lines added", []string{"seed=9", "timeline.baseline=2s"}, "version: 1", "seed: 9\nversion: 1"},
		{"value for an empty field", []string{"workload.keys={count: 7}"}, "keys:", "keys: {count: 7}"},
		{"flow mapping that spans two lines", []string{"workload.mix={put: 100%}"}, "{get: 50%,\n        put: 50%}", "{put: 100%}\n"},
		{"whole block mapping", []string{"timeline.faults[1].net.partition={from: leader}"}, "net.partition:\n        split: \"n1 | n2,n3\"", "net.partition: {from: leader}\n"},
		{"scalar list item", []string{"expect[0]=errors in recovery = 0"}, "- linearizable", `- "errors in recovery = 0"`},
		{"a list", []string{"timeline.faults[0]={at: 1s, process.kill: {on: n1, restart: 1s}}"}, `{at: 0s, for: 3s, disk.delay: {on: "one follower", add: 20ms}}`, "{at: 1s, process.kill: {on: n1, restart: 1s}}"},
	} {
		src := strings.Replace(mixedStyleScenario, "  keys:\n", "  keys: {}\n", 1)
		if strings.Contains(tt.name, "empty field") {
			src = mixedStyleScenario
		}
		_, got, err := parse([]byte(src), "x.yaml", tt.set)
		if err != nil {
			t.Errorf("%s: --set %q: %v", tt.name, tt.set, err)
			continue
		}
		want := strings.Replace(src, tt.old, tt.new, 1)
		if len(tt.set) > 1 && tt.name == "two lines added" {
			want = strings.Replace(want, "  warmup: 1s", "  baseline: 2s\n  warmup: 1s", 1)
		}
		if diff := cmp.Diff(want, string(got)); diff != "" {
			t.Errorf("%s: --set %q\n%s", tt.name, tt.set, diff)
		}
		if _, err := Parse(got, "x.yaml"); err != nil {
			t.Errorf("%s: the text with overrides does not parse: %v", tt.name, err)
		}
	}
}

func TestCommandLineOverridesReplaceValuesBeforeTrailingSpace(t *testing.T) {
	const source = "version: 1\nname: %s\ntimeline: {baseline: 1s}\n"
	for _, after := range []string{" ", "    ", "\t", "  # comment", " \n"} {
		for _, value := range []string{"a", "a-a-a", `"a"`, "'a'"} {
			_, got, err := parse(fmt.Appendf(nil, source, value+after), "x.yaml", []string{"name=other"})
			if want := fmt.Sprintf(source, "other"+after); err != nil || string(got) != want {
				t.Errorf("%q: got %q, error %v", value+after, got, err)
			}
		}
	}
}

func TestCommandLineOverridesPreserveOriginalLineNumbers(t *testing.T) {
	src := strings.Replace(mixedStyleScenario, "  keys:\n", "  keys: {}\n", 1)
	s, _, err := parse([]byte(src), "x.yaml", []string{"seed=9", "timeline.baseline=2s"})
	if err != nil {
		t.Fatal(err)
	}
	plain, err := Parse([]byte(src), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range s.Timeline.Faults {
		if f.Line != plain.Timeline.Faults[i].Line {
			t.Errorf("fault %d is on line %d, want %d", i, f.Line, plain.Timeline.Faults[i].Line)
		}
	}
	_, _, err = parse([]byte(strings.Replace(src, "recovery: 1s", "recovry: 1s", 1)), "x.yaml", []string{"seed=9"})
	if want := "x.yaml:22:3  unknown field"; err == nil || !strings.HasPrefix(err.Error(), want) ||
		!strings.Contains(err.Error(), ">   22 |") {
		t.Errorf("%v, want %s", err, want)
	}
}

func TestInvalidCommandLineOverridesAreRejected(t *testing.T) {
	for _, tt := range []struct{ set, want string }{
		{"seed", "--set seed  expected PATH=VALUE"},
		{"=5", "expected PATH=VALUE"},
		{"workload.laod.rate=5/s", `--set workload.laod.rate=5/s  workload has no field "laod" — did you mean "load"?`},
		{"rate=5/s", `a scenario has no field "rate" — did you mean "workload.load.rate"?`},
		{"load.rate=5/s", `did you mean "workload.load.rate"?`},
		{"faults[0].at=5s", `did you mean "timeline.faults[0].at"?`},
		{"timeline.faults.at=5s", "timeline.faults is a list — add an index, such as timeline.faults[0]"},
		{"timeline.faults[7].at=5s", "timeline.faults[7] does not exist: timeline.faults has 2 entries"},
		{"timeline.faults[x].at=5s", `has no entry "x" — write an index, or one of f1, f2`},
		{"timeline.faults[0].disk.dealy.add=5ms", "has no field"},
		{"timeline.faults[0].net.delay.add=5ms", "timeline.faults[0] is disk.delay, not net.delay"},
		{"timeline.faults[0].follow=role", `did you mean "timeline.faults[0].disk.delay.follow"?`},
		{"timeout=5m", "limits each request"},
		{"timeline.repeat.every=9s", "--set timeline.repeat.every=9s  repeat has no for"},
		{"seed.x=1", "seed is a value and has no fields"},
		{"target.nodes=many", `--set target.nodes=many  "many" is not an integer`},
		{"target.nodes=", "not an integer"},
		{"timeline.faults[0].disk.delay.add=5", "--set timeline.faults[0].disk.delay.add=5  5 has no unit; write 5ms"},
		{"target.nodes=2", "x.yaml:20:16  there is no n3"},
		{"workload.mix={put: 90%}", "sum to 90%"},
		{"workload.mix={put: 90%", "mapping"},
		{"expect[0]=linearisable", `--set expect[0]=linearisable  unexpected "linearisable"`},
	} {
		src := strings.Replace(mixedStyleScenario, "  keys:\n", "  keys: {}\n", 1)
		_, _, err := parse([]byte(src), "x.yaml", []string{tt.set})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("--set %s: %v\nwant %s", tt.set, err, tt.want)
		}
	}
}

// FuzzOverride checks that no override causes a panic, that the text with the override parses to the same scenario, and
// that applying the override again changes nothing.
func FuzzOverride(f *testing.F) {
	for _, set := range []string{
		"target.nodes=5", "name=other", "timeline.faults[1].net.partition.split=n1 | n2", "network.delay=1ms",
		"workload.mix={put: 100%}",
		"expect[0]=errors in recovery = 0", "timeline.faults[0]={at: 1s, process.kill: {on: n1, restart: 1s}}",
		"timeline.faults[0].disk.delay.op=all",
		"timeline.faults=[]", "seed=", "workload.keys.dist=zipf 1.1", "[0]=1", "a..b=[{", "timeline.warmup=\"1s\"",
	} {
		f.Add(set)
	}
	src := strings.Replace(mixedStyleScenario, "  keys:\n", "  keys: {}\n", 1)
	f.Fuzz(func(t *testing.T, set string) {
		began := time.Now()
		s, text, err := parse([]byte(src), "x.yaml", []string{set})
		if d := time.Since(began); d > 10*time.Second {
			t.Fatalf("--set %q took %v", set, d)
		}
		if err != nil {
			return
		}
		again, err := Parse(text, "x.yaml")
		if err != nil {
			t.Fatalf("--set %q leaves what does not parse: %v\n%s", set, err, text)
		}
		twice, _, err := parse(text, "x.yaml", []string{set})
		if err != nil {
			t.Fatalf("--set %q a second time: %v", set, err)
		}
		for _, other := range []*Scenario{again, twice} {
			if diff := cmp.Diff(withoutPositions(s), withoutPositions(other)); diff != "" {
				t.Fatalf("--set %q:\n%s", set, diff)
			}
		}
	})
}

// withoutPositions returns a copy of s without its hash and without the positions of its faults and expectations.
func withoutPositions(s *Scenario) Scenario {
	m := *s
	m.Hash = ""
	m.Timeline.Faults = append([]Fault(nil), s.Timeline.Faults...)
	for i := range m.Timeline.Faults {
		m.Timeline.Faults[i].Line = 0
	}
	m.Expect = nil
	for _, e := range s.Expect {
		m.Expect = append(m.Expect, Expectation{Text: e.Text})
	}
	return m
}
