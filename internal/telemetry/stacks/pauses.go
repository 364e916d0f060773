package stacks

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/run"
)

// A pauseFinder finds the GC pauses of a process in its on-CPU samples. V8 and CPython collect on the thread that
// serves requests, so a pause is a streak of consecutive samples in the collector.
type pauseFinder struct {
	streaks, otherSamples float64 // numbers of finished streaks and of samples outside the collector

	length      int64 // number of samples in the current streak
	tid         int   // the thread of the current streak
	first, last int64 // times of the current streak's first and last sample
}

// A timedSample is an on-CPU sample of a thread.
type timedSample struct {
	time  int64
	tid   int
	stack *stack
}

// pauseFrames lists the functions in which V8 and CPython stop the program for a collection.
var pauseFrames = []string{
	"v8::internal::Heap::CollectGarbage", "v8::internal::Heap::PerformGarbageCollection",
	"gc_collect", "_PyGC_Collect", "deduce_unreachable",
}

// addPauses adds the pauses that end in samples to sum. period is the time between two samples of a running thread.
func (f *pauseFinder) addPauses(sum *run.Pauses, samples []timedSample, period int64) {
	const maxGap = int64(65 * time.Millisecond) // a collecting thread may wait for a CPU or for its helper threads
	slices.SortFunc(samples, func(a, b timedSample) int { return cmp.Compare(a.time, b.time) })
	for _, s := range samples {
		inGC := containsAny(s.stack.frames, pauseFrames)
		hasGap := s.time-f.last > maxGap
		if f.length > 0 && !hasGap && !inGC && s.tid != f.tid {
			continue // another thread can run native code during a pause
		}
		if !inGC || hasGap || s.tid != f.tid {
			f.endStreak(sum, period)
		}
		if !inGC || hasGap { // a gap before a streak is time outside the collector too
			f.otherSamples++
		}
		if !inGC {
			continue
		}
		if f.length == 0 {
			f.first = s.time
			f.tid = s.tid
		}
		f.length++
		f.last = s.time
	}
}

// endStreak counts the current streak as a pause, unless it may consist of many short collections that were sampled in
// a row by chance. That chance follows from how often a streak begins after a sample outside the collector.
func (f *pauseFinder) endStreak(sum *run.Pauses, period int64) {
	const maxChance = 0.001
	if f.length == 0 {
		return
	}
	f.streaks++
	if math.Pow((f.streaks+1)/(f.otherSamples+2), float64(f.length-1)) < maxChance {
		ns := f.last - f.first + period
		sum.Count++
		sum.NS += ns
		sum.Max = max(sum.Max, ns)
	}
	f.length = 0
}

func containsAny(s string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(s, part) })
}
