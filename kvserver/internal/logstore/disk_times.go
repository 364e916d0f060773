package logstore

import (
	"sync"
	"time"

	"brownout/kvserver/stages"
)

// DiskTimes are when the write and the sync of one StoreLogs happened. The wal
// does both in the goroutine that stores; its rotation of files, in another
// one, may blur one reading in thousands.
type DiskTimes struct {
	mu                     sync.Mutex
	written, asked, synced time.Time
}

// Reset clears the times before a StoreLogs.
func (d *DiskTimes) Reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.written, d.asked, d.synced = time.Time{}, time.Time{}, time.Time{}
}

// Note puts the times into a record of a Store.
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

// write notes when the first write began.
func (d *DiskTimes) write(at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.written.IsZero() {
		d.written = at
	}
}

// sync notes when the last sync began and ended.
func (d *DiskTimes) sync(asked, synced time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked, d.synced = asked, synced
}
