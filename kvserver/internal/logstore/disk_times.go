package logstore

import (
	"sync"
	"time"

	"brownout/kvserver/stages"
	"brownout/kvserver/stages/stagefile"
)

// DiskTimes holds the write and fsync times of one StoreLogs call. Segment rotation runs in another goroutine and may
// distort one measurement in thousands.
type DiskTimes struct {
	mu                             sync.Mutex
	writeStart, syncStart, syncEnd time.Time
}

// Reset clears the times. It is called before each StoreLogs call.
func (d *DiskTimes) Reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeStart = time.Time{}
	d.syncStart = time.Time{}
	d.syncEnd = time.Time{}
}

// Note copies the write and fsync times into the trace record rec, as timestamps of r.
func (d *DiskTimes) Note(rec *stagefile.Record, r *stages.Recorder) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, at := range [...]struct {
		stage int
		t     time.Time
	}{{stagefile.StoreCoded, d.writeStart}, {stagefile.StoreWritten, d.syncStart}, {stagefile.StoreSynced, d.syncEnd}} {
		if !at.t.IsZero() {
			rec.T[at.stage] = r.At(at.t)
		}
	}
}

// Fsync returns the duration of the last sync; ok is false if there was none.
func (d *DiskTimes) Fsync() (took time.Duration, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncEnd.Sub(d.syncStart), !d.syncStart.IsZero()
}

// recordWrite records the start time of the first write since Reset.
func (d *DiskTimes) recordWrite(at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.writeStart.IsZero() {
		d.writeStart = at
	}
}

// recordSync records the start and end times of the latest sync.
func (d *DiskTimes) recordSync(start, end time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncStart = start
	d.syncEnd = end
}
