package kvserver

import (
	"encoding/binary"
	"fmt"

	"brownout/kvserver/internal/binfmt"
	"brownout/kvserver/internal/resp"
)

// binaryCodecID is the id of the binary codec.
//
// A Raft entry holds many commands, in the order in which they were proposed:
//
//	entry = codec(1) payload
//
// This file implements the default codec, binary. The others (codec.go) exist to measure their cost. The binary payload
// is:
//
//	payload = count command*
//	command = kind [session seq] [extras] nargs arg*
//	session = arg
//	extras  = nfields (name value)* padding
//	arg     = length bytes
//
// session and seq are present only if kind has bit 0x80, and extras only if it has bit 0x40. name, value and padding
// are each an arg, and are discarded when read. All numbers except codec and kind are unsigned varints. A node stops at
// an unknown codec or kind, because guessing could make its state diverge.
const binaryCodecID = 1

// These are size limits in bytes. They must be the same on every node, because the results of commands depend on them.
const (
	maxKeyBytes       = 64 << 10
	maxValueBytes     = resp.MaxValueBytes
	maxSessionIDBytes = 256
)

// An opKind identifies a replicated command. The comment of each constant lists the command's arguments.
type opKind uint8

const (
	opSet     opKind = 1 + iota // arguments: key value
	opSetNX                     // arguments: key value; sets the key only if it is absent
	opSetXX                     // arguments: key value; sets the key only if it is present
	opDel                       // arguments: key...
	opAppend                    // arguments: key value
	opCAS                       // arguments: key old new
	opMSet                      // arguments: (key value)...
	opSession                   // argument: session id
	// opGet has the argument key. It and the following kinds are reads, which are in the log only if they lie between
	// the writes of one pipeline.
	opGet
	opMGet   // arguments: key...
	opExists // arguments: key...
	opStrlen // argument: key
	opDBSize // no arguments
	// opKindLimit is one more than the highest valid kind.
	opKindLimit
)

// These flags in the kind byte of an encoded command show that a session or filler data (commandExtras) follows.
const (
	hasSessionFlag = 0x80
	hasExtrasFlag  = 0x40
)

// opArity holds, for each kind, the minimum number of arguments and the step in which more may follow (0 if none may).
var opArity = [opKindLimit]struct{ min, step int }{
	opSet: {2, 0}, opSetNX: {2, 0}, opSetXX: {2, 0}, opDel: {1, 1}, opAppend: {2, 0}, opCAS: {3, 0}, opMSet: {2, 2},
	opSession: {1, 0}, opGet: {1, 0}, opMGet: {1, 1}, opExists: {1, 1}, opStrlen: {1, 0}, opDBSize: {0, 0},
}

func (k opKind) isRead() bool { return k >= opGet }

// acceptsArgCount reports whether a command of this kind can have n arguments.
func (k opKind) acceptsArgCount(n int) bool {
	if k == 0 || k >= opKindLimit {
		return false
	}
	a := opArity[k]
	return n == a.min || (a.step > 0 && n > a.min && (n-a.min)%a.step == 0)
}

// An op is one parsed command, in the form in which it is stored in the Raft log and applied.
type op struct {
	kind    opKind
	args    [][]byte
	session []byte // the session id of a ONCE command; nil if the command is not deduplicated
	seq     uint64
}

// size returns an upper bound of the op's encoded length.
func (o *op) size() int {
	n := 1 + 2*binary.MaxVarintLen64 + binary.MaxVarintLen32 + len(o.session)
	for _, a := range o.args {
		n += binary.MaxVarintLen32 + len(a)
	}
	return n
}

func appendCommands(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	b = binary.AppendUvarint(b, uint64(len(ops)))
	for i := range ops {
		o := &ops[i]
		kind := byte(o.kind)
		if o.session != nil {
			kind |= hasSessionFlag
		}
		if !x.isEmpty() {
			kind |= hasExtrasFlag
		}
		b = append(b, kind)
		if o.session != nil {
			b = binfmt.AppendBytes(b, o.session)
			b = binary.AppendUvarint(b, o.seq)
		}
		if !x.isEmpty() {
			b = x.appendTo(b)
		}
		b = binary.AppendUvarint(b, uint64(len(o.args)))
		for _, a := range o.args {
			b = binfmt.AppendBytes(b, a)
		}
	}
	return b, nil
}

func (e *commandExtras) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(e.fields)))
	for _, f := range e.fields {
		b = binfmt.AppendBytes(binfmt.AppendBytes(b, f.Name), f.Value)
	}
	return binfmt.AppendBytes(b, e.padding)
}

// skipExtras skips the bytes that commandExtras.appendTo has written.
func skipExtras(r *binfmt.Reader) {
	n := r.Uvarint()
	if n > uint64(len(r.Rest)) {
		r.Truncated = true
		return
	}
	for range 2*n + 1 {
		r.Bytes()
	}
}

func decodeCommands(b []byte, ops []op) ([]op, error) {
	r := binfmt.Reader{Rest: b}
	count := r.Uvarint()
	if count > uint64(len(r.Rest)) { // a command takes at least two bytes
		return nil, binfmt.ErrTruncated
	}
	flat := make([][]byte, 0, 2*count)
	for range count {
		k := r.Byte()
		o := op{kind: opKind(k &^ (hasSessionFlag | hasExtrasFlag))}
		if k&hasSessionFlag != 0 {
			o.session = r.Bytes()
			o.seq = r.Uvarint()
		}
		if k&hasExtrasFlag != 0 {
			skipExtras(&r)
		}
		nargs := r.Uvarint()
		if nargs > uint64(len(r.Rest)) {
			return nil, binfmt.ErrTruncated
		}
		if !r.Truncated && !o.kind.acceptsArgCount(int(nargs)) {
			return nil, fmt.Errorf("command kind %d with %d arguments is unknown", o.kind, nargs)
		}
		first := len(flat)
		for range nargs {
			flat = append(flat, r.Bytes())
		}
		o.args = flat[first:len(flat):len(flat)]
		ops = append(ops, o)
	}
	switch {
	case r.Truncated:
		return nil, binfmt.ErrTruncated
	case len(r.Rest) > 0:
		return nil, fmt.Errorf("entry has %d trailing bytes", len(r.Rest))
	}
	return ops, nil
}
