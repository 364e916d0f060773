package history

import (
	"encoding/binary"
	"io/fs"
	"iter"
	"math"
	"slices"
	"unsafe"
)

// A Table holds the metadata of operations for repeated passes in constant memory: every field of [Op] except Value,
// Expect, Result, Blind and Data. It is indexed by time, so a pass over a period reads only that period.
//
// A table is for the analysis of latency and availability, so it stores an aborted transaction with the outcome [OK]:
// the store handled the request normally. [Op.Aborted] still distinguishes it from a commit.
//
// The zero value is an empty table. Passes may nest and run concurrently with each other, but not with [Table.Add].
type Table struct {
	spill     spillBuffer
	blocks    []tableBlock
	openBlock []byte // the records of the last block
	// previous holds the fields of the last record, relative to which the next record is encoded.
	previous struct {
		id, due int64
		err     []byte
	}
	n int
}

// A tableBlock is a sequence of records and the period that they cover.
type tableBlock struct {
	extent
	from, to  int64
	firstCall int64 // the call time of the first record
}

// tableBlockSize is the size in bytes at which a block is full, which is about 500 operations.
const tableBlockSize = 16 << 10

// These are the flag bits of a record's header byte, above the bits of kind and outcome.
const (
	rowSwapped     = 1 << 5
	rowWideNumbers = 1 << 6 // numbers take 8 bytes, not 4
	rowHasExtras   = 1 << 7 // the phase, the error and Resent follow
	noRowHeader    = 0xff   // the value of rowReader.lastHeader before the first record
)

// NewTable returns a table of ops.
func NewTable(ops []Op) *Table {
	t := &Table{}
	for i := range ops {
		t.Add(&ops[i])
	}
	return t
}

// ReadTable returns a table of a history's measured operations, which are those whose [Op.Phase] is empty. It reads
// files as [Scan] does.
func ReadTable(fsys fs.FS, names ...string) (*Table, error) {
	t := &Table{}
	_, err := Scan(fsys, func(op *Op) {
		if op.Phase == "" {
			t.Add(op)
		}
	}, names...)
	if err != nil {
		_ = t.Close() // the table was never read, so Close has no read error to report
		return nil, err
	}
	return t, nil
}

// Add appends an operation. It does not retain op.
func (t *Table) Add(op *Op) {
	if len(t.openBlock) >= tableBlockSize {
		t.blocks[len(t.blocks)-1].extent = t.spill.put(t.openBlock)
		// strings from an earlier iteration may still point into the old buffer
		t.openBlock = make([]byte, 0, cap(t.openBlock))
	}
	if len(t.openBlock) == 0 {
		t.blocks = append(t.blocks, tableBlock{from: math.MaxInt64, to: math.MinInt64, firstCall: op.Call})
		t.previous.id = 0
		t.previous.due = 0
		t.previous.err = t.previous.err[:0]
	}
	block := &t.blocks[len(t.blocks)-1]
	block.from, block.to = min(block.from, op.Due, op.Call), max(block.to, op.Due, op.Return)

	numbers := [...]int64{
		op.ID - t.previous.id, int64(op.Client), op.Due - t.previous.due, op.Call - op.Due, op.Return - op.Call,
	}
	t.previous.id = op.ID
	t.previous.due = op.Due
	kind := slices.Index(spoolKinds[:], op.Kind)
	outcome := slices.Index(spoolOutcomes[:], op.Outcome)
	if op.Aborted() {
		outcome = slices.Index(spoolOutcomes[:], OK)
	}
	head := byte(kind&kindMask | outcome<<outcomeShift&outcomeMask)
	if op.Swapped {
		head |= rowSwapped
	}
	if slices.ContainsFunc(numbers[:], func(n int64) bool { return n != int64(int32(n)) }) {
		head |= rowWideNumbers
	}
	if op.Phase != "" || op.Error != "" || op.Resent != nil {
		head |= rowHasExtras
	}
	b := append(t.openBlock, head)
	for _, n := range numbers {
		if head&rowWideNumbers != 0 {
			b = binary.LittleEndian.AppendUint64(b, uint64(n))
		} else {
			b = binary.LittleEndian.AppendUint32(b, uint32(n))
		}
	}
	b = appendRowText(appendRowText(b, op.Key), op.Node)
	if kind == notInTable {
		b = appendRowText(b, string(op.Kind))
	}
	if outcome == notInTable {
		b = appendRowText(b, string(op.Outcome))
	}
	if head&rowHasExtras != 0 {
		b = appendRowText(b, op.Phase)
		if op.Error == string(t.previous.err) {
			b = append(b, 0)
		} else {
			b = appendRowText(append(b, 1), op.Error)
			t.previous.err = append(t.previous.err[:0], op.Error...)
		}
		b = appendRowResent(b, op.Resent)
	}
	t.openBlock = b
	t.n++
}

// Len returns the number of operations.
func (t *Table) Len() int { return t.n }

// All yields every operation in the order of [Table.Add]. Each iteration overwrites the yielded operation, so keep a
// copy and not the pointer. A retained string keeps its 16 KiB block in memory, so clone long-lived strings.
func (t *Table) All() iter.Seq[*Op] { return t.During(math.MinInt64, math.MaxInt64) }

// During is like [Table.All], but yields only the operations that were due or in flight at some time in [from, to].
func (t *Table) During(from, to int64) iter.Seq[*Op] {
	return func(yield func(*Op) bool) {
		var op Op
		for i := range t.blocks {
			block := &t.blocks[i]
			if block.to < from || block.from > to {
				continue
			}
			r := rowReader{in: t.openBlock, lastHeader: noRowHeader}
			if i < len(t.blocks)-1 {
				r.in = t.spill.get(block.extent)
			}
			for op = (Op{}); r.pos < len(r.in); {
				r.next(&op)
				if max(op.Due, op.Return) >= from && min(op.Due, op.Call) <= to && !yield(&op) {
					return
				}
			}
		}
	}
}

// SplitTimes returns ascending times that divide the period between from and to into parts of about 30 000 operations.
func (t *Table) SplitTimes(from, to int64) (times []int64) {
	const blocksPerPart = 64 // about 30 000 operations
	for i := blocksPerPart; i < len(t.blocks); i += blocksPerPart {
		if at := t.blocks[i].firstCall; at > from && at < to {
			times = append(times, at)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// Close releases the temporary file. An error means that an earlier iteration over the table missed operations, so the
// result of that iteration is invalid.
func (t *Table) Close() error { return t.spill.close() }

// A rowReader decodes one block of a table.
type rowReader struct {
	in         []byte
	pos        int
	lastHeader byte // the header byte of the previous record
	err        string
}

// next decodes a record into op, which must hold the previous record. Strings that rarely change are assigned only when
// they do, because storing a pointer is slow while the GC runs.
func (r *rowReader) next(op *Op) {
	head := r.in[r.pos]
	var id, client, due, wait, took int64
	if le := binary.LittleEndian; head&rowWideNumbers != 0 {
		b := (*[40]byte)(r.in[r.pos+1:])
		id, client, due = int64(le.Uint64(b[0:])), int64(le.Uint64(b[8:])), int64(le.Uint64(b[16:]))
		wait, took = int64(le.Uint64(b[24:])), int64(le.Uint64(b[32:]))
		r.pos += 1 + len(b)
	} else {
		b := (*[20]byte)(r.in[r.pos+1:])
		id = decodeInt32(b[0:])
		client = decodeInt32(b[4:])
		due = decodeInt32(b[8:])
		wait = decodeInt32(b[12:])
		took = decodeInt32(b[16:])
		r.pos += 1 + len(b)
	}
	op.ID += id
	op.Client = int(client)
	op.Due += due
	op.Call = op.Due + wait
	op.Return = op.Due + wait + took
	op.Swapped = head&rowSwapped != 0
	op.Key = r.readText()
	op.Node = r.readText()
	changed := head ^ r.lastHeader
	if k := int(head & kindMask); k < len(spoolKinds) {
		op.Kind = spoolKinds[k]
	} else {
		op.Kind = Kind(r.readText())
	}
	if o := int(head & outcomeMask >> outcomeShift); o >= len(spoolOutcomes) {
		op.Outcome = Outcome(r.readText())
	} else if changed&outcomeMask != 0 {
		op.Outcome = spoolOutcomes[o]
	}
	r.lastHeader = head
	if head&rowHasExtras != 0 {
		op.Phase = r.readText()
		r.pos++
		if r.in[r.pos-1] != 0 {
			r.err = r.readText()
		}
		op.Error = r.err
		op.Resent = r.readResent()
	} else if changed&rowHasExtras != 0 {
		op.Phase = ""
		op.Error = ""
		op.Resent = nil
	}
}

// appendRowResent appends a 0 for nil, or else a 1 and the fields.
func appendRowResent(b []byte, r *Resent) []byte {
	if r == nil {
		return append(b, 0)
	}
	b = binary.LittleEndian.AppendUint64(append(b, 1), uint64(r.Sends))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.FirstAnswer))
	return appendRowText(b, r.FirstError)
}

func (r *rowReader) readResent() *Resent {
	r.pos++
	if r.in[r.pos-1] == 0 {
		return nil
	}
	sends := binary.LittleEndian.Uint64(r.in[r.pos:])
	first := binary.LittleEndian.Uint64(r.in[r.pos+8:])
	r.pos += 16
	return &Resent{Sends: int(sends), FirstAnswer: int64(first), FirstError: r.readText()}
}

func decodeInt32(b []byte) int64 { return int64(int32(binary.LittleEndian.Uint32(b))) }

// readText reads a string that points into the block, whose bytes never change. The string's length precedes its
// content, as a sum of bytes that ends with the first byte below 255.
func (r *rowReader) readText() string {
	n := 0
	for ; r.in[r.pos] == 255; r.pos++ {
		n += 255
	}
	n += int(r.in[r.pos])
	r.pos += 1 + n
	return unsafe.String(unsafe.SliceData(r.in), len(r.in))[r.pos-n : r.pos]
}

func appendRowText(b []byte, s string) []byte {
	n := len(s)
	for ; n >= 255; n -= 255 {
		b = append(b, 255)
	}
	return append(append(b, byte(n)), s...)
}
