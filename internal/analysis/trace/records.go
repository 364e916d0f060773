// Package trace reconstructs a request's path through the client, the leader, its log and its followers, stage by
// stage, from the nodes' trace records ([stagefile]) and the history.
//
// It reads only a run's files. All records use the host's clock, so the network latency between two nodes is the
// arrival time minus the departure time.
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

const notesFiles = "nodes/*/notes/stages.bin"

// ErrNoNotes means that a run has no trace records.
var ErrNoNotes = errors.New("this run has no trace records")

// Notes are the trace records of a sample of a run's operations, with times since the run's zero.
type Notes struct {
	Ops       []history.Op // sampled operations, in history order
	Events    []run.Event
	periods   []Period
	rows      []row              // of the overview
	named     map[string]periods // by each word that selects them in a [Pick]
	throttled map[string]periods // by node
	chosen    chosen
	nodes     map[string]*node
	padding   history.Padding // of the workload's values on the wire
	byHash    map[uint64][]request
	entries   map[entry]int // how many requests were noted of it
	lost      uint64
	host      []busy // by time
	zero      time.Time
	rough     bool                           // zero is a guess
	live      bool                           // of one operation just now, see [Live]
	sharded   bool                           // there are several Raft groups
	each      func(*node, *stagefile.Record) // also gets every note, once; nil: nothing does
}

// A position is where an entry is: in the log of one Raft group.
type position struct {
	group uint8
	index uint64
}

// An entry of a leader's log.
type entry struct {
	node string
	position
}

// A node's records, each kind in the order of its first time.
type node struct {
	name          string
	members       []string
	encode        []stagefile.Record
	store, apply  []stagefile.Record
	through       []stagefile.Record
	send, receive []stagefile.Record
	still, terms  []stagefile.Record // of the whole run
	lastStill     int                // see stillFrom
}

// of is where records of a kind are kept, nil for those that are not a log entry's.
func (nd *node) of(k stagefile.Kind) *[]stagefile.Record {
	switch k {
	case stagefile.Encode:
		return &nd.encode
	case stagefile.Store:
		return &nd.store
	case stagefile.Apply:
		return &nd.apply
	case stagefile.Send:
		return &nd.send
	case stagefile.Receive:
		return &nd.receive
	case stagefile.Through:
		return &nd.through
	}
	return nil
}

type request struct {
	node *node
	stagefile.Record
}

// entry is the one that the request's command is in.
func (r *request) entry() entry { return entry{r.node.name, position{r.Group, r.B}} }

// Read reads the trace records of the operations that pick selects and, with overview, those for [Notes.Summarize].
func Read(fsys fs.FS, pick Pick, overview bool) (*Notes, error) {
	n, zero, err := open(fsys)
	if err != nil {
		return nil, err
	}
	n.readZero(fsys)
	for picks := firstPicks(pick); ; picks *= 8 {
		if err := n.choose(fsys, pick, picks, overview); err != nil {
			return nil, err
		}
		if err := n.readNodes(fsys, zero); err != nil {
			return nil, err
		}
		if err := n.readTelemetry(fsys); err != nil {
			return nil, err
		}
		// Nodes do not note all requests, and perhaps few of those that were chosen.
		if n.chosen.picked.all() || len(n.noted(pick)) >= max(1, pick.Slowest) {
			return n, nil
		}
	}
}

// open reads what a run's trace records are interpreted with, and returns the host's time at the run's zero.
func open(fsys fs.FS) (n *Notes, zero int64, err error) {
	n = &Notes{}
	if n.Events, err = run.ReadEvents(fsys); err != nil {
		return nil, 0, err
	}
	load, err := loadOf(n.Events)
	if err != nil {
		return nil, 0, err
	}
	if _, err := notesOf(fsys); err != nil {
		return nil, 0, err
	}
	n.padding.Compression = load.Compression
	n.padding.Size, err = valueSize(fsys, load)
	return n, load.Zero, err
}

// loadOf says how the load began.
func loadOf(events []run.Event) (d run.LoadStartData, err error) {
	for _, e := range events {
		if e.Type == run.LoadStarted {
			if d, err = run.Unpack[run.LoadStartData](e); err != nil {
				return d, err
			}
		}
	}
	if d.Zero == 0 {
		return d, fmt.Errorf("%w: its load never started, or an older version recorded it", ErrNoNotes)
	}
	return d, nil
}

// valueSize is what values were padded to. Events of older runs do not tell it, but the
// plan does, of which nothing else is read: what uses this package may not know the faults.
func valueSize(fsys fs.FS, load run.LoadStartData) (int, error) {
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

// firstPicks is how many operations are chosen at first for a pick.
func firstPicks(p Pick) int {
	if p.Slowest > 0 {
		return 2*p.Slowest + leastSample // the slowest are noted, nearly all
	}
	return pickSample
}

// notesOf returns the files with the nodes' notes.
func notesOf(fsys fs.FS) ([]string, error) {
	var files []string
	for _, pattern := range []string{notesFiles, stagefile.Old(notesFiles)} {
		found, err := fs.Glob(fsys, pattern)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		return nil, cmp.Or(unreadable(fsys), ErrNoNotes)
	}
	return files, nil
}

// readNodes reads what each node noted of the operations; times are counted from zero.
func (n *Notes) readNodes(fsys fs.FS, zero int64) error {
	files, err := notesOf(fsys)
	if err != nil {
		return err
	}
	return n.collect(zero, fromFiles(fsys, files))
}

// A source passes on trace records with host times. each may change them.
type source func(each func(*stagefile.Header, *stagefile.Record)) error

func fromFiles(fsys fs.FS, names []string) source {
	return func(each func(*stagefile.Header, *stagefile.Record)) error {
		for _, name := range names {
			f, err := fsys.Open(name)
			if err != nil {
				return err
			}
			err = stagefile.Read(f, each)
			_ = f.Close() // it was only read
			if err != nil {
				return fmt.Errorf("%s: %w", path.Clean(name), err)
			}
		}
		return nil
	}
}

// allStalls is the number of a node's stalls beyond which only those near the chosen operations are kept.
const allStalls = 10_000

// collect keeps the records that belong to n.Ops, in two passes.
func (n *Notes) collect(zero int64, records source) error {
	n.nodes = map[string]*node{}
	n.byHash = map[uint64][]request{}
	n.entries = map[entry]int{}
	n.lost = 0
	needed, near := n.neededRequests()
	if err := n.read(records, zero, func(nd *node, r *stagefile.Record) {
		if n.each != nil {
			n.each(nd, r)
		}
		switch {
		case r.Kind == stagefile.Lost:
			n.lost += r.A
		case r.Kind == stagefile.Still:
			if len(nd.still) < allStalls || near.overlap(r.T[stagefile.StillFrom], r.T[stagefile.StillUntil]) {
				nd.still = append(nd.still, *r)
			}
		case r.Kind == stagefile.Term:
			nd.terms = append(nd.terms, *r)
		case r.Kind == stagefile.Request && needed(r):
			n.byHash[r.A] = append(n.byHash[r.A], request{nd, *r})
		}
	}); err != nil {
		return err
	}
	needed = n.neededEntries()
	for _, rs := range n.byHash {
		for i := range rs {
			n.entries[rs[i].entry()] = 0
		}
	}
	if err := n.read(records, zero, func(nd *node, r *stagefile.Record) {
		if r.Kind == stagefile.Request {
			e := (&request{nd, *r}).entry()
			if count, ok := n.entries[e]; ok {
				n.entries[e] = count + 1
			}
		} else if of := nd.of(r.Kind); of != nil && needed(r) {
			*of = append(*of, *r)
		}
	}); err != nil {
		return err
	}
	for _, nd := range n.nodes {
		for _, recs := range [][]stagefile.Record{
			nd.encode, nd.store, nd.apply, nd.send, nd.receive, nd.through,
			nd.still,
		} {
			slices.SortStableFunc(recs, func(a, b stagefile.Record) int { return cmp.Compare(a.T[0], b.T[0]) })
		}
	}
	return nil
}

// unreadable says which directory of the nodes may not be looked into: to a pattern
// it is one that is empty.
func unreadable(fsys fs.FS) error {
	dirs, _ := fs.Glob(fsys, "nodes/*")
	for _, dir := range append([]string{"nodes"}, dirs...) {
		if _, err := fs.ReadDir(fsys, dir); errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// read passes on the records from after zero, with their times counted from it.
func (n *Notes) read(records source, zero int64, each func(*node, *stagefile.Record)) error {
	var header *stagefile.Header
	var nd *node
	return records(func(h *stagefile.Header, r *stagefile.Record) {
		if h != header {
			if n.nodes[h.Node] == nil {
				n.nodes[h.Node] = &node{name: h.Node}
			}
			header = h
			nd = n.nodes[h.Node]
			nd.members = h.Members
		}
		if r.Kind != stagefile.Lost && r.Kind != stagefile.Term && slices.Max(r.T[:]) < zero {
			return // of before the run, or the operation
		}
		for i, t := range r.T {
			if t != 0 {
				r.T[i] = max(t-zero, 1) // 0 means that it did not happen; nothing of before the run is asked for
			}
		}
		n.sharded = n.sharded || r.Group > 0
		each(nd, r)
	})
}

// Lost returns the number of records that the nodes dropped.
func (n *Notes) Lost() uint64 { return n.lost }

// term is that of an entry in the log of a leader, 0 if it is not known. Notes of
// older versions have none, but the run's events tell who led when.
func (n *Notes) term(leader *node, at position, t int64) (term uint64) {
	for i := range leader.terms {
		if r := &leader.terms[i]; r.Group == at.group && r.A <= at.index {
			term = max(term, r.B)
		}
	}
	if term > 0 {
		return term
	}
	for _, e := range n.Events {
		if e.Type != run.LeaderChanged || e.Node != leader.name || e.T > t {
			continue
		}
		if d, err := run.Unpack[run.LeaderData](e); err == nil && (d.Shard == nil || *d.Shard == int(at.group)) {
			term = max(term, d.Term)
		}
	}
	return term
}

// find returns the first record that began at from or later, before until, and holds
// an entry; nil if there is none.
func find(recs []stagefile.Record, at position, from, until int64, is func(*stagefile.Record) bool) *stagefile.Record {
	i := sort.Search(len(recs), func(i int) bool { return recs[i].T[0] >= from })
	for ; i < len(recs) && recs[i].T[0] <= until; i++ {
		if r := &recs[i]; r.Group == at.group && r.A <= at.index && at.index <= r.B && (is == nil || is(r)) {
			return r
		}
	}
	return nil
}

// findLast returns the last record that began until a time and holds an entry; nil if there is none.
func findLast(recs []stagefile.Record, at position, until int64) *stagefile.Record {
	for i := sort.Search(len(recs), func(i int) bool { return recs[i].T[0] > until }) - 1; i >= 0; i-- {
		if r := &recs[i]; r.Group == at.group && r.A <= at.index && at.index <= r.B {
			return r
		}
	}
	return nil
}

// request returns what the node that answered an operation noted of it.
func (n *Notes) request(op *history.Op) *request {
	// A read has no value of its own: of several of one key under way at once, any is as good
	// if it was served between the call and the return.
	var best *request
	all := n.byHash[n.hash(op)]
	for i := range all {
		r := &all[i]
		if r.T[stagefile.Received] >= op.Call && r.T[stagefile.Encoding] <= op.Return &&
			(op.Node == "" || r.node.name == op.Node) {
			// The last is the one that was answered; earlier ones were sent elsewhere by a redirect.
			if best == nil || r.T[stagefile.Received] > best.T[stagefile.Received] {
				best = r
			}
		}
	}
	return best
}

// Zero is the time of day at the run's zero, from which all times are counted. It is
// rough if the run is of a version that did not note it: then it is some tenths of a
// second early at most, and right among the run's own times.
func (n *Notes) Zero() (at time.Time, rough bool) { return n.zero, n.rough }

// readZero finds the time of day at the run's zero.
func (n *Notes) readZero(fsys fs.FS) {
	for _, e := range n.Events {
		if e.Type != run.LoadStarted {
			continue
		}
		if d, err := run.Unpack[run.LoadStartData](e); err == nil {
			if at, err := time.Parse(time.RFC3339Nano, d.ZeroTime); err == nil {
				n.zero = at
				return
			}
		}
	}
	n.rough = true
	m, err := run.ReadManifest(fsys)
	if err != nil {
		return // the traces are in 1970, and still right among themselves
	}
	started, err := time.Parse(time.RFC3339, m.Started)
	if err != nil {
		return
	}
	// The manifest is made right before the cluster, whose first event has a time before zero.
	first := int64(0)
	for _, e := range n.Events {
		first = min(first, e.T)
	}
	n.zero = started.Add(-time.Duration(first))
}
