package memory

import (
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
)

func TestCgroupV2MemoryStallMustBeAMultipleOfTwoSeconds(t *testing.T) {
	for _, tt := range []struct {
		version int
		length  time.Duration
		ok      bool
	}{
		{1, 10 * time.Millisecond, true},
		{1, 2500 * time.Millisecond, true},
		{2, 10 * time.Millisecond, false},
		{2, 200 * time.Millisecond, false},
		{2, 1900 * time.Millisecond, true}, // a stall of 2s is within the tolerance of this length
		{2, 2 * time.Second, true},
		{2, 2001 * time.Millisecond, false}, // a process that wakes up just before the stall ends would sleep again
		{2, 3 * time.Second, false},
		{2, 4 * time.Second, true},
	} {
		err := checkStallLength(tt.version, tt.length)
		if (err == nil) != tt.ok || (err != nil && !strings.Contains(err.Error(), "2s or a multiple of it")) {
			t.Errorf("stalls of %v by cgroup v%d: %v, want possible: %t", tt.length, tt.version, err, tt.ok)
		}
	}
}

// Neither a gradual change of intensity nor "brownout fault" may change an active stall to a length that cgroup v2
// cannot produce.
func TestActiveMemoryStallCannotBeChangedToAnUnsupportedDuration(t *testing.T) {
	p := &process.PauseLoop{Validate: func(d fault.Dose) error { return checkStallLength(2, d.Duration("length")) }}
	good := fault.Dose{"length_ns": int64(2 * memoryHighSleepTime)}
	if err := p.Set(t.Context(), good); err != nil {
		t.Fatal(err)
	}
	for _, length := range []time.Duration{0, 3 * time.Second} {
		if err := p.Set(t.Context(), fault.Dose{"length_ns": int64(length)}); err == nil {
			t.Errorf("a length of %v was taken", length)
		}
	}
	if got := p.Dose.Duration("length"); got != 2*memoryHighSleepTime {
		t.Errorf("the length is %v after what was refused, want %v", got, 2*memoryHighSleepTime)
	}
}
