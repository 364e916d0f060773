package scenarios

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"brownout/internal/workload"
)

func TestOverridePathAcceptsAListIndexAfterADot(t *testing.T) {
	s, _, err := Load("write-burst", []string{"timeline.load.0.rate=3x", "timeline.load[0].for=1s"})
	if err != nil || s.Timeline.Load[0].Factor != 3 || s.Timeline.Load[0].For.Seconds() != 1 {
		t.Fatalf("%+v, %v", s, err)
	}
}

func TestScheduledLoadChangesAndRepeatedFaultsAreExpandedInThePlan(t *testing.T) {
	const kill = "faults: [{at: 0s, process.kill: {on: leader, restart: 3s}}]"
	for timeline, want := range map[string]string{
		"load: [{at: 2s, for: 3s, rate: 10x, mix: {put: 100%}}]":             "l1 3s rate 10x, put 100%; 160 clients; ends 6s",
		"load: [{at: 8s, for: 20s, rate: 4000/s, profile: {ramp: 10s}}]":     "l1 9s rate 4000/s, ramp: 10s; 128 clients",
		"load: [{at: 0s, for: 1s, rate: 150% of max, value: 4KiB}]":          "rate 150% of max, value 4KiB",
		"load: [{at: 0s, for: 1s, rate: 0/s}, {at: 0s, for: 1s, keys: hot}]": "l1 1s rate 0/s; l2 1s hot key 90%",
		"load: [{at: 0s, for: 1s, keys: {count: 5, dist: zipf 1.2}}]":        "keys 5, zipf 1.2",
		"load: [{at: 0s, for: 1s, rate: 2x}], repeat: {for: 3s, every: 2s}":  "l1 1s rate 2x; l1.2 3s rate 2x; 32",
		kill + ", repeat: {for: 2h, every: 1m}":                              "120 faults to f1.120 1h59m1s; 16 clients; ends 2h0m1s",
		kill + ", repeat: 20s, recovery: 7s":                                 "2 faults to f1.2 11s",

		"load: [{at: 0s, for: 1s}]":                                "changes nothing",
		"load: [{at: 0s, for: 1s, rate: 10}]":                      "10/s or 10x",
		"load: [{at: 0s, for: 1s, rate: 2x, name: recovery}]":      "invalid name",
		"load: [{at: 0s, for: 1s, rate: 2x, profile: {ramp: 3s}}]": "write for: 5s",
		"load: [{at: 0s, for: 1s, mix: {put: 90%}}]":               "sum to 90%",
		"load: [{at: 0s, for: 1s, keys: {count: 101}}]":            "more than the workload's 100",
		"faults: [{at: 0s, for: 1s, load.burst: {rate: 5000/s}}]":  "write timeline.load",
		"repeat: 1h":                            "no fault, load entry or action",
		kill + ", repeat: {for: 1h, every: 2s}": "write every: 8s",
		kill + ", repeat: 2s":                   "before the first repetition",
	} {
		var got []string
		s, err := Parse([]byte("version: 1\nname: a\ntimeline: {baseline: 1s, "+timeline+"}\n"), "a.yaml")
		if err != nil {
			got = append(got, err.Error())
		} else if p, err := resolve(s, 1, "", describeNoOps); err == nil {
			for _, e := range p.Load.Entries {
				got = append(got, fmt.Sprint(e.ID, " ", e.Start, " ", e.Text()))
			}
			if n := len(p.Faults); n > 0 {
				got = append(got, fmt.Sprint(n, " faults to ", p.Faults[n-1].ID, " ", p.Faults[n-1].Start))
			}
			got = append(got, fmt.Sprint(p.Load.Clients, " clients; ends ", p.Phases[len(p.Phases)-1].End))
		}
		if all := strings.Join(got, "; "); !strings.Contains(all, want) {
			t.Errorf("%s:\n%s\nwant %q", timeline, all, want)
		}
	}
}

// TestLoadScheduleWithExcessiveRateOrTooManyZipfExponentsIsRejected checks the limits on the request rate of
// overlapping load entries, and on the number of different Zipf exponents.
func TestLoadScheduleWithExcessiveRateOrTooManyZipfExponentsIsRejected(t *testing.T) {
	const burst = "{at: 0s, for: 2s, rate: 1000x},"
	var exponents string
	for i := range 11 {
		exponents += fmt.Sprintf("{at: 0s, for: 1s, keys: zipf 1.%d1},", i)
	}
	for _, tt := range []struct{ base, entries, want string }{
		{"100/s", burst + burst + burst, "l1 and l2 overlap and make"},
		{"100/s", burst + "{at: 2s, for: 2s, rate: 1000x}", "<nil>"},
		{"100/s", burst + "{at: 0s, for: 2s, rate: 5/s}," + burst, "<nil>"},
		{"100/s", burst + "{at: 0s, for: 1s, rate: 5/s}," + burst, "l1 and l3 overlap"},
		{"5% of max", burst + burst, "of max; at most"},
		{"100/s", exponents, "11 different zipf exponents"},
	} {
		_, err := Parse(fmt.Appendf(nil, "version: 1\nname: a\nworkload: {keys: {count: 1000000}, load: {rate: %s}}\n"+
			"timeline: {baseline: 1s, load: [%s]}", tt.base, tt.entries), "a")
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s on %s: %v, want %s", tt.entries, tt.base, err, tt.want)
		}
	}
}

// TestPlanOfASlowWorkloadHashesFewerOperationsThanTheMaximum checks that the plan's hash covers the operations of the
// run, but fewer than the usual maximum.
func TestPlanOfASlowWorkloadHashesFewerOperationsThanTheMaximum(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	s, err := Parse([]byte("version: 1\nname: a\nworkload: {load: {rate: 1/min}}\n"+
		"timeline: {baseline: 1s, load: [{at: 0s, for: 10s, rate: 100/s}]}"), "a")
	if err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(s, 0, "test")
	if err != nil {
		t.Fatal(err)
	}
	if n := p.Ops.Hashed; n < 1000 || n >= workload.MaxHashedOps {
		t.Errorf("%d operations hashed; want those of the run, and fewer than usual", n)
	}
}

func TestComposeFileWithCyclesOrUnboundedInputIsRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"services: {a: {env_file: .}}":                         "is not a file of at most",
		`services: {a: {env_file: [{path: "${NOT_SET:-.}"}]}}`: "is not a file of at most",
		"services: {a: {extends: {file: ., service: b}}}":      "is not a file of at most",
		"include: [{path: [.]}]":                               "is not a file of at most",
		"include: [c.yaml]":                                    "form a cycle",
		"services: {a: {ports: [1-20000]}}":                    "port ranges",
		"x-a: &a [*a, *a]":                                     "aliases",
	} {
		if err := os.WriteFile("c.yaml", []byte("\n"+text), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := Parse([]byte("version: 1\nname: a\ntarget: {kind: compose, file: c.yaml}\ntimeline: {baseline: 1s}"),
			"a")
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "c.yaml:2:") || !strings.Contains(got, want) {
			t.Errorf("%s: %v, want %q at line 2", text, err, want)
		}
	}
}
