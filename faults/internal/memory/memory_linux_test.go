package memory

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/internal/sys/cgroup"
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

func TestOnlyAnAbsoluteLimitIsRefusedForTheNodesUsage(t *testing.T) {
	const used = 100 << 20
	for name, tt := range map[string]struct {
		requested []memoryRequest
		want      int64 // 0 if the limit is refused
	}{
		"no request":        {nil, cgroup.NoMemoryLimit},
		"smallest headroom": {[]memoryRequest{{headroomBytes: limitSlackBytes}}, used + limitSlackBytes},
		"lower headroom":    {[]memoryRequest{{limitBytes: 200 << 20}, {headroomBytes: 8 << 20}}, 108 << 20},
		"lower limit":       {[]memoryRequest{{limitBytes: 104 << 20}, {headroomBytes: 8 << 20}}, 104 << 20},
		"fatal limit":       {[]memoryRequest{{limitBytes: 101 << 20}, {headroomBytes: 8 << 20}}, 0},
	} {
		got, err := lowestLimit("n1", tt.requested, used)
		if got != tt.want || (err != nil) != (tt.want == 0) {
			t.Errorf("%s: limit = %d, %v; want %d", name, got, err, tt.want)
		}
	}
}

func TestAdjustingTheLimitNeverRestoresAnEarlierHeadroom(t *testing.T) {
	const earlier, later = int64(16 << 20), int64(8 << 20)
	nodes := []string{"n1"}
	var applied []int64
	b := &Bench{}
	b.requests.Apply = func(_ context.Context, _ string, requests []memoryRequest) error {
		for _, r := range requests {
			if r.headroomBytes == later && !slices.Contains(applied, later) {
				time.Sleep(3 * limitUpdateInterval) // the kernel reclaims pages, and an adjustment becomes due
			}
			applied = append(applied, r.headroomBytes)
		}
		return nil
	}

	p := &pressureInjection{b: b, params: fault.Dose{"limit_bytes": earlier}}
	var err error
	if p.limit, err = b.requests.Inject(t.Context(), nodes, p.params, headroomRequestOf); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	p.cancel = cancel
	p.wg.Go(func() { p.keepAdjustingLimits(ctx, nodes) })

	if err := p.Set(t.Context(), fault.Dose{"limit_bytes": later}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * limitUpdateInterval)
	if err := p.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}

	if slices.Contains(applied[slices.Index(applied, later):], earlier) {
		t.Errorf("applied the headrooms %v, want only %d after the change", applied, later)
	}
}
