package logstore

import (
	"sync"
	"time"

	"brownout/kvserver/stages"
)

// DiskTimes holds the write and fsync times of one StoreLogs. Segment rotation runs in another goroutine and may
// distort one reading in thousands.
type DiskTimes struct {
	mu                     sync.Mutex
	written, asked, synced time.Time
}

// Reset clears the times before a StoreLogs.
func (d *DiskTimes) Reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.written = time.Time{}
	d.asked = time.Time{}
	d.synced = time.Time{}
}

// Note copies the times into a trace record.
func (d *DiskTimes) Note(rec *stages.Record, r *stages.Recorder) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, at := range [...]struct {
		stage int
		t     time.Time
	}{{stages.StoreCoded, d.written}, {stages.StoreWritten, d.asked}, {stages.StoreSynced, d.synced}} {
		if !at.t.IsZero() {
			rec.T[at.stage] = r.At(at.t)
		}
	}
}

// Fsync returns the duration of the last sync; ok is false if there was none.
func (d *DiskTimes) Fsync() (took time.Duration, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.synced.Sub(d.asked), !d.asked.IsZero()
}

// recordWrite records the start time of the first write since Reset.
func (d *DiskTimes) write(at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.written.IsZero() {
		d.written = at
	}
}

// recordSync records the start and end times of the latest sync.
func (d *DiskTimes) sync(asked, synced time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked = asked
	d.synced = synced
}
