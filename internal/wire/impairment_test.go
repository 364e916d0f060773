package wire

import (
	"slices"
	"testing"
	"time"
)

func TestOverlappingTracesAddUp(t *testing.T) {
	const ms = time.Millisecond
	short := Impairment{Trace: EncodeTrace([]time.Duration{ms, 2 * ms})}
	long := Impairment{Trace: EncodeTrace([]time.Duration{10 * ms, 20 * ms, 30 * ms})}

	want := []time.Duration{11 * ms, 22 * ms, 31 * ms, 12 * ms, 21 * ms, 32 * ms}
	if got := Compose(short, Impairment{}, long).Recorded(); !slices.Equal(got, want) {
		t.Errorf("the delays are %v, want %v", got, want)
	}
}
