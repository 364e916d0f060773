package history

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"
)

// A Recorder records operations without adding to their latency. Each client appends to its own [Log] without a lock.
// [Recorder.Flush] writes the completed records, so a killed run loses only the records since the last flush, and
// memory holds only unflushed records.
type Recorder struct {
	mu           sync.Mutex // protects logs and serializes flushes
	w            io.Writer
	logs         []*Log
	wroteMagic   bool
	buf          []byte
	bytesWritten int64
	err          error // the first write error, which every later flush returns
}

// NewRecorder returns a recorder that writes to w in the binary spool format (history.bin).
func NewRecorder(w io.Writer) *Recorder { return &Recorder{w: w} }

// chunkSize is the size in bytes of a log's buffers. It is small because each of up to 10 000 clients holds one.
const chunkSize = 1 << 10

// A logChunk is a buffer that one goroutine fills while another reads it. The first usedBytes bytes are never written
// again, and usedBytes never decreases.
type logChunk struct {
	data      []byte
	usedBytes atomic.Int64
	next      atomic.Pointer[logChunk]
}

// A Log records the operations of one goroutine, in the order of their calls.
type Log struct {
	number  uint64
	delta   deltaState
	scratch []byte
	tail    *logChunk // the chunk being filled; used only by the goroutine that owns the log

	head         *logChunk // the oldest chunk that is not fully flushed; used only by Flush
	flushedBytes int64     // number of bytes of the head chunk that were flushed
}

// Log returns a new log.
func (r *Recorder) Log() *Log {
	c := &logChunk{data: make([]byte, chunkSize)}
	r.mu.Lock()
	defer r.mu.Unlock()
	l := &Log{number: uint64(len(r.logs)), tail: c, head: c}
	r.logs = append(r.logs, l)
	return l
}

// Add records op and does not retain it. Call times in one log must not decrease.
func (l *Log) Add(op *Op) {
	l.scratch = l.delta.appendRecord(l.scratch[:0], op)
	n := l.tail.usedBytes.Load()
	if int(n)+len(l.scratch) > len(l.tail.data) {
		c := &logChunk{data: make([]byte, max(chunkSize, len(l.scratch)))}
		l.tail.next.Store(c)
		l.tail = c
		n = 0
	}
	copy(l.tail.data[n:], l.scratch)
	l.tail.usedBytes.Store(n + int64(len(l.scratch)))
}

// Flush writes the buffered records. An error is permanent; the file is then valid up to its last whole block.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return r.err
	}
	b := r.buf[:0]
	if !r.wroteMagic {
		b = append(b, spoolMagic...)
		r.wroteMagic = true
	}
	for _, l := range r.logs {
		b = l.appendUnflushed(b)
	}
	r.buf = b
	if len(b) == 0 {
		return nil
	}
	n, err := r.w.Write(b)
	r.bytesWritten += int64(n)
	if err != nil {
		r.err = fmt.Errorf("write spool: %w", err)
	}
	return r.err
}

// endMark is the empty block that ends a complete binary history. It holds no records, so decoding skips it.
var endMark = func() []byte {
	b := []byte{0, 0}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}()

// End flushes and writes the end marker. A file without the marker counts as truncated, even if its last block is
// whole, because a recorded read may have observed a write that is missing from the file.
func (r *Recorder) End() error {
	if err := r.Flush(); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	n, err := r.w.Write(endMark)
	r.bytesWritten += int64(n)
	if err != nil {
		r.err = fmt.Errorf("write spool: %w", err)
	}
	return r.err
}

// Bytes returns the number of bytes written so far.
func (r *Recorder) Bytes() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bytesWritten
}

// appendUnflushed appends the log's unflushed records to b, as checksummed blocks of the spool format.
func (l *Log) appendUnflushed(b []byte) []byte {
	for {
		next := l.head.next.Load() // load next before usedBytes, which is final once a next chunk exists
		n := l.head.usedBytes.Load()
		if n > l.flushedBytes {
			start := len(b)
			b = binary.AppendUvarint(b, l.number)
			b = binary.AppendUvarint(b, uint64(n-l.flushedBytes))
			b = append(b, l.head.data[l.flushedBytes:n]...)
			b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
			l.flushedBytes = n
		}
		if next == nil {
			return b
		}
		l.head = next
		l.flushedBytes = 0
	}
}
