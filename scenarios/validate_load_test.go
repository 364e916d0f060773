package scenarios

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"brownout/internal/workload"
)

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
