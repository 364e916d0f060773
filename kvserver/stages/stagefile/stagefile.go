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

// These are the kinds of trace record. A, B, N, Peer and Code below are fields of [Record].
const (
	// A Request record describes a client command, and is written by the node that replied. Its field A is the
	// command's [Hash], B is the index of its log entry (0 for reads), and N is the id of its connection.
	Request Kind = 1 + iota
	// A Store record describes a write to a node's log. The write holds the entries with indexes A to B, and has N
	// bytes.
	Store
	// A Send record describes a message from the leader to the member Peer. The message holds the log entries with
	// indexes A to B.
	Send
	// A Receive record describes the arrival of the leader's message (see Send) at a follower. Peer is the leader.
	Receive
	// An Apply record describes how the log entries with indexes A to B were applied to the state machine.
	Apply
	// A Lost record reports, in its field A, how many records were dropped because the buffer was full or the file was
	// rotated.
	Lost
	// A Through record describes the leader's write-through to the downstream cache, for the log entries with indexes A
	// to B.
	Through
	// An Encode record describes the encoding of a batch of commands into one log entry of N bytes. A and B both hold
	// the entry's index.
	Encode
	// A Still record describes a stall, in which the node's threads were due to run and could not. Code is the cause.
	Still
	// A Term record states that the log entries from index A on belong to the Raft term B, until a later Term record.
	Term
	// kindLimit is one more than the highest valid kind.
	kindLimit
)

// These are the stages of a client command (a Request record), as indices of [Record.T].
const (
	Received = iota // the command's last byte was read from the socket
	Parsed          // the command was parsed
	Queued          // a write began to wait for the proposer, or a read for the leadership check
	Proposed        // a write was dequeued for encoding, or a read passed the leadership check
	Locking         // a read began to wait for the state machine's lock
	Locked          // a read acquired the state machine's lock
	Answered        // the command's result was ready
	Encoding        // the encoding of the reply began
	Sent            // the reply was written to the socket
)

// These are the stages of a write to the log (a Store record), as indices of [Record.T].
const (
	StoreBegun   = iota
	StoreCoded   // the entries are encoded, and the write begins
	StoreWritten // the entries are written, and fsync begins
	StoreSynced
	StoreDone
)

// These are the stages of a message from the leader (a Send record), as indices of [Record.T].
const (
	SendBegun = iota
	SendDone  // the message was written to the socket
	SendAcked // the follower's acknowledgement was read
)

// These are the stages of a message at the follower (a Receive record), as indices of [Record.T].
const (
	ReceiveBegun    = iota // the message's first byte was read
	ReceiveDecoded         // the message was read and decoded
	ReceiveAnswered        // the acknowledgement was written to the socket
)

// These are the stages of applying log entries (an Apply record), as indices of [Record.T].
const (
	ApplyBegun  = iota
	ApplyLocked // the state machine's lock was acquired
	ApplyDone
	ApplyDecoded // the entries are decoded; this happens between ApplyBegun and ApplyLocked
)

// These are the stages of encoding a log entry (an Encode record), as indices of [Record.T].
const (
	EncodeBegun = iota // the batch's commands were taken from the queue
	EncodeDone
)

// Slow is set in the Code of a Request that was recorded beyond the sampling quota because it was slow.
const Slow = 0x80

// These are the stages of a write to the downstream cache (a Through record), as indices of [Record.T].
const (
	ThroughBegun = iota // the write left the queue
	ThroughDone         // the cache's replies were read, or the last attempt failed
)

// These are the start and the end of a stall (a Still record), as indices of [Record.T].
const (
	// StillFrom is when the stall began, and StillUntil is when it ended.
	StillFrom = iota
	StillUntil
)

// These are the causes of a stall (a Still record), as values of [Record.Code].
const (
	NoCPU      = 1 + iota // the node waited for a CPU, because of contention or an exhausted quota
	Stopped               // the process was stopped by a signal or the cgroup freezer
	Collecting            // the process was in a stop-the-world GC pause
	Busy                  // other goroutines occupied all of Go's processors
)

// NoPeer is the Peer of a record that involves no other member.
const NoPeer = 0xff

// A Record is one trace record. Its Kind determines the meaning of N, A and B. T holds the time of each stage on the
// host's monotonic clock in ns, and 0 for stages that were not passed.
type Record struct {
	Kind  Kind
	Code  uint8 // for a Request, kvserver's command kind, possibly with [Slow]; for a stall, its cause
	Peer  uint8 // the other node, as an index into [Header.Members], or [NoPeer]
	Group uint8 // the Raft group to which the entry indexes belong
	N     uint32
	A, B  uint64
	T     [9]int64
}

// Size is the length in bytes of a record in the fixed-size encoding.
const Size = 8 + 16 + 9*8

// Append appends the record to b in the fixed-size encoding.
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

// Hash identifies a command by its key and the value that it writes ("" if none). A workload writes each value only
// once, so the hash distinguishes all writes.
func Hash[K, V []byte | string](key K, value V) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	h.Write([]byte{0})
	h.Write([]byte(value))
	return h.Sum64()
}

// A Header is the first line of a file of records.
type Header struct {
	Format  string   `json:"format"` // the file's format version: [Format] or [Packed]
	Node    string   `json:"node"`
	Members []string `json:"members"`
	// Offset is the time namespace's offset from the host's monotonic clock in ns. Records already have host times.
	Offset int64 `json:"offset_ns"`
}

// Format is the format name in the header of a trace file that holds only fixed-size records.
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
				err = decodeBlock(block[blockHeaderSize:], &rec, func() { each(h, &rec) })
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
