package diagnose

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/causes"
	"brownout/internal/history"
	"brownout/internal/run"
)

// secs returns the span between two times in seconds.
func secs(from, to float64) run.Span { return run.Span{Start: int64(from * 1e9), End: int64(to * 1e9)} }

// seriesEvery returns a series with a sample every step ns, from time 0.
func seriesEvery(step int64, values ...float64) *series {
	s := &series{values: values}
	for i := range values {
		s.times = append(s.times, int64(i)*step)
	}
	return s
}

// asJSONLines returns a file with one line for each record.
func asJSONLines[T any](t *testing.T, records ...T) *fstest.MapFile {
	t.Helper()
	file := &fstest.MapFile{}
	for _, r := range records {
		line, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		file.Data = append(append(file.Data, line...), '\n')
	}
	return file
}

// tableWithOps returns a table that is closed when the test ends.
func tableWithOps(t *testing.T, ops ...history.Op) *history.Table {
	table := &history.Table{}
	for i := range ops {
		table.Add(&ops[i])
	}
	t.Cleanup(func() { table.Close() })
	return table
}

const scriptedStep = int64(250e6)

// A scriptedRun is a run without noise of the nodes n1 (the leader), n2 and n3. A write is due every 20 ms, and the
// nodes are sampled every 250 ms.
type scriptedRun struct {
	seconds             int64 // length of the run; 20 if 0
	latency             int64 // usual latency of a write, in ns; 1 ms if 0
	delays              []scriptedDelay
	calls               []scriptedCalls
	failureSpan         run.Span   // the writes that are due in this span fail
	failure             string     // the error message of the failing writes
	successesPerFailure int64      // number of writes that succeed after each one that fails
	clientQueueTime     int64      // the part of each latency that is spent waiting for a free client, in ns
	hotKeySpans         []run.Span // the writes that are due in these spans all have the same key
}

// A scriptedDelay adds ns to the latency of the writes that are due in its span.
type scriptedDelay struct {
	run.Span
	ns int64
}

// A scriptedCalls adds ns to the duration of one kind of call on a node during its span.
type scriptedCalls struct {
	run.Span
	node, kind string
	ns         float64
}

// Kinds of [scriptedCalls].
const (
	fsyncCalls = "fsync"
	codecCalls = "codec_encode"
	lockCalls  = "lock_apply_hold"
)

var (
	scriptedNodes = []string{"n1", "n2", "n3"}
	entireRun     = secs(0, 1000)
)

// slowLeaderDisk returns a run in which n1's fsyncs, and so the writes, take 8 ms longer in each of the spans.
func slowLeaderDisk(seconds int64, spans ...run.Span) scriptedRun {
	r := scriptedRun{seconds: seconds}
	for _, s := range spans {
		r.delays = append(r.delays, scriptedDelay{s, 8e6})
		r.calls = append(r.calls, scriptedCalls{s, "n1", fsyncCalls, 8e6})
	}
	return r
}

func (r scriptedRun) end() int64 {
	if r.seconds == 0 {
		return 20e9
	}
	return r.seconds * 1e9
}

func (r scriptedRun) ops() (ops []history.Op) {
	for at := int64(0); at < r.end(); at += 20e6 {
		op := history.Op{ID: at/20e6 + 1, Kind: history.Put, Outcome: history.OK, Due: at, Call: at + r.clientQueueTime}
		op.Return = at + max(r.latency, 1e6)
		for _, d := range r.delays {
			if d.Contains(at) {
				op.Return += d.ns
			}
		}
		op.Key = fmt.Sprint("k", op.ID)
		if slices.ContainsFunc(r.hotKeySpans, func(s run.Span) bool { return s.Contains(at) }) {
			op.Key = "hot"
		}
		if r.failureSpan.Contains(at) && (op.ID-1)%(r.successesPerFailure+1) == 0 {
			op.Outcome = history.Fail
			op.Error = r.failure
		}
		ops = append(ops, op)
	}
	return ops
}

func (r scriptedRun) samples() (out []run.Sample) {
	// The counters count one system call every 2^24 ns. A power of two keeps the means exact.
	const callsPerSample = float64(scriptedStep) / (1 << 24)
	totals := map[[2]string]float64{}
	for at := int64(0); at <= r.end(); at += scriptedStep {
		count := float64(at/scriptedStep) * callsPerSample
		for _, node := range scriptedNodes {
			device := map[string]float64{"fsync_count": count, "fsync_ns": totals[[2]string{node, fsyncCalls}]}
			runtime := map[string]float64{}
			for _, kind := range []string{codecCalls, lockCalls} {
				runtime[kind+"_count"] = count
				runtime[kind+"_ns"] = totals[[2]string{node, kind}]
			}
			out = append(out, run.Sample{T: at, Node: node, Source: run.DeviceSource, Values: device},
				run.Sample{T: at, Node: node, Source: run.RuntimeSource, Values: runtime})
		}
		for _, c := range r.calls {
			if c.Contains(at) {
				totals[[2]string{c.node, c.kind}] += c.ns * callsPerSample
			}
		}
	}
	return out
}

// liveBuffer returns a live buffer that holds the whole run.
func (r scriptedRun) liveBuffer() *LiveBuffer {
	recent := NewLiveBuffer()
	recent.Add(r.samples(), r.ops())
	recent.RecordLeader("n1", 0)
	recent.observed.end = r.end()
	return recent
}

func (r scriptedRun) observations() *Observations { return r.liveBuffer().observed }

// observationsWithCauses is like observations, but also lets package causes read the operations and the given events.
func (r scriptedRun) observationsWithCauses(t *testing.T, events ...run.Event) *Observations {
	o := r.observations()
	o.causes = causes.NewEvidence(fstest.MapFS{run.EventsFile: asJSONLines(t, events...)}, tableWithOps(t, r.ops()...))
	return o
}

// gcStackSamples returns a stack sample for each second of s, in which n1's garbage collector uses the given CPUs.
func gcStackSamples(s run.Span, cpus float64) (out []run.StackSample) {
	for at := s.Start + 1e9; at <= s.End; at += 1e9 {
		on := []run.Stack{{Frames: "runtime.gcBgMarkWorker", NS: int64(cpus * 1e9)}}
		out = append(out, run.StackSample{T: at, IntervalNS: 1e9, Node: "n1", OnCPU: on})
	}
	return out
}

// opsTaking returns n successful operations of one kind and latency, which are due every ns from the given time.
func opsTaking(kind history.Kind, n int, from, latency int64) (ops []packedOp) {
	var packer opPacker
	for i := range int64(n) {
		due := from + i
		op := history.Op{Kind: kind, Outcome: history.OK, Due: due, Call: due, Return: due + latency}
		ops = append(ops, packer.pack(&op))
	}
	return ops
}

// observedOps returns observations that hold only the given operations.
func observedOps(lists ...[]packedOp) *Observations {
	o := &Observations{ops: slices.Concat(lists...)}
	sortByDue(o.ops)
	return o
}

func dueTimesOf(ops []packedOp) (times []int64) {
	for _, op := range ops {
		times = append(times, op.due)
	}
	return times
}
