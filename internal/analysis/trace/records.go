// Package trace reconstructs a request's path through the client, the leader, its log and its followers, stage by
// stage, from the nodes' trace records ([stagefile]) and the history.
//
// It reads only a run's files. All records use the host's clock, so the network latency between two nodes is the
// arrival time minus the departure time.
//
// Records and history are joined by a hash of key and unique value. Recording costs kvserver about 1 % of its CPU time
// (BenchmarkNotes).
package trace

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sort"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

const recordFilePattern = "nodes/*/notes/stages.bin"

// ErrNoRecords means that a run has no trace records.
var ErrNoRecords = errors.New("this run has no trace records")

// Records holds a sample of a run's operations, and the trace records that the nodes wrote about them. Times are in ns
// since the run's time zero.
type Records struct {
	Ops               []history.Op // sampled operations, in history order
	Events            []run.Event
	periods           []Period
	summaryRows       []summaryRow       // the phases and faults that [Records.Summarize] reports on
	spansByName       map[string]spanSet // time spans of the phases and faults, by each word that selects them in [Selector.Phase]
	throttledSpans    map[string]spanSet // time spans in which each node's CPU quota was exhausted
	selection         sampleSet
	nodes             map[string]*nodeRecords
	padding           history.Padding // how the workload padded its values before sending them
	requestsByHash    map[uint64][]requestRecord
	requestsPerEntry  map[leaderEntry]int // number of recorded requests in each log entry
	lostRecords       uint64
	hostCPU           []cpuSample // samples of the host's CPU usage, in time order
	zeroTime          time.Time
	zeroTimeEstimated bool // whether zeroTime is only an estimate
	// isLive is true if these are the records of one operation on a running cluster; see [ReadLive].
	isLive    bool
	isSharded bool                                  // whether there are several Raft groups
	onRecord  func(*nodeRecords, *stagefile.Record) // if not nil, called once with every record that is read
}

// A logPosition identifies a log entry by its Raft group and index.
type logPosition struct {
	group uint8
	index uint64
}

// A leaderEntry identifies a log entry in the log of one particular leader.
type leaderEntry struct {
	node string
	logPosition
}

// A nodeRecords holds one node's trace records by kind. Each slice is sorted by the records' first timestamp.
type nodeRecords struct {
	name               string
	members            []string
	encodes            []stagefile.Record
	logWrites, applies []stagefile.Record
	cacheWrites        []stagefile.Record
	sends, receives    []stagefile.Record
	stalls, terms      []stagefile.Record // stall and term records, which are not tied to one request
	lastStallIndex     int                // cached result of firstStallFrom
}

// recordsOf returns the slice that holds the node's records of kind k, or nil if such records are not about a log
// entry.
func (nd *nodeRecords) recordsOf(k stagefile.Kind) *[]stagefile.Record {
	switch k {
	case stagefile.Encode:
		return &nd.encodes
	case stagefile.Store:
		return &nd.logWrites
	case stagefile.Apply:
		return &nd.applies
	case stagefile.Send:
		return &nd.sends
	case stagefile.Receive:
		return &nd.receives
	case stagefile.Through:
		return &nd.cacheWrites
	}
	return nil
}

// A requestRecord is a request record together with the node that wrote it.
type requestRecord struct {
	node *nodeRecords
	stagefile.Record
}

// logEntry returns the log entry that holds the request's command.
func (r *requestRecord) logEntry() leaderEntry {
	return leaderEntry{r.node.name, logPosition{r.Group, r.B}}
}

// Read reads the trace records of the operations that selector selects. If forSummary is true, it also reads the
// records that [Records.Summarize] needs.
func Read(fsys fs.FS, selector Selector, forSummary bool) (*Records, error) {
	n, zero, err := openRun(fsys)
	if err != nil {
		return nil, err
	}
	n.readZeroTime(fsys)
	for sampleSize := initialSelectionSize(selector); ; sampleSize *= 8 {
		if err := n.sampleOps(fsys, selector, sampleSize, forSummary); err != nil {
			return nil, err
		}
		if err := n.readNodeRecords(fsys, zero); err != nil {
			return nil, err
		}
		if err := n.readTelemetry(fsys); err != nil {
			return nil, err
		}
		// Nodes record only a sample of the requests. If too few of the chosen operations were recorded, choose more
		// and read again.
		if n.selection.selected.keptAll() || len(n.tracedOps(selector)) >= max(1, selector.Slowest) {
			return n, nil
		}
	}
}

// openRun reads the events and the value padding, which are needed to interpret a run's trace records. It also returns
// the host's monotonic time at the run's time zero.
func openRun(fsys fs.FS) (n *Records, zero int64, err error) {
	n = &Records{}
	if n.Events, err = run.ReadEvents(fsys); err != nil {
		return nil, 0, err
	}
	load, err := loadStartData(n.Events)
	if err != nil {
		return nil, 0, err
	}
	if _, err := recordFiles(fsys); err != nil {
		return nil, 0, err
	}
	n.padding.Compression = load.Compression
	n.padding.Size, err = paddedValueSize(fsys, load)
	return n, load.ZeroMonotonicNS, err
}

// loadStartData returns the data of the run's LoadStarted event.
func loadStartData(events []run.Event) (d run.LoadStartData, err error) {
	for _, e := range events {
		if e.Type == run.LoadStarted {
			if d, err = run.Unpack[run.LoadStartData](e); err != nil {
				return d, err
			}
		}
	}
	if d.ZeroMonotonicNS == 0 {
		return d, fmt.Errorf("%w: its load never started, or an older version recorded it", ErrNoRecords)
	}
	return d, nil
}

// paddedValueSize returns the size to which the workload padded values. The events of older runs lack the size, so it
// falls back to the plan. It reads nothing else from the plan, because users of this package must not know the injected
// faults.
func paddedValueSize(fsys fs.FS, load run.LoadStartData) (int, error) {
	if load.ValueSize > 0 {
		return load.ValueSize, nil
	}
	var plan struct {
		Load struct {
			ValueSize int `json:"value_bytes"`
		} `json:"load"`
	}
	b, err := fs.ReadFile(fsys, run.PlanFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &plan)
	}
	if err != nil {
		return 0, fmt.Errorf("read the value size from %s: %w", run.PlanFile, err)
	}
	return plan.Load.ValueSize, nil
}

// initialSelectionSize returns how many operations to sample for p in the first attempt.
func initialSelectionSize(p Selector) int {
	if p.Slowest > 0 {
		return 2*p.Slowest + minSampleSize // nodes record nearly all of the slowest operations
	}
	return selectorSampleSize
}

// recordFiles returns the paths of the nodes' trace record files.
func recordFiles(fsys fs.FS) ([]string, error) {
	var files []string
	for _, pattern := range []string{recordFilePattern, stagefile.Old(recordFilePattern)} {
		found, err := fs.Glob(fsys, pattern)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		return nil, cmp.Or(permissionError(fsys), ErrNoRecords)
	}
	return files, nil
}

// readNodeRecords reads each node's records of the operations in n.Ops. It makes their times relative to zero, which is
// the host's monotonic time at the start of the run.
func (n *Records) readNodeRecords(fsys fs.FS, zero int64) error {
	files, err := recordFiles(fsys)
	if err != nil {
		return err
	}
	return n.collectRecords(zero, newFileRecordSource(fsys, files))
}

// A recordSource passes every trace record to its callback. The records have times on the host's monotonic clock, and
// the callback may modify them.
type recordSource func(each func(*stagefile.Header, *stagefile.Record)) error

func newFileRecordSource(fsys fs.FS, names []string) recordSource {
	return func(each func(*stagefile.Header, *stagefile.Record)) error {
		for _, name := range names {
			f, err := fsys.Open(name)
			if err != nil {
				return err
			}
			err = stagefile.Read(f, each)
			_ = f.Close() // closing a read-only file cannot lose data
			if err != nil {
				return fmt.Errorf("%s: %w", path.Clean(name), err)
			}
		}
		return nil
	}
}

// keepAllStallsLimit is the number of stalls that are kept unconditionally for each node. Beyond it, only stalls near
// the chosen operations are kept.
const keepAllStallsLimit = 10_000

// collectRecords keeps the records that belong to n.Ops. The first pass finds the requests, and the second pass finds
// their log entries.
func (n *Records) collectRecords(zero int64, records recordSource) error {
	n.nodes = map[string]*nodeRecords{}
	n.requestsByHash = map[uint64][]requestRecord{}
	n.requestsPerEntry = map[leaderEntry]int{}
	n.lostRecords = 0
	needed, near := n.newRequestFilter()
	if err := n.scanRecords(records, zero, func(nd *nodeRecords, r *stagefile.Record) {
		if n.onRecord != nil {
			n.onRecord(nd, r)
		}
		switch {
		case r.Kind == stagefile.Lost:
			n.lostRecords += r.A
		case r.Kind == stagefile.Still:
			if len(nd.stalls) < keepAllStallsLimit ||
				near.overlaps(r.T[stagefile.StillFrom], r.T[stagefile.StillUntil]) {
				nd.stalls = append(nd.stalls, *r)
			}
		case r.Kind == stagefile.Term:
			nd.terms = append(nd.terms, *r)
		case r.Kind == stagefile.Request && needed(r):
			n.requestsByHash[r.A] = append(n.requestsByHash[r.A], requestRecord{nd, *r})
		}
	}); err != nil {
		return err
	}
	needed = n.newLogEntryFilter()
	for _, rs := range n.requestsByHash {
		for i := range rs {
			n.requestsPerEntry[rs[i].logEntry()] = 0
		}
	}
	if err := n.scanRecords(records, zero, func(nd *nodeRecords, r *stagefile.Record) {
		if r.Kind == stagefile.Request {
			e := (&requestRecord{nd, *r}).logEntry()
			if count, ok := n.requestsPerEntry[e]; ok {
				n.requestsPerEntry[e] = count + 1
			}
		} else if kept := nd.recordsOf(r.Kind); kept != nil && needed(r) {
			*kept = append(*kept, *r)
		}
	}); err != nil {
		return err
	}
	for _, nd := range n.nodes {
		for _, recs := range [][]stagefile.Record{
			nd.encodes, nd.logWrites, nd.applies, nd.sends, nd.receives, nd.cacheWrites,
			nd.stalls,
		} {
			slices.SortStableFunc(recs, func(a, b stagefile.Record) int { return cmp.Compare(a.T[0], b.T[0]) })
		}
	}
	return nil
}

// permissionError returns the error of the first node directory that cannot be read for lack of permission, or nil.
// fs.Glob treats such a directory as empty.
func permissionError(fsys fs.FS) error {
	dirs, _ := fs.Glob(fsys, "nodes/*")
	for _, dir := range append([]string{"nodes"}, dirs...) {
		if _, err := fs.ReadDir(fsys, dir); errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// scanRecords passes each record to the callback, except those from before the start of the run. zero is that start on
// the host's monotonic clock, and is subtracted from each record's times.
func (n *Records) scanRecords(records recordSource, zero int64, each func(*nodeRecords, *stagefile.Record)) error {
	var header *stagefile.Header
	var nd *nodeRecords
	return records(func(h *stagefile.Header, r *stagefile.Record) {
		if h != header {
			if n.nodes[h.Node] == nil {
				n.nodes[h.Node] = &nodeRecords{name: h.Node}
			}
			header = h
			nd = n.nodes[h.Node]
			nd.members = h.Members
		}
		if r.Kind != stagefile.Lost && r.Kind != stagefile.Term && slices.Max(r.T[:]) < zero {
			return // the record is older than the run or, for [ReadLive], older than the operation
		}
		for i, t := range r.T {
			if t != 0 {
				// Clamp to 1, because 0 means "did not happen". Exact times before the run are not needed.
				r.T[i] = max(t-zero, 1)
			}
		}
		n.isSharded = n.isSharded || r.Group > 0
		each(nd, r)
	})
}

// Lost returns the number of records that the nodes dropped.
func (n *Records) Lost() uint64 { return n.lostRecords }

// termOfEntry returns the Raft term of an entry in a leader's log, or 0 if it is unknown. Older versions wrote no term
// records, so it falls back to the run's leader change events up to time t.
func (n *Records) termOfEntry(leader *nodeRecords, at logPosition, t int64) (term uint64) {
	for i := range leader.terms {
		if r := &leader.terms[i]; r.Group == at.group && r.A <= at.index {
			term = max(term, r.B)
		}
	}
	if term > 0 {
		return term
	}
	for _, e := range run.LeadershipOf(n.Events) {
		if e.Node == leader.name && e.Shard == int(at.group) && e.At <= t {
			term = max(term, e.Term)
		}
	}
	return term
}

// findFirst returns the first record that began between from and until, covers the given log position, and satisfies
// match if match is not nil. It returns nil if there is none.
func findFirst(
	recs []stagefile.Record, at logPosition, from, until int64, match func(*stagefile.Record) bool,
) *stagefile.Record {
	i := sort.Search(len(recs), func(i int) bool { return recs[i].T[0] >= from })
	for ; i < len(recs) && recs[i].T[0] <= until; i++ {
		if r := &recs[i]; r.Group == at.group && r.A <= at.index && at.index <= r.B && (match == nil || match(r)) {
			return r
		}
	}
	return nil
}

// findLast returns the last record that began no later than until and covers the given log position, or nil if there is
// none.
func findLast(recs []stagefile.Record, at logPosition, until int64) *stagefile.Record {
	for i := sort.Search(len(recs), func(i int) bool { return recs[i].T[0] > until }) - 1; i >= 0; i-- {
		if r := &recs[i]; r.Group == at.group && r.A <= at.index && at.index <= r.B {
			return r
		}
	}
	return nil
}

// findRequestRecord returns the request record of op from the node that responded to it, or nil if there is none.
func (n *Records) findRequestRecord(op *history.Op) *requestRecord {
	// Concurrent reads of one key have the same hash, because a read has no value. Any of their records is acceptable
	// if it lies between the call and the return.
	var best *requestRecord
	all := n.requestsByHash[n.requestHash(op)]
	for i := range all {
		r := &all[i]
		if r.T[stagefile.Received] >= op.Call && r.T[stagefile.Encoding] <= op.Return &&
			(op.Node == "" || r.node.name == op.Node) {
			// The latest request is the one that was served; earlier ones were redirected.
			if best == nil || r.T[stagefile.Received] > best.T[stagefile.Received] {
				best = r
			}
		}
	}
	return best
}

// Zero returns the wall-clock time of the run's time zero, to which all other times are relative. rough is true if the
// run was recorded by a version that did not store this time. The result is then up to a few tenths of a second early,
// but differences between the run's own times are still exact.
func (n *Records) Zero() (at time.Time, rough bool) { return n.zeroTime, n.zeroTimeEstimated }

// readZeroTime sets n.zeroTime to the wall-clock time of the run's time zero, or to an estimate of it.
func (n *Records) readZeroTime(fsys fs.FS) {
	for _, e := range n.Events {
		if e.Type != run.LoadStarted {
			continue
		}
		if d, err := run.Unpack[run.LoadStartData](e); err == nil {
			if at, err := time.Parse(time.RFC3339Nano, d.ZeroTime); err == nil {
				n.zeroTime = at
				return
			}
		}
	}
	n.zeroTimeEstimated = true
	m, err := run.ReadManifest(fsys)
	if err != nil {
		return // without a start time the traces have the wrong date, but their relative times are correct
	}
	started, err := time.Parse(time.RFC3339, m.Started)
	if err != nil {
		return
	}
	// Estimate time zero from the manifest, which is created just before the cluster starts. The cluster's first event
	// has a negative time, which shows how long before time zero that was.
	first := int64(0)
	for _, e := range n.Events {
		first = min(first, e.T)
	}
	n.zeroTime = started.Add(-time.Duration(first))
}
