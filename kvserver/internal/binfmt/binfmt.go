// Package binfmt reads and writes the varints and length-prefixed byte strings that make up kvserver's log entries and
// peer messages.
package binfmt

import (
	"encoding/binary"
	"errors"
)

// AppendBytes appends the length of s and then s.
func AppendBytes[T []byte | string](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// ErrTruncated reports a truncated entry.
var ErrTruncated = errors.New("entry is truncated")

// A Reader consumes values from Rest. After the first truncated value, [Reader.Truncated] is set and all values are
// empty.
type Reader struct {
	Rest      []byte
	Truncated bool
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Truncated = true
		return 0
	}
	v := r.Rest[0]
	r.Rest = r.Rest[1:]
	return v
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.Truncated = true
		r.Rest = nil
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Bytes reads a length-prefixed value written by [AppendBytes]. The result aliases Rest.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.Rest)) {
		r.Truncated = true
		r.Rest = nil
		return []byte{}
	}
	v := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return v
}
