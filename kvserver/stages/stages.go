// Package stages records when requests pass each stage of a kvserver node, and when the node stalls. The file format
// is defined and documented in [stagefile]; readers import that package, which has no dependency on the kernel.
package stages

import (
	"io"

	f "brownout/kvserver/stages/stagefile"
)

// These are aliases of the trace file's types, which package stagefile documents.
type (
	Kind   = f.Kind
	Record = f.Record
	Header = f.Header
)

// These are aliases of the trace file's record kinds, stage indices and codes, which package stagefile documents.
const (
	Request, Store, Send, Receive, Apply = f.Request, f.Store, f.Send, f.Receive, f.Apply
	Lost, Through, Encode, Still, Term   = f.Lost, f.Through, f.Encode, f.Still, f.Term

	Received, Parsed, Queued, Proposed, Locking      = f.Received, f.Parsed, f.Queued, f.Proposed, f.Locking
	Locked, Answered, Encoding, Sent                 = f.Locked, f.Answered, f.Encoding, f.Sent
	StoreBegun, StoreCoded, StoreWritten             = f.StoreBegun, f.StoreCoded, f.StoreWritten
	StoreSynced, StoreDone, EncodeBegun, EncodeDone  = f.StoreSynced, f.StoreDone, f.EncodeBegun, f.EncodeDone
	SendBegun, SendDone, SendAcked                   = f.SendBegun, f.SendDone, f.SendAcked
	ReceiveBegun, ReceiveDecoded, ReceiveAnswered    = f.ReceiveBegun, f.ReceiveDecoded, f.ReceiveAnswered
	ApplyBegun, ApplyLocked, ApplyDone, ApplyDecoded = f.ApplyBegun, f.ApplyLocked, f.ApplyDone, f.ApplyDecoded
	ThroughBegun, ThroughDone, StillFrom, StillUntil = f.ThroughBegun, f.ThroughDone, f.StillFrom, f.StillUntil
	NoCPU, Stopped, Collecting, Busy                 = f.NoCPU, f.Stopped, f.Collecting, f.Busy
	Slow, NoPeer, Size, Format                       = f.Slow, f.NoPeer, f.Size, f.Format
)

// Hash identifies a command by its key and the value that it writes. See [f.Hash].
func Hash[K, V []byte | string](key K, value V) uint64 { return f.Hash(key, value) }

// Read calls each for every record of a trace file. See [f.Read].
func Read(r io.Reader, each func(*Header, *Record)) error { return f.Read(r, each) }

// Old returns the name of a trace file after it has been rotated. See [f.Old].
func Old(path string) string { return f.Old(path) }
