package export

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/google/pprof/profile"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// A stackKey identifies one entry of a profile. The times of all samples with the same key are summed.
type stackKey struct{ node, phase, state, frames string }

// States of a sampled thread or goroutine.
const (
	onCPU         = "on-cpu"
	offCPU        = "off-cpu"
	goroutineWait = "goroutine-wait" // a goroutine that serves a request waits without a thread
)

// sumStacks returns the total time of each stack of a run in ns, and the stacks in sorted order. A sample belongs to
// the phase that contains its midpoint.
func sumStacks(r Run) (map[stackKey]int64, []stackKey, error) {
	sums := map[stackKey]int64{}
	for sample, err := range run.Stacks(r.Files) {
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		phase := "none"
		for _, p := range r.Result.Phases {
			if middle := sample.T - sample.IntervalNS/2; p.Start <= middle && middle < p.End {
				phase = p.Name
			}
		}
		for state, stacks := range map[string][]run.Stack{onCPU: sample.OnCPU, offCPU: sample.OffCPU} {
			for _, s := range stacks {
				sums[stackKey{sample.Node, phase, state, s.Frames}] += s.NS
			}
		}
		for _, g := range sample.Goroutines {
			sums[stackKey{sample.Node, phase, goroutineWait, g.Frames}] += g.NS
		}
	}
	if len(sums) == 0 {
		return nil, nil, errors.New("the run has no stack samples: run it without --no-stacks, " +
			"on a host where \"brownout doctor\" reports stack sampling")
	}
	return sums, slices.SortedFunc(maps.Keys(sums), func(a, b stackKey) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.phase, b.phase), cmp.Compare(b.state, a.state),
			cmp.Compare(a.frames, b.frames))
	}), nil
}

// writeFoldedStacks writes one line for each stack: the root frames NODE;PHASE;STATE, the stack, and its time in ns.
func writeFoldedStacks(w io.Writer, r Run, _ string) (int, error) {
	sums, keys, err := sumStacks(r)
	for _, k := range keys {
		stack := escape.SingleLine(strings.Join([]string{k.node, k.phase, k.state, k.frames}, ";"))
		if _, err := fmt.Fprintf(w, "%s %d\n", stack, sums[k]); err != nil {
			return 0, err
		}
	}
	return len(keys), err
}

// writePprofProfile writes a profile with the sample types cpu, off_cpu and goroutine_wait, and the labels node,
// phase and kind.
func writePprofProfile(w io.Writer, r Run, _ string) (int, error) {
	sums, keys, err := sumStacks(r)
	if err != nil {
		return 0, err
	}

	// The mapping has its functions, so pprof does not look for a binary.
	mapping := &profile.Mapping{ID: 1, File: r.Result.Target.Kind, HasFunctions: true}
	p := &profile.Profile{Mapping: []*profile.Mapping{mapping}, DefaultSampleType: "cpu"}
	for _, name := range []string{"cpu", "off_cpu", "goroutine_wait"} {
		p.SampleType = append(p.SampleType, &profile.ValueType{Type: name, Unit: "nanoseconds"})
	}
	if started, err := wallClockStart(r.Files); err == nil {
		p.TimeNanos = started.UnixNano()
	}
	if phases := r.Result.Phases; len(phases) > 0 {
		p.DurationNanos = phases[len(phases)-1].End
	}

	locations := map[string]*profile.Location{}
	for _, k := range keys {
		sample := newPprofSample(k, sums[k])
		for _, name := range slices.Backward(strings.Split(k.frames, ";")) {
			if locations[name] == nil {
				locations[name] = addFunction(p, name)
			}
			sample.Location = append(sample.Location, locations[name])
		}
		p.Sample = append(p.Sample, sample)
	}
	return len(keys), p.Write(w)
}

// newPprofSample returns the sample of a stack, without its locations.
func newPprofSample(k stackKey, ns int64) *profile.Sample {
	states := []string{onCPU, offCPU, goroutineWait}
	values := make([]int64, len(states))
	values[slices.Index(states, k.state)] = ns

	return &profile.Sample{Value: values, Label: map[string][]string{
		"node":  {escape.SingleLine(k.node)},
		"phase": {escape.SingleLine(k.phase)},
		"kind":  {run.StackKind(k.frames, k.state == onCPU)},
	}}
}

// addFunction adds a function to a profile, and returns its only location.
func addFunction(p *profile.Profile, name string) *profile.Location {
	id := uint64(len(p.Function) + 1)
	function := &profile.Function{ID: id, Name: escape.SingleLine(name)}
	location := &profile.Location{ID: id, Mapping: p.Mapping[0], Line: []profile.Line{{Function: function}}}

	p.Function = append(p.Function, function)
	p.Location = append(p.Location, location)
	return location
}
