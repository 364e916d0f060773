package disk

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

// The kernel's counter of submitted I/O includes a megabyte of the node's I/O that is still queued. The completed
// amount must therefore be derived from the probe's own position in the queue.
func TestCountOfCompletedIOExcludesRequestsThatAreStillQueued(t *testing.T) {
	file := filepath.Join(t.TempDir(), "account")
	if err := os.WriteFile(file, []byte("7:0 Write 2000000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := ioCounter{file: file, dev: 7 << 8, op: faultfs.Write, countsBytes: true, countsSubmitted: true}
	if n, err := a.readCompleted(900_000, 4096); n != 904_096 || err != nil {
		t.Errorf("of what is asked for: %d, %v; want what was before the probe's operation, and it", n, err)
	}
	a.countsSubmitted = false
	if n, err := a.readCompleted(900_000, 4096); n != 2_000_000 || err != nil {
		t.Errorf("of what is had: %d, %v; want the account", n, err)
	}
}

// The rate must leave out the times in which the probe is idle, because the cgroup may then request less than the
// limit.
func TestCgroupIORateExcludesIdleTime(t *testing.T) {
	begin := time.Now()
	at := func(ms int, n int64) ioSample {
		return ioSample{begin.Add(time.Duration(ms) * time.Millisecond), n}
	}
	p := &diskProber{ioSamples: []ioSample{
		at(100, 1000), at(200, 1100), at(1100, 2000), at(3000, idlePhaseMarker), at(3100, 2050), at(4100, 3050),
	}}
	sum, length := p.cgroupIOIn(fault.Spans{{From: begin, To: begin.Add(time.Minute)}})
	if sum != 2000 || length != 2*time.Second {
		t.Errorf("%d in %s, want 2000 in 2s", sum, length)
	}
}
