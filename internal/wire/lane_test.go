package wire

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/sys/netns"
)

// pushClasses pushes a frame of 125 bytes for each TOS at time 0. Such a frame takes 1ms at 1 Mbit/s.
func pushClasses(e *Engine, all ...netns.TOS) {
	for i, tos := range all {
		b := newNumberedFrame(e, 125, i)
		b[virtioHeaderLen+etherHeaderLen+1] = byte(tos)
		e.Push(0, 1, b, 0)
	}
}

func TestProbesGetTheImpairmentWithoutUsingItUp(t *testing.T) {
	const node, probe, train, lost = netns.DefaultTOS, netns.ProbeTOS, netns.TrainTOS, -1
	limit := Impairment{RateBitsPerSec: 1e6, QueueBytes: 375}
	trace := Impairment{Trace: EncodeTrace([]time.Duration{ms, 9 * ms}), Ordered: true}

	for _, tt := range []struct {
		name  string
		imp   Impairment
		sent  []netns.TOS
		dueMS []int
	}{
		{"probes take no bandwidth", limit, []netns.TOS{probe, probe, probe, node}, []int{1, 1, 1, 1}},
		{"a train delays only itself", limit, []netns.TOS{train, train, train, probe, node}, []int{1, 2, 3, 1, 1}},
		{"probes measure the queue", limit, []netns.TOS{node, probe, train, train, node}, []int{1, 2, 2, 3, 2}},
		{"no packet splits a train", limit, []netns.TOS{train, node, node, train}, []int{1, 1, 2, 2}},
		{"a full queue drops probes", limit, []netns.TOS{node, node, node, probe}, []int{1, 2, 3, lost}},
		{"first losses", Impairment{LossFirst: 1}, []netns.TOS{probe, probe, node, node}, []int{lost, 0, lost, 0}},
		{"periodic losses", Impairment{LossEvery: 2}, []netns.TOS{node, probe, node, probe}, []int{0, 0, lost, lost}},
		{"recorded delays in order", trace, []netns.TOS{probe, probe, node, node, train}, []int{1, 9, 1, 9, 9}},
	} {
		e := newTestEngine(tt.imp)
		pushClasses(e, tt.sent...)

		got := slices.Repeat([]int{lost}, len(tt.sent))
		for f, ok := e.Pop(time.Hour); ok; f, ok = e.Pop(time.Hour) {
			got[frameNumber(f)] = int(f.Due / ms)
		}
		if !slices.Equal(got, tt.dueMS) {
			t.Errorf("%s: due after %v ms, want %v", tt.name, got, tt.dueMS)
		}
	}
}

func TestQueuedTrainDelaysNoOtherPacketAfterTheRateChanges(t *testing.T) {
	e := newTestEngine(Impairment{RateBitsPerSec: 1e6})
	pushClasses(e, netns.TrainTOS, netns.TrainTOS)
	e.Set(0, 1, Impairment{RateBitsPerSec: 500e3}, 0)
	pushClasses(e, netns.TrainTOS, netns.DefaultTOS)

	var got []time.Duration
	for f, ok := e.Pop(time.Hour); ok; f, ok = e.Pop(time.Hour) {
		got = append(got, f.Due)
	}
	if want := []time.Duration{2 * ms, 2 * ms, 4 * ms, 6 * ms}; !slices.Equal(got, want) {
		t.Errorf("due after %v, want %v", got, want)
	}
}
