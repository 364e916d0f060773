package wire

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The parent process and the link emulator exchange lines of JSON over a socket pair, one request and its reply at a
// time.

// An operation is the kind of a request to the link emulator.
type operation string

const (
	opSet   operation = "set"   // sets the impairment of a link; the zero Impairment clears it
	opStats operation = "stats" // reads the metrics; with Reset, also clears the histograms
	opTally operation = "tally" // reads the [Tally] of one stage of a link
	opPing  operation = "ping"
	opQuit  operation = "quit"
)

type request struct {
	Op         operation  `json:"op"`
	Src        int        `json:"src"`
	Dst        int        `json:"dst"`
	Stage      int        `json:"stage,omitzero"` // index of the link's stage to change; see [Engine.SetStage]
	Impairment Impairment `json:"impairment,omitzero"`
	Reset      bool       `json:"reset,omitzero"`
}

type reply struct {
	Error string `json:"error,omitempty"`
	Stats *Stats `json:"stats,omitempty"`
	Tally Tally  `json:"tally,omitzero"`
}

// Stats are the link emulator's own metrics. The counters cover its lifetime. Lateness and Transit cover the time since
// the last reset.
type Stats struct {
	// Lateness is the time from when a delayed frame was due until it was written to the TAP device. It is the timing
	// error of the emulation.
	Lateness Spread `json:"lateness"`
	// Transit is the time that an undelayed frame takes from the virtual switch to the TAP device. It is the overhead
	// of the link emulator.
	Transit Spread `json:"transit"`

	Sched   Sched         `json:"sched"`
	CPU     time.Duration `json:"cpu_ns"`    // CPU time of the process
	Uptime  time.Duration `json:"uptime_ns"` // time since the forwarding loop was created
	Spun    time.Duration `json:"spun_ns"`   // the part of the CPU time that was spent busy-waiting
	Wakeups uint64        `json:"wakeups"`
	Yields  uint64        `json:"yields"` // number of sleeps taken only to avoid monopolising a CPU core
	Reads   uint64        `json:"reads"`
	Writes  uint64        `json:"writes"` // number of frames written to the TAP device
	Trains  uint64        `json:"trains"` // number of writes to the TAP device that held more than one frame
	// Strays counts the frames that lacked the metadata that the virtual switch adds. WriteErrors counts the frames
	// that the TAP device rejected.
	Strays      uint64 `json:"strays"`
	WriteErrors uint64 `json:"write_errors"`
	Held        int    `json:"held"` // number of frames that are queued in the link emulator
	// Still lists the stalls of [MinStallDuration] or longer, by the host's monotonic clock. When the list is full, a
	// new stall extends the last entry.
	Still []Still `json:"still,omitempty"`
	// Drops lists when frames were lost to a full buffer or a write error, in the same way.
	Drops []Still `json:"drops,omitempty"`
	// Saturations lists the periods in which the link emulator limited the traffic.
	Saturations []Saturation `json:"saturations,omitempty"`
	// Overruns counts the frames that the link emulator was too slow to read. The parent process sets this field.
	Overruns uint64 `json:"overruns"`

	Pairs []PairStats `json:"pairs,omitempty"` // counters of every link that was ever impaired or used
}

// MinStallDuration is the shortest stall that is recorded as a [Still].
const MinStallDuration = 5 * time.Millisecond

// A Still is a stall: a time range in which frames were due and the link emulator did not forward them.
type Still struct {
	Start time.Duration `json:"start_ns"`
	End   time.Duration `json:"end_ns"`
}

// PairStats are the counters of one directed pair of ports.
type PairStats struct {
	Src        int        `json:"src"`
	Dst        int        `json:"dst"`
	Stage      int        `json:"stage,omitzero"` // index of the link's stage; see [Engine.SetStage]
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

func summarizeHistogram(h *hdrhistogram.Histogram) Spread {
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
	SchedFIFO   Sched = "fifo"   // real-time scheduling (SCHED_FIFO)
	SchedNice   Sched = "nice"   // normal scheduling with the highest priority
	SchedNormal Sched = "normal" // default priority, for lack of privileges; frames may be late
)
