package wire

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The supervisor and the link emulator exchange lines of JSON over a socket pair, one request and its reply at a time.

type op string

const (
	opSet   op = "set"   // sets a pair's impairment; the zero Impairment clears it
	opStats op = "stats" // reads the metrics; with Reset, also clears the histograms
	opPing  op = "ping"
	opQuit  op = "quit"
)

type request struct {
	Op         op         `json:"op"`
	Src        int        `json:"src"`
	Dst        int        `json:"dst"`
	Stage      int        `json:"stage,omitzero"` // see [Engine.SetStage]
	Impairment Impairment `json:"impairment,omitzero"`
	Reset      bool       `json:"reset,omitzero"`
}

type reply struct {
	Error string `json:"error,omitempty"`
	Stats *Stats `json:"stats,omitempty"`
}

// Stats are the link emulator's own metrics. The counters cover its lifetime. Lateness and Transit cover the time since
// the last reset.
type Stats struct {
	// Lateness is the time from when a delayed frame was due until it was written to the TAP: the emulation's error.
	Lateness Spread `json:"lateness"`
	// Transit is the time that an undelayed frame takes from the switch to the TAP: the link emulator's overhead.
	Transit Spread `json:"transit"`

	Sched   Sched         `json:"sched"`
	CPU     time.Duration `json:"cpu_ns"`    // CPU time of the process
	Uptime  time.Duration `json:"uptime_ns"` // time since the forwarding loop was created
	Spun    time.Duration `json:"spun_ns"`   // the part of the CPU time that was spent busy-waiting
	Wakeups uint64        `json:"wakeups"`
	Yields  uint64        `json:"yields"` // sleeps taken only to avoid monopolising a core
	Reads   uint64        `json:"reads"`
	Writes  uint64        `json:"writes"` // frames written
	Trains  uint64        `json:"trains"` // TAP writes with more than one frame
	// Strays counts frames that lacked the switch's mark. WriteErrors counts frames that the TAP rejected.
	Strays      uint64 `json:"strays"`
	WriteErrors uint64 `json:"write_errors"`
	Held        int    `json:"held"` // frames in flight
	// Still lists stalls of [StillLeast] or longer, by the host's monotonic clock. When the list is full, the last
	// stall is extended.
	Still []Still `json:"still,omitempty"`
	// Overruns counts frames that the link emulator was too slow to read. The supervisor sets it.
	Overruns uint64 `json:"overruns"`

	Pairs []PairStats `json:"pairs,omitempty"` // every pair that was ever impaired or seen
}

// StillLeast is the shortest stall that is recorded as a [Still].
const StillLeast = 5 * time.Millisecond

// A Still is a stall: a time range in which frames were due and the link emulator did not forward them.
type Still struct {
	Start time.Duration `json:"start_ns"`
	End   time.Duration `json:"end_ns"`
}

// PairStats are the counters of one directed pair.
type PairStats struct {
	Src        int        `json:"src"`
	Dst        int        `json:"dst"`
	Stage      int        `json:"stage,omitzero"` // see [Engine.SetStage]
	Impairment Impairment `json:"impairment,omitzero"`
	Counters
}

// A Spread summarises a latency distribution.
type Spread struct {
	N   int64         `json:"n"`
	P50 time.Duration `json:"p50_ns"`
	P99 time.Duration `json:"p99_ns"`
	Max time.Duration `json:"max_ns"`
}

func spreadOf(h *hdrhistogram.Histogram) Spread {
	if h.TotalCount() == 0 {
		return Spread{}
	}
	return Spread{
		N:   h.TotalCount(),
		P50: time.Duration(h.ValueAtQuantile(50)),
		P99: time.Duration(h.ValueAtQuantile(99)),
		Max: time.Duration(h.Max()),
	}
}

// Sched is the scheduling class of the link emulator's threads.
type Sched string

// Scheduling classes, from best to worst.
const (
	SchedFIFO   Sched = "fifo"   // real-time
	SchedNice   Sched = "nice"   // highest non-real-time priority
	SchedNormal Sched = "normal" // no privilege: expect late frames
)
