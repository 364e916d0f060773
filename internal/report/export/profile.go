package export

import (
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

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

// Field numbers of pprof's profile.proto.
const (
	profileSampleType  = 1
	profileSample      = 2
	profileMapping     = 3
	profileLocation    = 4
	profileFunction    = 5
	profileString      = 6
	profileTime        = 9
	profileDuration    = 10
	profileDefaultType = 14
)

// writePprofProfile writes a profile with the sample types cpu, off_cpu and goroutine_wait, and the labels node,
// phase and kind.
func writePprofProfile(w io.Writer, r Run, _ string) (int, error) {
	sums, keys, err := sumStacks(r)
	if err != nil {
		return 0, err
	}
	p := pprofBuilder{strings: map[string]uint64{}, functions: map[string]uint64{}}
	p.stringIndex("") // The string table must start with the empty string.
	for _, name := range []string{"cpu", "off_cpu", "goroutine_wait"} {
		p.add(profileSampleType, protoMessage{}.withVarint(1, p.stringIndex(name)).withVarint(2,
			p.stringIndex("nanoseconds")))
	}
	// Mark the mapping as symbolized (has_functions), so that pprof does not look for a binary.
	p.add(profileMapping, protoMessage{}.withVarint(1, 1).withVarint(5,
		p.stringIndex(r.Result.Target.Kind)).withVarint(7, 1))
	for _, k := range keys {
		var sample protoMessage
		for _, name := range slices.Backward(strings.Split(k.frames, ";")) {
			sample = sample.withVarint(1, p.locationID(name))
		}
		for _, state := range []string{onCPU, offCPU, goroutineWait} {
			ns := int64(0)
			if state == k.state {
				ns = sums[k]
			}
			sample = sample.withVarint(2, uint64(ns))
		}
		kind := run.StackKind(k.frames, k.state == onCPU)
		for _, label := range [][2]string{{"node", k.node}, {"phase", k.phase}, {"kind", kind}} {
			sample = sample.withBytes(3, protoMessage{}.withVarint(1, p.stringIndex(label[0])).withVarint(2,
				p.stringIndex(label[1])))
		}
		p.add(profileSample, sample)
	}
	cpu := p.stringIndex("cpu")
	p.protoMessage = p.withVarint(profileDefaultType, cpu)
	if started, err := wallClockStart(r.Files); err == nil {
		p.protoMessage = p.withVarint(profileTime, uint64(started.UnixNano()))
	}
	if phases := r.Result.Phases; len(phases) > 0 {
		p.protoMessage = p.withVarint(profileDuration, uint64(phases[len(phases)-1].End))
	}
	zipped := gzip.NewWriter(w)
	_, err = zipped.Write(p.protoMessage)
	return len(keys), errors.Join(err, zipped.Close())
}

// A pprofBuilder builds pprof's Profile message. It adds each string and function when it is first used.
type pprofBuilder struct {
	protoMessage
	strings, functions map[string]uint64
}

func (p *pprofBuilder) add(field uint64, m protoMessage) { p.protoMessage = p.withBytes(field, m) }

// stringIndex returns the index of s in the profile's string table, and adds s if necessary.
func (p *pprofBuilder) stringIndex(s string) uint64 {
	if _, ok := p.strings[s]; !ok {
		p.strings[s] = uint64(len(p.strings))
		p.add(profileString, protoMessage(escape.SingleLine(s)))
	}
	return p.strings[s]
}

// locationID returns the id of the named function's only location, which is also the function's id. It adds both to the
// profile if necessary.
func (p *pprofBuilder) locationID(name string) uint64 {
	if p.functions[name] == 0 {
		id := uint64(len(p.functions) + 1)
		p.functions[name] = id
		p.add(profileFunction, protoMessage{}.withVarint(1, id).withVarint(2, p.stringIndex(name)))
		p.add(profileLocation, protoMessage{}.withVarint(1, id).withVarint(2, 1).withBytes(4,
			protoMessage{}.withVarint(1, id)))
	}
	return p.functions[name]
}

// A protoMessage is an encoded protobuf message.
type protoMessage []byte

func (m protoMessage) withVarint(field, v uint64) protoMessage {
	return binary.AppendUvarint(binary.AppendUvarint(m, field<<3), v)
}

func (m protoMessage) withBytes(field uint64, b []byte) protoMessage {
	return append(binary.AppendUvarint(binary.AppendUvarint(m, field<<3|2), uint64(len(b))), b...)
}
