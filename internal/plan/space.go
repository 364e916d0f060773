package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"brownout/internal/quantity"
)

// A Space is the estimated disk space of a run, in bytes.
type Space struct {
	History   float64 // history.jsonl and history.bin
	Telemetry float64 // telemetry.jsonl, stacks.jsonl and requests.jsonl
	Traces    float64 // kvserver's trace records of request stages
	Data      float64 // the nodes' own files
	// Ops is the estimated number of operations in the run.
	Ops     float64
	Guessed bool // the rate is unknown before the run, so the estimate is a lower bound
}

// These sizes are in bytes. They were measured in runs of three nodes at 400 to 3000 operations per second.
const (
	historyBytesPerOp           = 185
	telemetryBytesPerNodePerSec = 45e3 // requests.jsonl accounts for 10 to 27 kB of this
	traceBytesPerOp             = 15   // size of kvserver's trace records, on each node
	maxTraceBytes               = 1 << 30
	entryOverheadBytes          = 100      // the size of a write in a node's log or state, excluding its value
	spareBytes                  = 32 << 20 // for reports, logs, and the space reserved in case the disk fills up
	defaultSegmentBytes         = 64 << 20
)

// guessedMaxOpsPerSec is the maximum throughput that is assumed before it has been measured, and
// guessedOpsPerSecPerClient is the assumed throughput of one client. Both are low, so that no run is rejected for a
// rate that it would not reach.
const guessedMaxOpsPerSec, guessedOpsPerSecPerClient = 1000, 50

// Space estimates the disk space of the plan's run.
func (p *Plan) Space() Space {
	var s Space
	var length time.Duration
	if n := len(p.Phases); n > 0 {
		length = p.Phases[n-1].End
	}
	l := p.Load
	var writes, written float64
	s.Ops, writes, written, s.Guessed = l.estimateVolume(length)
	keys := min(float64(l.Keys), writes)
	state := keys * written / max(writes, 1)
	if l.Preload {
		keys = float64(l.Keys)
		loaded := keys * float64(l.ValueSize+entryOverheadBytes)
		state = max(state, loaded)
		written += loaded
		s.Ops += keys
	}
	s.History = (s.Ops + keys) * historyBytesPerOp // includes one final read per key
	sandboxes := 0
	for _, g := range p.Target.NodeGroups() {
		sandboxes += g.Count
	}
	s.Telemetry = float64(sandboxes) * length.Seconds() * telemetryBytesPerNodePerSec
	nodes := float64(p.Target.Nodes)
	if p.Target.Kind == "kvserver" {
		s.Traces = nodes * min(s.Ops*traceBytesPerOp, maxTraceBytes)
	}
	s.Data = nodes * p.Target.estimateNodeData(state, written)
	return s
}

// estimateVolume returns the number of operations and of writes that the load sends within length, and the bytes that
// the writes take in a log.
func (l Load) estimateVolume(length time.Duration) (ops, writes, written float64, guessed bool) {
	guessed = !l.Source().Scheduled || l.NeedsMax()
	if !l.Source().Scheduled {
		l.Rate = min(guessedMaxOpsPerSec, float64(max(l.Clients, 1)*guessedOpsPerSecPerClient))
	}
	l = l.Calibrated(guessedMaxOpsPerSec)
	l.Rate = cmp.Or(l.Rate, l.OfMax*guessedMaxOpsPerSec)
	var last Slot
	for s := l.Schedule(0); last.End < length; {
		last = s.Next()
		n := last.Rate * (min(last.End, length) - last.Start).Seconds()
		share := writeShare(l.Mix)
		size := float64(l.ValueSize)
		for _, e := range last.Layers {
			if e.Mix != nil {
				share += e.Severity * (writeShare(e.Mix) - share)
			}
			if e.ValueSize > 0 {
				size += e.Severity * (float64(e.ValueSize) - size)
			}
		}
		ops += n
		writes += n * share
		written += n * share * (size + entryOverheadBytes)
	}
	return ops, writes, written, guessed
}

// writeShare returns the fraction of a mix's operations that write a whole value.
func writeShare(mix []Share) (share float64) {
	for _, m := range mix {
		if m.Kind == "put" || m.Kind == "cas" {
			share += m.P
		}
	}
	return share
}

// Segment returns the bytes that one shard of a node preallocates for its log at a time.
func (t Target) Segment() int64 {
	if log := t.Config["log"]; log != "" && log != "wal" {
		return 1 << 20
	}
	if n, err := strconv.ParseUint(t.Config["segment_bytes"], 10, 40); err == nil {
		return int64(n)
	}
	return defaultSegmentBytes / int64(t.Shards())
}

// estimateNodeData estimates the size of one node's files from the size of its state and the total size of all writes.
func (t Target) estimateNodeData(state, written float64) float64 {
	preallocated := float64(t.Segment()) * float64(t.Shards())
	switch t.Kind {
	case "zookeeper": // ZooKeeper does not purge its log
		return preallocated + state + written
	case "etcd": // etcd keeps five log files, and every revision up to its quota
		return preallocated + min(written, 5*defaultSegmentBytes) + min(written, 2<<30)
	}
	return preallocated + min(written, 2*max(state, defaultSegmentBytes)) + state // assume that snapshots truncate the log
}

// Total returns the whole estimate.
func (s Space) Total() float64 { return s.History + s.Telemetry + s.Traces + s.Data + spareBytes }

// String returns the estimate with its parts.
func (s Space) String() string {
	how := "about"
	traces := ""
	if s.Guessed {
		how = "at least"
	}
	if s.Traces > 0 {
		traces = ", traces " + quantity.Bytes(s.Traces)
	}
	return fmt.Sprintf("%s %s (history %s, telemetry %s%s, nodes' data %s)", how, quantity.Bytes(s.Total()),
		quantity.Bytes(s.History), quantity.Bytes(s.Telemetry), traces, quantity.Bytes(s.Data))
}

// Remedy returns advice on which settings would reduce the largest part of the estimate.
func (s Space) Remedy() string {
	switch slices.Max([]float64{s.History + s.Traces, s.Telemetry, s.Data}) {
	case s.Data:
		return "use fewer nodes (target.nodes), fewer keys (workload.keys.count), smaller values (workload.value) " +
			"or a shorter timeline"
	case s.Telemetry:
		return "use a shorter timeline or fewer nodes (target.nodes)"
	}
	return "use a shorter timeline, a lower rate (workload.load.rate) or fewer preloaded keys (workload.keys.count)"
}
