package scenarios

import (
	"fmt"
	"strings"
	"testing"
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
