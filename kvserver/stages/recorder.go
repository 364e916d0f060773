package stages

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"brownout/kvserver/stages/stagefile"
)

// These constants limit a Recorder. In each flushInterval it records the first requestsPerFlush requests, and at most
// as many again that were slower than the 99th percentile of the previous interval. A few thousand records per second
// are a sufficient sample, and cost little.
const (
	flushInterval            = 50 * time.Millisecond
	requestsPerFlush         = 200
	typicalPackedRecordBytes = 25        // typical size of a packed record in bytes
	maxBufferedRecords       = 1 << 15   // records beyond this number are dropped and counted as lost
	maxFileSize              = 512 << 20 // size in bytes above which the file is rotated, replacing the previous old file
)

// A Recorder buffers trace records and writes them to a file. It is safe for concurrent use, and a nil Recorder
// discards everything.
type Recorder struct {
	baseTime         time.Time // reference time, with a monotonic reading
	baseHostTime     int64     // the host's monotonic clock at base, in nanoseconds
	path             string
	header           []byte // the encoded header line
	file             *os.File
	fileSize         int64  // current size of the file in bytes
	maxFileBytes     int64  // size in bytes above which the file is rotated
	records          int64  // number of records in the file
	oldRecords       int64  // number of records in the previous, rotated file
	unwritten        []byte // encoded records that have not been written yet
	unwrittenOrLost  uint64 // number of records that unwritten either holds or reports as lost
	unwrittenRecords int64  // number of records that unwritten holds
	stopOnce         sync.Once
	stop             chan struct{}
	done             chan struct{}
	err              error

	watcherDone chan struct{} // closed when watchStalls has returned

	mu             sync.Mutex
	buf            []stagefile.Record
	flushBuf       []stagefile.Record
	quota          int // number of Request records that may still be recorded before the next flush
	slowQuota      int // number of additional slow Request records that may still be recorded before the next flush
	slowThreshold  int64
	latencies      latencyHistogram
	lostRecords    uint64
	rotationFailed bool
}

// Open returns a Recorder that creates the trace file at path, or appends to it. The caller sets h.Node and h.Members.
func Open(path string, h stagefile.Header) (*Recorder, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	r := &Recorder{
		baseTime: time.Now(), path: path, maxFileBytes: maxFileSize, stop: make(chan struct{}), done: make(chan struct{}),
		watcherDone: make(chan struct{}),
		quota:       requestsPerFlush, slowQuota: requestsPerFlush, slowThreshold: math.MaxInt64,
		buf: make([]stagefile.Record, 0, 1024),
	}
	offset, err := timeNamespaceOffset()
	if err != nil {
		return nil, err
	}
	r.baseHostTime = monotonicAt(r.baseTime) - offset
	h.Format = stagefile.Packed
	h.Offset = offset
	line, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	if r.file, err = os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644); err != nil {
		return nil, err
	}
	r.header = append(line, '\n')
	if err := r.writeHeader(); err != nil {
		r.file.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	go r.flushLoop()
	go func() {
		defer close(r.watcherDone)
		_ = r.watchStalls() // fails if the kernel has no schedstat; the trace then has no stall records
	}()
	return r, nil
}

// monotonicAt returns the value of the process's monotonic clock at the given time. It takes several readings and uses
// the one that was interrupted least, because the times of different nodes are compared to the microsecond.
func monotonicAt(at time.Time) (ns int64) {
	best := int64(math.MaxInt64)
	for range 8 {
		before := monotonicNS()
		since := int64(time.Since(at))
		after := monotonicNS()
		if took := after - before; took < best {
			best = took
			ns = before + took/2 - since
		}
	}
	return ns
}

// writeHeader truncates the file after its last complete record and appends a header. A killed node may have left a
// partial record.
func (r *Recorder) writeHeader() error {
	end, err := stagefile.ValidLength(r.file)
	if err != nil {
		return err
	}
	if err := r.file.Truncate(end); err != nil {
		return err
	}
	r.fileSize = end
	r.records = end / typicalPackedRecordBytes
	return r.write(r.header)
}

// rotate renames the trace file to the name that [Old] returns, and starts a new file. The rename overwrites the file
// from the previous rotation, whose records are reported as lost.
func (r *Recorder) rotate() error {
	lost := r.oldRecords
	r.oldRecords = r.records
	if err := r.file.Close(); err != nil {
		return err
	}
	if err := os.Rename(r.path, stagefile.Old(r.path)); err != nil {
		return err
	}
	var err error
	if r.file, err = os.OpenFile(r.path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o644); err != nil {
		return err
	}
	if err := r.writeHeader(); err != nil || lost == 0 {
		return err
	}
	return r.write((&stagefile.Record{Kind: stagefile.Lost, Peer: stagefile.NoPeer, A: uint64(lost)}).Append(nil))
}

// write appends b to the file. If it fails, it removes any part of b that was written.
func (r *Recorder) write(b []byte) error {
	if _, err := r.file.WriteAt(b, r.fileSize); err != nil {
		_ = r.file.Truncate(r.fileSize) // the next write may be too short to overwrite the partial data
		return err
	}
	r.fileSize += int64(len(b))
	return nil
}

// Now returns the current time as a record timestamp.
func (r *Recorder) Now() int64 {
	if r == nil {
		return 0
	}
	return r.baseHostTime + int64(time.Since(r.baseTime))
}

// At converts a [time.Time] with a monotonic reading to a record timestamp.
func (r *Recorder) At(t time.Time) int64 {
	if r == nil {
		return 0
	}
	return r.baseHostTime + int64(t.Sub(r.baseTime))
}

// Wants reports whether the caller should record a batch of n requests that took the given number of nanoseconds. slow
// is true if the requests are kept only because they were slow, and so are not part of the unbiased sample.
func (r *Recorder) Wants(took int64, n int) (keep, slow bool) {
	if r == nil {
		return false, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies.add(took)
	switch {
	case r.quota > 0:
		r.quota -= n
		return true, false
	case took >= r.slowThreshold && r.slowQuota > 0:
		r.slowQuota -= n
		return true, true
	}
	return false, false
}

// Note adds a copy of rec to the buffer. If the buffer is full, the record is counted as lost.
func (r *Recorder) Note(rec *stagefile.Record) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.buf) >= maxBufferedRecords || r.rotationFailed {
		r.lostRecords++
		return
	}
	r.buf = append(r.buf, *rec)
}

// flushLoop periodically writes the buffered records to the file, so that no request waits for a write.
func (r *Recorder) flushLoop() {
	defer close(r.done)
	tick := time.NewTicker(flushInterval)
	defer tick.Stop()
	for last := false; !last; {
		select {
		case <-tick.C:
		case <-r.stop:
			<-r.watcherDone // watchStalls may still add a record
			last = true
		}
		r.mu.Lock()
		r.buf, r.flushBuf = r.flushBuf[:0], r.buf
		r.quota = requestsPerFlush
		r.slowQuota = requestsPerFlush
		r.slowThreshold = r.latencies.takeSlowThreshold()
		lost := r.lostRecords
		r.lostRecords = 0
		r.mu.Unlock()
		if !r.flush(lost) {
			return
		}
	}
}

// flush writes the records in r.flushBuf and any data left from a failed write. It reports whether recording can
// continue. A failed write does not stop recording, because a node that is out of memory may be able to write later.
func (r *Recorder) flush(lost uint64) bool {
	r.unwritten = stagefile.AppendBlock(r.unwritten, r.flushBuf...)
	if lost > 0 {
		r.unwritten = (&stagefile.Record{Kind: stagefile.Lost, Peer: stagefile.NoPeer, A: lost}).Append(r.unwritten)
	}
	r.unwrittenOrLost = r.unwrittenOrLost + uint64(len(r.flushBuf)) + lost
	r.unwrittenRecords += int64(len(r.flushBuf))
	if len(r.unwritten) == 0 {
		return true
	}
	if r.err = r.write(r.unwritten); r.err != nil {
		if r.unwrittenRecords > maxBufferedRecords {
			loss := stagefile.Record{Kind: stagefile.Lost, Peer: stagefile.NoPeer, A: r.unwrittenOrLost}
			r.unwritten = loss.Append(r.unwritten[:0])
			r.unwrittenRecords = 0
		}
		return true
	}
	r.unwritten = r.unwritten[:0]
	r.unwrittenOrLost = 0
	r.records += r.unwrittenRecords
	r.unwrittenRecords = 0
	if r.fileSize <= r.maxFileBytes {
		return true
	}
	if r.err = r.rotate(); r.err != nil {
		r.mu.Lock()
		r.rotationFailed = true
		r.mu.Unlock()
	}
	return r.err == nil
}

// Close flushes the buffer and returns any write error.
func (r *Recorder) Close() error {
	if r == nil {
		return nil
	}
	r.stopOnce.Do(func() { close(r.stop) })
	<-r.watcherDone
	<-r.done
	if err := r.file.Close(); r.err == nil && !errors.Is(err, os.ErrClosed) {
		r.err = err
	}
	return r.err
}
