package sweep

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/scenarios"
)

func TestLoadRampStepsUpAndThenDownInOneRun(t *testing.T) {
	file := filepath.Join(t.TempDir(), "sweep.yaml")
	text := "version: 1\nname: knee\ntimeline: {warmup: 2s}\nvary:\n  workload.load.rate: [400/s, 100/s, 200/s]\nstairs: 5s\nrepeats: 2\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	s, err := scenarios.LoadSweep(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	d, err := New(s, Shard{}, 100)
	if err != nil {
		t.Fatal(err)
	}
	j, err := d.Job(d.Next(nil), "test")
	if err != nil {
		t.Fatal(err)
	}
	var steps, trials []string
	for _, thin := range j.Plan.Load.Thin {
		steps = append(steps, thin.At.String()+" "+d.FormatSweptValue(thin.To*j.Plan.Load.Rate))
	}
	if want := []string{"0s 100/s", "7s 200/s", "12s 400/s", "17s 200/s", "22s 100/s"}; !slices.Equal(steps, want) {
		t.Errorf("steps %q, want %q", steps, want)
	}
	for _, v := range j.Trials {
		trials = append(trials, v.Levels[0]+" "+v.RampDirection)
	}
	if want := []string{"100/s up", "200/s up", "400/s up", "200/s down", "100/s down"}; !slices.Equal(trials, want) ||
		j.timeSlices[4].start != 23e9 || j.timeSlices[4].end != 27e9 {
		t.Errorf("visits %q at %v, want %q", trials, j.timeSlices, want)
	}
	if curves := d.Curves(nil); len(curves) != 2 || len(curves[0].Settings) != 3 || len(curves[1].Settings) != 2 {
		t.Errorf("curves %+v, want one for each way", curves)
	}
}

func TestTrialsOnLongRunningClusterRunInSequence(t *testing.T) {
	d := mustDesign(t, varyThreeDelays+"standing: true\nrepeats: 2\n")
	next := d.Next(nil)
	j, err := d.Job(next, "test")
	if err != nil {
		t.Fatal(err)
	}
	if len(j.Trials) != 4 || len(j.Plan.Faults) != 3 {
		t.Fatalf("%d visits with %d faults, want 4 and 3", len(j.Trials), len(j.Plan.Faults))
	}
	last := j.timeSlices[0].start - 5e9 // The first trial follows 4.2 s of fault-free baseline.
	for i, turn := range j.timeSlices {
		if turn.start < last+4e9 || turn.end != turn.start+4e9 {
			t.Errorf("turn %d is at %+v, after one that ended at %d", i, turn, last)
		}
		last = turn.end
		if control := j.Trials[i].Control; control != (turn.faults == nil) {
			t.Errorf("%+v has the faults %v", j.Trials[i], turn.faults)
		}
	}
	if end := int64(j.Plan.Phases[len(j.Plan.Phases)-1].End); end < last {
		t.Errorf("the run ends at %d, before its last visit at %d", end, last)
	}
	for _, f := range j.Plan.Faults {
		i := slices.IndexFunc(j.timeSlices, func(one timeSlice) bool { return slices.Contains(one.faults, f.ID) })
		if got := d.sweptFormat.print(f.Params.Float("add_ns")); got != j.Trials[i].Levels[0] ||
			int64(f.Start) != j.timeSlices[i].start {
			t.Errorf("%s adds %s at %v in the turn of %v", f.ID, got, f.Start, j.Trials[i].Levels)
		}
	}
	if j, err = mustDesign(t, varyThreeDelays+"standing: true\nrest: 2s\n").Job(next, "test"); err != nil {
		t.Fatal(err)
	}
	for i := range j.timeSlices[1:] {
		if rest := j.timeSlices[i+1].start - j.timeSlices[i].end; rest != 2e9 || j.timeSlices[i].baselineLength != 1e9 {
			t.Errorf("%d ns between two visits, compared with %d ns; want 2 s and 1 s", rest,
				j.timeSlices[i].baselineLength)
		}
	}
	if name := j.Name; !strings.HasPrefix(name, "block001-") {
		t.Errorf("directory %q", name)
	}
}
