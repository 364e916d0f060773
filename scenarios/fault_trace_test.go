package scenarios

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

func TestDelayTraceFileIsParsedIntoAListOfDurations(t *testing.T) {
	read := func(trace, name string) plan.Params { return plan.Params{"trace": trace, "trace_name": name} }
	for _, tt := range []struct {
		file, words string
		want        plan.Params
		err         string
	}{
		{
			"t,lat_ms\n0s,2\n3s,5\n", "trace: '@d.csv'",
			plan.Params{"trace": "2ms, 5ms", "trace_name": "d.csv: column lat_ms", "interval_ns": int64(3e9)},
			"",
		},
		{"1,2ms\n2,0.05ms\n", "column: 2, trace: '@d.csv'", read("2ms, 50us", "d.csv: column 2"), ""},
		{"1,5\n2\n", "trace: '@d.csv', unit: ms, decimal: comma, trace_name: prod", read("1.5ms, 2ms", "prod"), ""},
		{"", "trace: '1.5, 2', unit: ms", plan.Params{"trace": "1.5ms, 2ms"}, ""},
		{"1s,2ms\n2s,3ms\n", "trace: '@d.csv'", nil, "d.csv:1: the file has several columns"},
		{
			"# us\n5\n90000\n", "trace: '@d.csv', unit: ms", nil,
			"d.csv:3: the longest delay of the trace: 1m30s is more",
		},
		{"0.05ms\n", "trace: '@d.csv'", nil, "d.csv:1: the longest delay of the trace: 50us is less than 100us"},
		{"rtt\n" + strings.Repeat("5ms\n", plan.MaxTraceEntries+1), "trace: '@d.csv'", nil, "head -n 10001"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "d.csv"), []byte(tt.file), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := Parse([]byte(strings.Replace(smallScenario, "op: fsync, add: 20ms", tt.words, 1)),
			filepath.Join(dir, "x.yaml"))
		switch {
		case tt.err != "":
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("%s: %v, want %q", tt.words, err, tt.err)
			}
		case err != nil:
			t.Errorf("%s: %v", tt.words, err)
		default:
			if diff := cmp.Diff(tt.want, s.Timeline.Faults[0].Params); diff != "" {
				t.Errorf("%s: %s", tt.words, diff)
			}
		}
	}
}

func TestPlanHasThePacketOrderThatATraceIsReplayedWith(t *testing.T) {
	for words, want := range map[string]string{
		"": "free", ", interval: 1s": "keep", ", interval: 1s, order: free": "free",
	} {
		s, err := Parse([]byte("version: 1\nname: x\ntimeline:\n  faults:\n"+
			"  - {at: 0s, for: 5s, net.delay: {from: n1, to: n2, trace: '5ms, 9ms'"+words+"}}\n"), "x.yaml")
		if err != nil {
			t.Fatal(err)
		}

		if got := s.Timeline.Faults[0].resolve(0, plan.Slots{}).Params.String("order"); got != want {
			t.Errorf("%q: order %s, want %s", words, got, want)
		}
	}
}

func TestLongListOfDelaysIsPrintedAsCountAndRange(t *testing.T) {
	got := quantity.FormatParameter("trace", strings.Repeat("5ms, ", 999)+"80ms")
	if want := "trace of 1000 delays from 5ms to 80ms"; got != want {
		t.Errorf("%.100q, want %q", got, want)
	}
}
