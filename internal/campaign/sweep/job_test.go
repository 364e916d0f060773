package sweep

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/scenarios"
)

// The runs of a sweep, including its fault-free controls, must differ only in what it varies.
func TestAllRunsOfASweepAreSetUpForTheSameDisk(t *testing.T) {
	const delay = "timeline.faults[0].disk.delay."
	for vary, want := range map[string]string{
		delay + "add: [1ms, 10ms]":                        "[fsync]",
		delay + "op: [fsync, write]":                      "[fsync write]",
		delay + "add: [1ms, 2ms]\n  target.disk: [plain]": "plain[fsync]",
		"target.kind: [kvserver, redis]":                  "slowfs[fsync]",
	} {
		d := mustDesign(t, "vary:\n  "+vary+"\nrepeats: 1\n")
		for _, v := range d.Next(nil) {
			j, err := d.Job([]Trial{v}, "v")
			if err != nil {
				t.Fatal(err)
			}

			var ops []string
			for _, f := range j.Plan.WithComparedFaults().Faults {
				ops = append(ops, f.Params.String("op"))
			}
			slices.Sort(ops)
			if got := fmt.Sprint(j.Plan.Target.Disk, slices.Compact(ops)); got != want {
				t.Errorf("%s: %s is set up for %s, want %s", vary, j.Name, got, want)
			}
		}
	}
}

// In a sweep over several stores, one store has configuration fields that another lacks.
func TestEachSweptConfigurationCanSetDifferentScenarioFields(t *testing.T) {
	d := mustDesign(t, "vary:\n  - {target.kind: etcd, target.config.version: \"3.6\"}\n  - {target.config.reads: lease, seed: 100}\n")
	for _, v := range d.Next(nil) {
		j, err := d.Job([]Trial{v}, "test")
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(strings.TrimPrefix(d.Label(v.Setting), "no fault, "), ": ", j.Plan.Target.Kind,
			j.Plan.Target.Config, j.Plan.Seed)
		if got != "kind etcd, version 3.6: etcdmap[version:3.6] 7" &&
			got != "reads lease, seed 100: kvservermap[reads:lease] 100" {
			t.Error(got)
		}
	}
}

func TestSameFieldOfTwoFaultsGetsTwoCSVColumns(t *testing.T) {
	two := "[{at: 0s, for: 1s, disk.delay: {on: n1, add: 1ms}}, {at: 0s, for: 1s, disk.delay: {on: n2, add: 1ms}}]"
	file := filepath.Join(t.TempDir(), "sweep.yaml")
	text := "version: 1\nname: two\ntimeline: {faults: " + two +
		"}\nvary:\n  timeline.faults[0].disk.delay.add: [1ms]\n  timeline.faults[1].disk.delay.add: [2ms]\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	s, err := scenarios.LoadSweep(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	d, err := New(s, Shard{}, 10)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.WriteTables(filepath.Dir(file), nil); err != nil {
		t.Fatal(err)
	}
	table, err := os.ReadFile(filepath.Join(filepath.Dir(file), "runs.csv"))
	if err != nil || !strings.Contains(string(table), "faults_0_disk_delay_add_ns,faults_1_disk_delay_add_ns") {
		t.Errorf("%v: %s", err, table)
	}
}

func TestTrialsOnOneClusterKeepTheNamesOfTheirFaults(t *testing.T) {
	d := mustDesign(t, `standing: true
repeats: 1
limits: [p50 during slow > 5ms]
vary:
  timeline.faults[0].name: [slow]
  timeline.faults[0].disk.delay.add: [1ms, 10ms]
`)
	j, err := d.Job(d.Next(nil), "v")
	if err != nil {
		t.Fatal(err)
	}
	if faults := j.Plan.Faults; len(faults) != 2 || faults[0].Name != "slow" || faults[1].Name != "slow" {
		t.Errorf("got the faults %+v", faults)
	}
}
