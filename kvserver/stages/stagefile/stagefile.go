// Package stagefile defines and reads the trace file that a kvserver node writes. Its records hold the time at which a
// request passed each stage. Package stages has the recorder.
//
// All nodes of a host share one monotonic clock, so the network latency between two nodes is exactly the arrival time
// at one minus the departure time at the other.
package stagefile

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
)

// A Kind is a record's type, which determines the meaning of its fields.
type Kind uint8

// Kinds of record.
const (
	// Request is a client command, recorded by the node that responded. A is its [Hash], B the index of its entry (0
	// for reads), N its connection.
	Request Kind = 1 + iota
	// Store is a write of the entries A to B, of N bytes, to a node's log.
	Store
	// Send is a message from the leader to the member Peer with the entries A to B.
	Send
	// Receive is the arrival of a Send at the follower. Peer is the leader.
	Receive
	// Apply is the application of the entries A to B to the state machine.
	Apply
	// Lost counts A records that were dropped because the buffer was full or the file was rotated.
	Lost
	// Through is the leader's write-through of the entries A to B to the downstream cache.
	Through
	// Encode is the encoding of a batch of commands into one entry of N bytes. A and B both hold the entry's index.
	Encode
	// Still is a stall: the node's threads were due to run and could not. Code is the reason.
	Still
	// Term marks the entries from A on as being of the Raft term B, until a later Term record.
	Term
	kindLimit
)

// Stages of a Request, as indices of [Record.T].
const (
	Received = iota // the command's last byte was read from the socket
	Parsed          // the command was parsed
	Queued          // a write waits for the proposer, a read for the leadership check
	Proposed        // a write was dequeued for encoding; a read passed the leadership check
	Locking         // a read waits for the state's lock
	Locked          // the read holds the lock
	Answered        // the result is ready
	Encoding        // its reply is being written
	Sent            // the reply's bytes were given to the socket
)

// Stages of a Store.
const (
	StoreBegun   = iota
	StoreCoded   // the entries are encoded, and the write begins
	StoreWritten // the entries are written, and fsync begins
	StoreSynced
	StoreDone
)

// Stages of a Send.
const (
	SendBegun = iota
	SendDone  // the message was written to the socket
	SendAcked // the acknowledgement was read
)

// Stages of a Receive.
const (
	ReceiveBegun    = iota // the message's first byte was read
	ReceiveDecoded         // the message was read and decoded
	ReceiveAnswered        // the acknowledgement was given to the socket
)

// Stages of an Apply.
const (
	ApplyBegun  = iota
	ApplyLocked // the state's lock is held
	ApplyDone
	ApplyDecoded // the entries are decoded; this happens between ApplyBegun and ApplyLocked
)

// Stages of an Encode.
const (
	EncodeBegun = iota // the batch's commands were taken from the queue
	EncodeDone
)

// Slow is set in the Code of a Request that was recorded beyond the sampling quota because it was slow.
const Slow = 0x80

// Stages of a Through.
const (
	ThroughBegun = iota // the write left the queue
	ThroughDone         // the replies were read, or the write was abandoned
)

// Start and end of a Still (a stall), as indices of [Record.T].
const (
	StillFrom = iota
	StillUntil
)

// Causes of a Still (a stall), as values of [Record.Code].
const (
	NoCPU      = 1 + iota // CPU contention, or the CPU quota was exhausted
	Stopped               // stopped by a signal or a freezer
	Collecting            // stop-the-world GC pause
	Busy                  // other goroutines occupied all of Go's processors
)

// NoPeer is the Peer of a record that involves no other member.
const NoPeer = 0xff

// A Record is one trace record. T holds monotonic host times in ns, and 0 for stages that were not passed.
type Record struct {
	Kind  Kind
	Code  uint8 // for a Request: kvserver's command code, possibly with [Slow]
	Peer  uint8 // index into the header's Members
	Group uint8 // the Raft group to which the entry indexes belong
	N     uint32
	A, B  uint64
	T     [9]int64
}

// Size is the length of an encoded record.
const Size = 8 + 16 + 9*8

// Append appends the encoded record.
func (r *Record) Append(b []byte) []byte {
	b = append(b, byte(r.Kind), r.Code, r.Peer, r.Group)
	b = binary.LittleEndian.AppendUint32(b, r.N)
	b = binary.LittleEndian.AppendUint64(b, r.A)
	b = binary.LittleEndian.AppendUint64(b, r.B)
	for _, t := range r.T {
		b = binary.LittleEndian.AppendUint64(b, uint64(t))
	}
	return b
}

func (r *Record) decode(b []byte) error {
	r.Kind = Kind(b[0])
	r.Code = b[1]
	r.Peer = b[2]
	r.Group = b[3]
	if r.Kind == 0 || r.Kind >= kindLimit {
		return fmt.Errorf("unknown record kind %d", b[0])
	}
	r.N = binary.LittleEndian.Uint32(b[4:])
	r.A, r.B = binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint64(b[16:])
	for i := range r.T {
		r.T[i] = int64(binary.LittleEndian.Uint64(b[24+8*i:]))
	}
	return nil
}

// Hash identifies a command by its key and the value that it writes ("" if none). Values in a history are unique, so it
// distinguishes all writes.
func Hash[K, V []byte | string](key K, value V) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	h.Write([]byte{0})
	h.Write([]byte(value))
	return h.Sum64()
}

// A Header is the first line of a file of records.
type Header struct {
	Format  string   `json:"format"` // [Format] or [Packed]
	Node    string   `json:"node"`
	Members []string `json:"members"`
	// Offset is the time namespace's offset from the host's monotonic clock in ns. Records already have host times.
	Offset int64 `json:"offset_ns"`
}

// Format is the version of a file that has only records of fixed size.
const Format = "brownout.stages/1"

// Read calls each for every record of a file. A truncated last record, as a killed node leaves it, is not an error. A
// restarted node writes a new header.
func Read(r io.Reader, each func(*Header, *Record)) error {
	_, err := readRecords(r, each)
	return err
}

// Old returns the name under which the recorder keeps a file after rotating it.
func Old(path string) string { return path + ".old" }

// ValidLength returns the length of a file in bytes, up to the end of its last complete record.
func ValidLength(r io.Reader) (int64, error) { return readRecords(r, nil) }

// readRecords calls each for every record, and returns the length of the valid part of the file. If each is nil, it
// does not decode the contents of blocks.
func readRecords(r io.Reader, each func(*Header, *Record)) (validLen int64, err error) {
	in := bufio.NewReaderSize(r, 1<<16)
	var h *Header
	var rec Record
	var block []byte
	buf := make([]byte, Size)
	for n := 0; ; n++ {
		first, err := in.Peek(1)
		if errors.Is(err, io.EOF) {
			return validLen, nil
		}
		if err != nil {
			return validLen, err
		}
		if first[0] == '{' {
			line, err := in.ReadBytes('\n')
			if errors.Is(err, io.EOF) {
				return validLen, nil
			}
			if err != nil {
				return validLen, err
			}
			h = &Header{}
			if err := json.Unmarshal(line, h); err != nil || (h.Format != Format && h.Format != Packed) {
				return validLen, fmt.Errorf("header %.60q: want format %s", line, Format)
			}
			validLen += int64(len(line))
			continue
		}
		if h == nil {
			return validLen, fmt.Errorf("missing %s header", Format)
		}
		if first[0] == blockMark {
			head, _ := in.Peek(blockHeaderSize) // any error recurs in the ReadFull below
			size := blockHeaderSize
			if len(head) == blockHeaderSize {
				size += int(min(binary.LittleEndian.Uint32(head[1:]), maxBlockSize))
			}
			block = slices.Grow(block[:0], size)[:size]
			_, err := io.ReadFull(in, block)
			if errors.Is(err, io.ErrUnexpectedEOF) {
				return validLen, nil
			}
			if err == nil && each != nil {
				err = unpack(block[blockHeaderSize:], &rec, func() { each(h, &rec) })
			}
			if err != nil {
				return validLen, fmt.Errorf("block at byte %d: %w", validLen, err)
			}
			validLen += int64(size)
			continue
		}
		if _, err := io.ReadFull(in, buf); errors.Is(err, io.ErrUnexpectedEOF) {
			return validLen, nil
		} else if err != nil {
			return validLen, err
		}
		if err := rec.decode(buf); err != nil {
			return validLen, fmt.Errorf("record %d: %w", n, err)
		}
		validLen += Size
		if each != nil {
			each(h, &rec)
		}
	}
}
