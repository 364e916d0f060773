package stagefile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
)

// Packed is the format name in the header of a trace file that may hold blocks of compressed ("packed") records, which
// take a quarter of the space.
const Packed = "brownout.stages/2"

// These constants describe a block of packed records. A block consists of blockMark, the length of its records in 4
// bytes, and the records. Each record has Kind, Code, Peer and Group as bytes, and then varints: N, A, B, a mask of the
// times that are set, and those times. Each index and time is stored as the difference from the previous one in the
// block. The field A of a Request record is a hash, and takes 8 bytes.
const (
	blockMark       = 0xb2
	blockHeaderSize = 5
	maxBlockSize    = 64 << 20
)

// AppendBlock appends records as one block.
func AppendBlock(b []byte, records ...Record) []byte {
	if len(records) == 0 {
		return b
	}
	b = append(b, blockMark, 0, 0, 0, 0)
	start := len(b)
	var index uint64
	var at int64
	appendIndex := func(i uint64) {
		b = binary.AppendVarint(b, int64(i-index))
		index = i
	}
	for i := range records {
		r := &records[i]
		b = binary.AppendUvarint(append(b, byte(r.Kind), r.Code, r.Peer, r.Group), uint64(r.N))
		if r.Kind == Request {
			b = binary.LittleEndian.AppendUint64(b, r.A)
		} else {
			appendIndex(r.A)
		}
		appendIndex(r.B)
		var set uint64
		for k, t := range r.T {
			if t != 0 {
				set |= 1 << k
			}
		}
		b = binary.AppendUvarint(b, set)
		for _, t := range r.T {
			if t != 0 {
				b = binary.AppendVarint(b, t-at)
				at = t
			}
		}
	}
	binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	return b
}

var errDamagedBlock = errors.New("damaged block")

// A varintReader reads varints. Past the end of its input it returns zeros and sets truncated.
type varintReader struct {
	buf       []byte
	pos       int
	truncated bool
}

func (r *varintReader) uvarint() (v uint64) {
	for shift := 0; r.pos < len(r.buf); shift += 7 {
		c := r.buf[r.pos]
		r.pos++
		v |= uint64(c&0x7f) << (shift & 63)
		if c < 0x80 {
			return v
		}
	}
	r.truncated = true
	return 0
}

func (r *varintReader) varint() int64 {
	v := r.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// decodeBlock decodes the records of a block into r, one at a time, and calls each after every record.
func decodeBlock(block []byte, r *Record, each func()) error {
	u := varintReader{buf: block}
	var index uint64
	var at int64
	for u.pos < len(block) {
		head := block[u.pos:]
		if len(head) < 4 {
			return errDamagedBlock
		}
		*r = Record{Kind: Kind(head[0]), Code: head[1], Peer: head[2], Group: head[3]}
		if r.Kind == 0 || r.Kind >= kindLimit {
			return fmt.Errorf("unknown record kind %d", head[0])
		}
		u.pos += 4
		r.N = uint32(u.uvarint())
		if r.Kind != Request {
			index += uint64(u.varint())
			r.A = index
		} else {
			u.pos += 8
			if u.pos <= len(block) {
				r.A = binary.LittleEndian.Uint64(block[u.pos-8:])
			}
		}
		index += uint64(u.varint())
		r.B = index
		set := u.uvarint()
		if set>>len(r.T) != 0 {
			return errDamagedBlock
		}
		for ; set != 0; set &= set - 1 {
			at += u.varint()
			r.T[bits.TrailingZeros64(set)] = at
		}
		if u.truncated {
			return errDamagedBlock
		}
		each()
	}
	return nil
}
