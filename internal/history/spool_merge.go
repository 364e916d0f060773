package history

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"math"
	"slices"
	"strconv"
)

// ErrTruncated reports a truncated spool (history.bin), such as a file whose writer was killed. The earlier blocks are
// valid, but their reads may have observed writes that are missing from the file.
var ErrTruncated = errors.New("the spool is truncated: it has no end marker; check its run directory, " +
	"which treats missing operations as unknown")

var errBadRecord = errors.New("a spool block holds an invalid record")

// segmentSize is the approximate number of bytes of a binary history that are merged at a time.
const segmentSize = 256 << 10

// A segment is a sequence of consecutive blocks of a binary history, which are loaded and merged together.
type segment struct {
	blockCount   int
	minLaterCall int64 // the earliest call time in all later segments
}

// ReadSpool decodes a spool (history.bin) of size bytes and yields its operations in call order. It reads the file
// twice, and keeps in memory only the blocks that overlap in time. It yields [ErrTruncated] after all valid operations;
// any other error ends the iteration at once.
func ReadSpool(r io.ReaderAt, size int64) iter.Seq2[Op, error] {
	return func(yield func(Op, error) bool) {
		segments, err := scanSegments(r, size)
		if err == nil || errors.Is(err, ErrTruncated) {
			m := logMerger{logs: map[uint64]*logReader{}}
			more, bad := m.merge(newBlockReader(r, size), segments, yield)
			if !more {
				return
			}
			err = cmp.Or(bad, err)
		}
		if err != nil {
			yield(Op{}, err)
		}
	}
}

// scanSegments divides the valid blocks into segments.
func scanSegments(r io.ReaderAt, size int64) (segments []segment, err error) {
	in := newBlockReader(r, size)
	deltas := map[uint64]deltaState{}
	dec := recordDecoder{skipStrings: true}
	var start int64
	var op Op
	for {
		var log uint64
		if log, dec.in, err = in.next(); err != nil {
			break
		}
		if segments == nil || in.offset-start > segmentSize {
			segments = append(segments, segment{minLaterCall: math.MaxInt64})
			start = in.offset
		}
		s := &segments[len(segments)-1]
		s.blockCount++
		for dec.deltaState = deltas[log]; len(dec.in) > 0; {
			if !dec.next(&op) {
				return nil, errBadRecord
			}
			// For now this holds the segment's own earliest call. The loop below replaces it.
			s.minLaterCall = min(s.minLaterCall, op.Call)
		}
		deltas[log] = dec.deltaState
	}
	later := int64(math.MaxInt64)
	for i := range slices.Backward(segments) {
		segments[i].minLaterCall, later = later, min(later, segments[i].minLaterCall)
	}
	if err == io.EOF {
		err = nil
	}
	return segments, err
}

// A logMerger merges the per-client logs of a binary history. Each log is in call order, so the merged operations are
// in call order too.
type logMerger struct {
	dec     recordDecoder // shared by all logs, so that they share its cached strings
	logs    map[uint64]*logReader
	logHeap []*logReader // a heap of the logs that have a next operation
}

// A logReader holds the records of one [Log] that have not been merged yet.
type logReader struct {
	delta deltaState
	in    []byte
	op    Op
	hasOp bool // op holds a decoded operation that has not been yielded yet
}

// merge yields the operations of the segments, and reports whether yield wants more.
func (m *logMerger) merge(in *blockReader, segments []segment, yield func(Op, error) bool) (more bool, err error) {
	for _, s := range segments {
		for range s.blockCount {
			if err := m.loadBlock(in); err != nil {
				return true, err
			}
		}
		for i := len(m.logHeap)/2 - 1; i >= 0; i-- {
			m.siftDown(i)
		}
		for len(m.logHeap) > 0 && m.logHeap[0].op.Call <= s.minLaterCall {
			first := m.logHeap[0]
			if !yield(first.op, nil) {
				return false, nil
			}
			if err := m.advance(first); err != nil {
				return true, err
			}
			if last := len(m.logHeap) - 1; !first.hasOp {
				m.logHeap[0], m.logHeap = m.logHeap[last], m.logHeap[:last]
			}
			m.siftDown(0)
		}
	}
	return true, nil
}

// loadBlock reads the next block, and appends its records to the log that they belong to. It leaves the heap unordered.
func (m *logMerger) loadBlock(in *blockReader) error {
	log, records, err := in.next()
	if err != nil {
		return err
	}
	l := m.logs[log]
	if l == nil {
		l = &logReader{}
		m.logs[log] = l
	}
	l.in = append(l.in, records...)
	if l.hasOp {
		return nil
	}
	err = m.advance(l)
	if l.hasOp {
		m.logHeap = append(m.logHeap, l)
	}
	return err
}

// advance decodes a log's next operation, if there is one.
func (m *logMerger) advance(l *logReader) error {
	l.op = (Op{})
	l.hasOp = len(l.in) > 0
	if !l.hasOp {
		l.in = nil
		return nil
	}
	m.dec.deltaState = l.delta
	m.dec.in = l.in
	if !m.dec.next(&l.op) {
		return errBadRecord
	}
	l.delta = m.dec.deltaState
	l.in = m.dec.in
	l.op.clearUnusedFields()
	if err := l.op.validate(); err != nil {
		return fmt.Errorf("operation %d: %w", l.op.ID, err)
	}
	return nil
}

// siftDown restores the heap order below index i.
func (m *logMerger) siftDown(i int) {
	for heap := m.logHeap; ; {
		smallest := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(heap); child++ {
			if a, b := &heap[child].op, &heap[smallest].op; a.Call < b.Call || (a.Call == b.Call && a.ID < b.ID) {
				smallest = child
			}
		}
		if smallest == i {
			return
		}
		heap[i], heap[smallest] = heap[smallest], heap[i]
		i = smallest
	}
}

// A blockReader reads and verifies the blocks of a binary history in order.
type blockReader struct {
	in           *bufio.Reader
	offset, size int64
	buf          []byte
}

func newBlockReader(r io.ReaderAt, size int64) *blockReader {
	return &blockReader{in: bufio.NewReaderSize(io.NewSectionReader(r, 0, size), 64<<10), size: size}
}

// next returns the records of the next block, valid until the next call, or [io.EOF].
func (b *blockReader) next() (log uint64, records []byte, err error) {
	if b.offset == 0 {
		if err := b.readMagic(); err != nil {
			return 0, nil, err
		}
	}
	if _, err := b.in.Peek(1); err == io.EOF {
		return 0, nil, err
	} else if err != nil {
		return 0, nil, fmt.Errorf("read spool at %d: %w", b.offset, err)
	}
	log, err1 := binary.ReadUvarint(b.in)
	length, err2 := binary.ReadUvarint(b.in)
	b.buf = binary.AppendUvarint(binary.AppendUvarint(b.buf[:0], log), length)
	header := len(b.buf)
	if err1 != nil || err2 != nil || length > maxSpoolBlockBytes || b.offset+int64(header)+int64(length)+4 > b.size {
		return 0, nil, ErrTruncated
	}
	end := header + int(length)
	b.buf = slices.Grow(b.buf, int(length)+4)[:end+4]
	if _, err := io.ReadFull(b.in, b.buf[header:]); err != nil {
		return 0, nil, fmt.Errorf("read spool at %d: %w", b.offset, err)
	}
	if crc32.Checksum(b.buf[:end], castagnoli) != binary.LittleEndian.Uint32(b.buf[end:]) {
		if b.offset+int64(len(b.buf)) == b.size {
			return 0, nil, ErrTruncated // a bad checksum in the last block means a torn write
		}
		return 0, nil, fmt.Errorf("spool block at %d: the checksum does not match", b.offset)
	}
	b.offset += int64(len(b.buf))
	return log, b.buf[header:end], nil
}

func (b *blockReader) readMagic() error {
	magic := make([]byte, len(spoolMagic))
	_, err := io.ReadFull(b.in, magic)
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return ErrTruncated
	case err != nil || string(magic) != spoolMagic:
		return cmp.Or(err, errors.New("not a spool: the first line is not "+strconv.Quote(spoolMagic)))
	}
	b.offset = int64(len(magic))
	return nil
}
