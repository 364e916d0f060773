package sweep

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/workload"
	"brownout/scenarios"
)

// A sweep with the "stairs" field is a load ramp: it steps through its loads in one run, first up and then down. If a
// store responds more slowly on the way down than on the way up, it does not recover by itself when the load drops.

// loadPath is the scenario field that holds the offered load.
const loadPath = "workload.load.rate"

// Directions of a load ramp, the values of [Setting.RampDirection].
const (
	rampUp   = "up"
	rampDown = "down"
)

// stepSettleTime is the time at the start of each load step that is not measured, because operations then still queue
// behind those of the previous step.
const stepSettleTime = time.Second

// prepareLoadRamp returns an error if the sweep's other fields conflict with "stairs". Otherwise it replaces each
// setting with one for each direction of the ramp; the highest load is tested only once.
func (d *Design) prepareLoadRamp() error {
	s := d.Sweep
	if s.Stairs == 0 {
		return nil
	}
	switch {
	case d.Dose < 0 || s.Factors[d.Dose].Path != loadPath || d.sweptFormat.Unit != "per_s":
		return s.TooMuch("stairs step through "+loadPath+", which must be the first numeric field",
			"for example, "+loadPath+": [500/s, 1000/s, 2000/s]")
	case s.Search || s.Standing || len(d.controls) > 0:
		return s.TooMuch("stairs cannot be combined with faults, search or standing", "remove them")
	case s.Stairs <= 2*stepSettleTime:
		return s.TooMuch("stairs: a step must be longer than 2s", "for example, stairs: 5s")
	}
	var both []Setting
	for _, setting := range d.settings {
		setting.RampDirection = rampUp
		both = append(both, setting)
		if d.sweptFormat.parseValue(setting.Levels[d.Dose]) < d.maxSweptValue() {
			setting.RampDirection = rampDown
			both = append(both, setting)
		}
	}
	d.settings = both
	return nil
}

// maxSweptValue returns the highest value that the sweep file lists for the swept field.
func (d *Design) maxSweptValue() (highest float64) {
	for _, l := range d.Sweep.Factors[d.Dose].Levels {
		highest = max(highest, d.sweptFormat.parseValue(l))
	}
	return highest
}

// newLoadRampJob returns a job that steps through all loads in one run. It measures those trials in next that differ
// from the first only in load and direction.
func (d *Design) newLoadRampJob(next []Trial, version string) (Job, error) {
	top := slices.Clone(next[0].Levels)
	levels := slices.Clone(d.Sweep.Factors[d.Dose].Levels)
	slices.SortFunc(levels, func(a, b string) int {
		return cmp.Compare(d.sweptFormat.parseValue(a), d.sweptFormat.parseValue(b))
	})
	top[d.Dose] = levels[len(levels)-1]
	steps := slices.Clone(levels)
	for _, l := range slices.Backward(levels[:len(levels)-1]) {
		steps = append(steps, l)
	}
	sc, source, err := d.Sweep.Scenario(top)
	if err != nil {
		return Job{}, err
	}
	j := Job{Name: next[0].name(), Source: source}
	sc.Timeline.Baseline = time.Duration(len(steps)) * d.Sweep.Stairs
	sc.Expect = nil
	seed := sc.Seed + uint64(next[0].Block)
	if j.Plan, err = scenarios.Resolve(sc, seed, version); err != nil {
		return j, err
	}
	for i, level := range steps {
		at := sc.Timeline.Warmup + time.Duration(i)*d.Sweep.Stairs
		from := at
		if i == 0 {
			from = 0 // The warm-up runs at the first step's load.
		}
		j.Plan.Load.Thin = append(j.Plan.Load.Thin,
			plan.Thin{At: from, To: d.sweptFormat.parseValue(level) / d.maxSweptValue()})
		way := rampUp
		if i >= len(levels) {
			way = rampDown
		}
		for _, v := range next {
			if v.RampDirection == way && v.Levels[d.Dose] == level &&
				slices.Equal(d.levelsWithoutSweptValue(v.Setting), d.levelsWithoutSweptValue(next[0].Setting)) {
				j.Trials = append(j.Trials, v)
				j.timeSlices = append(j.timeSlices, timeSlice{
					start: int64(at + stepSettleTime), end: int64(at + d.Sweep.Stairs),
					baseline: [2]int64{int64(sc.Timeline.Warmup), int64(sc.Timeline.Warmup + d.Sweep.Stairs)},
				})
			}
		}
	}
	j.Plan.Ops = workload.Describe(j.Plan.Load, seed)
	return j, nil
}
