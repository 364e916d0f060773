package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/causes"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Observations holds the inputs of a diagnosis.
type Observations struct {
	ops              []packedOp // sorted by scheduled start time
	nodes            map[string]nodeMetrics
	locations        map[codeLocation]*series // thread time at each code location, from the stack samples
	statements       map[statementKey]*series // time in each SQL statement, from the stack samples
	leaders          run.Leadership
	stalls           map[string][]run.StallData // periods in which each node was down, stopped, frozen or unreachable
	restarts         map[string][]restart       // of each node, in time order
	nonReplicaGroups map[string]string          // the group of each node that is not a replica, by node name
	requests         []run.RequestSample
	missingData      []string
	table            *history.Table // all measured operations; set together with fsys
	fsys             fs.FS          // the run's files, for reading trace records; nil in a live diagnosis
	// input for detecting causes in the load or in the store's own work; nil in a live diagnosis
	causes *causes.Evidence
	tool   *toolLoad // nil unless a load tool printed summaries or dropped requests

	start, end  int64 // the time range of the load that is diagnosed
	loadEndTime int64 // time of the LoadEnded event, or of the last event if there is none
	resolution  int64 // minimum distance between kept samples in ns; see [series]
	blackbox    bool
	plannedRate float64 // of an open loop, per second; otherwise 0

	// A [LiveBuffer] has dropped the data before recentStart, except in keptBaselines.
	recentStart   int64
	keptBaselines []run.Span

	// The remaining fields are caches.
	nodeNames  []string
	probePaths []probePath
	maxLatency int64 // highest latency of any operation, in ns
}

// nodeMetrics holds the series of one node by "source.name".
type nodeMetrics map[string]*series

// usedMetrics lists the metrics that a diagnosis reads, apart from those of links. Other metrics are not kept in
// memory.
var usedMetrics = strings.Fields(`cgroup.cpu_ns cgroup.frozen cgroup.memory_some_ns cgroup.periods cgroup.throttled
	cgroup.frozen_ns cgroup.throttled_ns device.fsync_count device.fsync_ns host.busy_ns host.fsync_ns
	kernel.behind_idle_ns kernel.behind_nodes_ns kernel.behind_others_ns kernel.behind_own_ns kernel.disk_blocked_ns
	kernel.fault_ns kernel.file_other_ns kernel.file_read_ns kernel.file_write_ns kernel.fsync_count kernel.fsync_ns
	kernel.lock_ns kernel.reclaim_ns kernel.runnable_ns
	runtime.codec_decode_count runtime.codec_decode_ns runtime.codec_encode_count runtime.codec_encode_ns
	runtime.downstream_wait_count runtime.downstream_wait_ns runtime.gc_cpu_ns runtime.gc_pause_ns
	runtime.lock_apply_hold_count runtime.lock_apply_hold_ns runtime.lock_apply_wait_count runtime.lock_apply_wait_ns
	runtime.lock_read_wait_count runtime.lock_read_wait_ns
	sched.busiest_run_ns sched.cpus sched.gc_run_ns sched.run_ns sched.stopped sched.wait_ns
	tcp.client_lost tcp.client_received_bytes tcp.client_retrans tcp.client_segments tcp.client_sent_bytes
	tcp.interface_received_bytes tcp.interface_sent_bytes
	tcp.peer_conns tcp.peer_lost tcp.peer_opened tcp.peer_received_bytes tcp.peer_sent_bytes
	host.cpus host.outer_throttled_ns host.steal_ns io.exited_servers io.wchar_bytes
	threads.in_fault threads.in_file threads.in_fsync`)

// seriesOf returns the series for a metric, and creates it if needed. It returns nil for a metric that is unused, or
// that comes from brownout itself and so would not be available to an operator.
func (o *Observations) seriesOf(id run.Series) *series {
	m, ok := run.LookupMetric(id.Source, id.Name)
	if !ok || m.Origin == run.FromTestbed {
		return nil
	}
	if o.nodes[id.Node] == nil {
		o.nodes[id.Node] = nodeMetrics{}
	}
	n := o.nodes[id.Node]
	if lo, hi, isBucket := run.ParseFsyncBucketName(id.Name); isBucket {
		const name = "device.fsync" + squaresSuffix
		n[name] = cmp.Or(n[name], &series{resolution: o.resolution})
		return &series{squares: n[name], bucketLength: float64(lo+min(hi, 2*lo)) / 2}
	}

	name := id.Source + "." + id.Name
	perPeer := strings.HasPrefix(name, "tcp.to_") &&
		(strings.HasSuffix(name, "_retrans") || strings.HasSuffix(name, "_segments") ||
			strings.HasSuffix(name, "_sent_bytes"))
	if n[name] == nil && (id.Source == run.LinkSource || perPeer || slices.Contains(usedMetrics, name)) {
		_, isDelay := probeDestination(name)
		n[name] = &series{isCounter: m.Kind == run.Counter, isProbeDelay: isDelay, resolution: o.resolution}
	}
	return n[name]
}

// openRun reads the events of a run whose operations were scheduled in the span load.
func openRun(fsys fs.FS, table *history.Table, load run.Span) *Observations {
	o := &Observations{nodes: map[string]nodeMetrics{}, fsys: fsys, table: table, start: load.Start, end: load.End}
	if load.Length() > 8*warmUpTime {
		o.start += warmUpTime
	}
	o.causes = causes.NewEvidence(fsys, table)
	if err := o.readEvents(fsys); err != nil {
		o.recordMissingData("events", err)
	}
	return o
}

// readRun reads a whole run. Missing or damaged files are listed in the diagnosis.
func readRun(fsys fs.FS, table *history.Table, load run.Span) *Observations {
	o := openRun(fsys, table, load)
	o.ops = make([]packedOp, 0, table.Len())
	o.addOps(table, run.Span{Start: load.Start, End: load.End + 1})
	if err := o.readTelemetry(fsys, func(int64) {}); err != nil {
		o.recordMissingData("telemetry", err)
	}
	known := map[stackKey]codeLocation{}
	for s := range o.readStackSamples(fsys) {
		o.addStacks(s, known)
	}
	o.requests = slices.Collect(o.readRequestSamples(fsys))
	return o
}

// readTelemetry reads the metrics, and calls beforeSample with the time of each sample.
func (o *Observations) readTelemetry(fsys fs.FS, beforeSample func(t int64)) error {
	return run.ReadSeries(fsys, func(id run.Series) run.Sink {
		line := o.seriesOf(id)
		findAnswer := o.answerFinder(id)
		if line == nil {
			return findAnswer
		}
		return func(t int64, v float64) {
			beforeSample(t)
			if findAnswer != nil {
				findAnswer(t, v)
			}
			line.add(t, v)
		}
	})
}

// addOps appends the operations that were scheduled to start in s, which must lie after the operations already in o.
func (o *Observations) addOps(table *history.Table, s run.Span) {
	n := len(o.ops)
	var packer opPacker
	for op := range table.During(s.Start, s.End) {
		if s.Contains(opstats.TimeOf(op)) {
			o.ops = append(o.ops, packer.pack(op))
		}
	}
	sortByDue(o.ops[n:])
}

// withoutCaches returns a shallow copy of o's data, without the caches of an earlier diagnosis.
func (o *Observations) withoutCaches() *Observations {
	view := *o
	view.nodeNames, view.probePaths, view.maxLatency = nil, nil, 0
	view.missingData = slices.Clone(o.missingData)
	return &view
}

// loadStart returns the start of the observed load, including its warm-up. o must have an operation.
func (o *Observations) loadStart() int64 { return min(o.start, o.ops[0].due) }

// recent returns the span that is searched for slowdowns.
func (o *Observations) recent() run.Span {
	return run.Span{Start: min(max(o.start, o.recentStart), o.end), End: o.end}
}

// keptSpans returns the spans for which o has data, in time order.
func (o *Observations) keptSpans() []run.Span {
	return joinSpans(append(slices.Clone(o.keptBaselines), o.recent()), 0)
}

// readEvents reads the nodes' stalls, their leader changes and the end of the load.
func (o *Observations) readEvents(fsys fs.FS) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return err
	}
	o.stalls = map[string][]run.StallData{}
	o.readRestarts(events)
	o.leaders = run.LeadershipOf(events).Known()
	o.nonReplicaGroups = map[string]string{}
	members := memberships(events)
	ended := false
	for _, e := range events {
		if e.Type == run.LoadEnded || !ended {
			o.loadEndTime = max(o.loadEndTime, e.T)
			ended = e.Type == run.LoadEnded
		}
		if e.Type == run.LoadStarted {
			started, _ := run.Unpack[run.LoadStartData](e) // the event was validated when it was read
			o.plannedRate = started.RatePerS
		}
		if e.Type == run.NonReplica {
			o.nonReplicaGroups[e.Node] = e.Group
		}
		if e.Type != run.NodeStalled {
			continue
		}
		d, err := run.Unpack[run.StallData](e)
		if err != nil {
			return err
		}
		if d.Kind != run.NodeDown || len(members) == 0 || e.Node == "" {
			o.stalls[e.Node] = append(o.stalls[e.Node], d)
			continue
		}
		for _, m := range members[e.Node] { // a spare or removed node is not a member, so it does not count as down
			if part := d; m.Overlap(d.Span) > 0 {
				part.Start, part.End = max(d.Start, m.Start), min(d.End, m.End)
				o.stalls[e.Node] = append(o.stalls[e.Node], part)
			}
		}
	}
	return nil
}

// memberships returns, for each node, the periods from its start until it left the cluster.
func memberships(events []run.Event) map[string][]run.Span {
	const never = math.MaxInt64
	members := map[string][]run.Span{}
	for _, e := range events {
		times := members[e.Node]
		member := len(times) > 0 && times[len(times)-1].End == never
		switch changed := e.Type == run.MemberChanged; {
		case !member && (e.Type == run.NodeStarted || (changed && e.Kind == run.MemberJoined)):
			members[e.Node] = append(times, run.Span{Start: e.T, End: never})
		case member && changed && (e.Kind == run.MemberLeaving || e.Kind == run.MemberRemoved):
			times[len(times)-1].End = e.T
		}
	}
	return members
}

// warmUpTime is the time at the start of a load in which requests are slower because they are the first, in ns.
const warmUpTime = int64(1e9)

// recordMissingData records that the named data could not be read, or could be read only in part.
func (o *Observations) recordMissingData(what string, err error) {
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("not recorded in this run")
	}
	o.missingData = append(o.missingData, fmt.Sprintf("%s: %v", what, err))
}

// Names that appear as nodes in the telemetry but are not nodes of the store.
const (
	hostNode  = "host"
	cacheNode = "cache" // the downstream store to which the leader writes through
)

// storeNodes returns the sorted names of the store's nodes. The caller must not modify the result.
func (o *Observations) storeNodes() []string {
	if o.nodeNames == nil {
		o.nodeNames = slices.Clip(slices.DeleteFunc(slices.Sorted(maps.Keys(o.nodes)), func(n string) bool {
			return n == hostNode || !isPeer(n)
		}))
	}
	return o.nodeNames
}
