package trace

import (
	"cmp"
	"slices"

	"brownout/internal/history"
	"brownout/kvserver/stages/stagefile"
)

// A Stage is one step of a request's critical path. The stages of a request are contiguous from its scheduled start to
// its response, so they sum to the latency.
type Stage struct {
	Name  string `json:"stage"`
	Node  string `json:"node"` // node on which the stage ran, or "client"
	Start int64  `json:"start_ns"`
	End   int64  `json:"end_ns"`
}

// StageNotRecorded is the stage name for time that no record covers.
const StageNotRecorded = "not seen"

// Length returns the stage's duration in ns.
func (s Stage) Length() int64 { return s.End - s.Start }

// A Replication describes the replication of a log entry to one follower.
type Replication struct {
	Node     string  `json:"node"`
	Stages   []Stage `json:"stages"`
	AckTime  int64   `json:"acked_ns,omitempty"` // time of the acknowledgement at the leader; 0 if there was none
	InQuorum bool    `json:"quorum"`             // whether the commit waited for this follower
}

// A RequestTrace is the trace of one operation: its critical path and, for a write, the replication of its log entry.
type RequestTrace struct {
	Op    history.Op `json:"-"`
	Node  string     `json:"node"`            // node that responded
	Shard int        `json:"shard,omitempty"` // shard whose Raft log has the entry
	// RecordedAsSlow is true if the node recorded the request only because it was slow, so that it is not part of the
	// random sample.
	RecordedAsSlow       bool          `json:"kept_as_slow,omitempty"`
	Index                uint64        `json:"index,omitempty"`
	Term                 uint64        `json:"term,omitempty"`   // Raft term of the entry; 0 if unknown
	OtherCommandsInEntry int           `json:"beside,omitempty"` // number of other traced commands in the same log entry
	Stages               []Stage       `json:"stages"`
	Log                  []Stage       `json:"log,omitempty"` // stages of the leader's log write, whether on the critical path or not
	Replications         []Replication `json:"copies,omitempty"`
	QuorumSize           int           `json:"quorum,omitempty"`    // number of members that must store the entry for a commit
	CommitTime           int64         `json:"commit_ns,omitempty"` // time at which the quorum had the entry
	Applied              []Stage       `json:"applied,omitempty"`
}

// UnrecordedTime returns the part of the latency that no record covers, in ns.
func (t *RequestTrace) UnrecordedTime() (sum int64) {
	for _, st := range t.Stages {
		if st.Name == StageNotRecorded {
			sum += st.Length()
		}
	}
	return sum
}

// TraceOf returns the trace of an operation, or nil if no node recorded it. At high request rates, nodes record only a
// sample.
func (n *Records) TraceOf(op *history.Op) *RequestTrace {
	r := n.findRequestRecord(op)
	if r == nil {
		return nil
	}
	s := &RequestTrace{
		Op: *op, Node: r.node.name, Shard: int(r.Group), Index: r.B,
		RecordedAsSlow: r.Code&stagefile.Slow != 0,
	}
	t := &pathBuilder{records: n, cursor: op.Due, stages: make([]Stage, 0, 8+16*min(r.B, 1))}
	t.extendTo("waits in the client", "client", op.Call)
	t.extendTo("network to "+s.Node, "client", r.T[stagefile.Received])
	t.extendTo("decode", s.Node, r.T[stagefile.Parsed])
	if r.B == 0 {
		t.extendTo("hand over", s.Node, r.T[stagefile.Queued])
		t.extendTo("confirm leadership", s.Node, r.T[stagefile.Proposed])
		t.extendTo("wake", s.Node, r.T[stagefile.Locking])
		t.extendTo("lock wait", s.Node, r.T[stagefile.Locked])
		t.extendTo("read", s.Node, r.T[stagefile.Answered])
	} else {
		t.extendTo("hand over", s.Node, r.T[stagefile.Queued])
		t.extendTo("proposal queue", s.Node, r.T[stagefile.Proposed])
		n.addReplication(s, r, t)
		t.extendTo("wake", s.Node, r.T[stagefile.Answered])
		n.addWriteThrough(s, r, t)
	}
	t.extendTo("answer queue", s.Node, r.T[stagefile.Encoding])
	t.extendTo("encode and send", s.Node, earlierKnownTime(r.T[stagefile.Sent], op.Return))
	t.extendTo("network to the client", "client", op.Return)
	s.Stages = t.stages
	if r.B != 0 {
		s.Term = n.termOfEntry(r.node, logPosition{r.Group, r.B}, op.Return)
	}
	return s
}

// addWriteThrough appends the stages in which the leader wrote the log entry's changes to the downstream cache, if the
// response waited for that write.
func (n *Records) addWriteThrough(s *RequestTrace, r *requestRecord, t *pathBuilder) {
	from := r.T[stagefile.Answered]
	until := r.T[stagefile.Encoding]
	down := findFirst(r.node.cacheWrites, logPosition{r.Group, r.B}, from, until, func(d *stagefile.Record) bool {
		return d.T[stagefile.ThroughDone] <= until // otherwise the response did not wait for the write
	})
	if down == nil {
		return
	}
	t.extendTo("downstream queue", s.Node, down.T[stagefile.ThroughBegun])
	t.extendTo("downstream", s.Node, down.T[stagefile.ThroughDone])
}

// A pathBuilder appends stages to a request's critical path. A stage whose end is unknown is merged into the next stage
// with a known end, and the merged stage is named [StageNotRecorded].
type pathBuilder struct {
	records *Records // source of the stalls to split off each stage; if nil, stages are not split
	// cursor is the time at which the next stage starts.
	cursor int64
	// hasGap is true if the end of the previous stage was unknown.
	hasGap bool
	stages []Stage
}

// extendTo appends a stage that lasts until end, and splits off the time in which the node was stalled. An end of 0
// means that the end is unknown.
func (p *pathBuilder) extendTo(name, node string, end int64) {
	if end == 0 {
		p.hasGap = true
		return
	}
	end = max(end, p.cursor) // two threads may timestamp the same instant in reverse order
	if p.hasGap {
		name = StageNotRecorded
		p.hasGap = false
	}
	if end > p.cursor && p.records != nil && name != StageNotRecorded {
		// Add the stage without its stalls first. Then add one stage for each cause of stalls, with the total time of
		// that cause.
		waits := p.records.stallsDuring(name, node, p.cursor, end)
		for _, w := range waits {
			end -= w.Length()
		}
		p.add(name, node, end)
		for _, w := range waits {
			p.add(w.Name, w.Node, p.cursor+w.Length())
		}
		return
	}
	p.add(name, node, end)
}

func (p *pathBuilder) add(name, node string, end int64) {
	if end <= p.cursor {
		return
	}
	if k := len(p.stages) - 1; k >= 0 && p.stages[k].Name == name && p.stages[k].Node == node {
		// extend the previous stage, which happens for example when one stall spans several stages
		p.stages[k].End = end
	} else {
		if p.stages == nil {
			p.stages = make([]Stage, 0, 6)
		}
		p.stages = append(p.stages, Stage{Name: name, Node: node, Start: p.cursor, End: end})
	}
	p.cursor = end
}

// addReplication fills in how the request's entry was replicated to a quorum and applied. It extends t along the stages
// that the commit waited for.
func (n *Records) addReplication(s *RequestTrace, r *requestRecord, t *pathBuilder) {
	leader := r.node
	at := logPosition{r.Group, r.B}
	from := r.T[stagefile.Proposed]
	until := r.T[stagefile.Answered]
	s.QuorumSize = len(leader.members)/2 + 1
	if e := findFirst(leader.encodes, at, from, until, nil); e != nil {
		t.extendTo("encode commands", leader.name, e.T[stagefile.EncodeDone])
	}
	own := findFirst(leader.logWrites, at, from, until, nil)
	if own == nil {
		t.hasGap = true
		return
	}
	s.Log = n.storeStages(leader.name, own)
	s.OtherCommandsInEntry = n.requestsPerEntry[leaderEntry{leader.name, at}] - 1
	for i, name := range leader.members {
		if name != leader.name {
			s.Replications = append(s.Replications, n.replicationTo(leader, uint8(i), name, at, from))
		}
	}
	slices.SortStableFunc(s.Replications, func(a, b Replication) int {
		if (a.AckTime == 0) != (b.AckTime == 0) {
			return cmp.Compare(b.AckTime, a.AckTime) // followers that never acknowledged sort last
		}
		return cmp.Compare(a.AckTime, b.AckTime)
	})
	applied := findFirst(leader.applies, at, own.T[stagefile.StoreBegun], until, nil)
	// The leader's main loop writes its own log before it processes acknowledgements. The commit therefore waits for
	// that write, and for the slowest follower of the fastest quorum.
	s.CommitTime = own.T[stagefile.StoreDone]
	var last *Replication
	for i := range min(s.QuorumSize-1, len(s.Replications)) {
		if c := &s.Replications[i]; c.AckTime > 0 && (applied == nil || c.AckTime <= applied.T[stagefile.ApplyLocked]) {
			c.InQuorum = true
			if c.AckTime > s.CommitTime {
				s.CommitTime = c.AckTime
				last = c
			}
		}
	}
	begun := own.T[stagefile.StoreBegun]
	if last == nil {
		t.extendTo("raft takes it", leader.name, begun)
		t.appendStages("leader's log: ", s.Log)
	} else {
		sent := last.Stages[0].Start
		t.extendTo("raft takes it", leader.name, min(begun, sent))
		if sent > own.T[stagefile.StoreDone] { // the leader finished its own log write before sending the entry
			t.appendStages("leader's log: ", s.Log)
			t.extendTo("to the senders", leader.name, sent)
		} else {
			t.extendTo("to the senders", leader.name, sent)
		}
		t.appendStages("follower: ", last.Stages)
	}
	if applied == nil {
		t.hasGap = true
		return
	}
	if voters := 1 + countInQuorum(s.Replications); voters < s.QuorumSize {
		t.hasGap = true // the records do not show which other nodes formed the quorum
	} else {
		t.extendTo("commit", leader.name, s.CommitTime)
	}
	t.extendTo("apply queue", leader.name, applied.T[stagefile.ApplyBegun])
	p := pathBuilder{records: n, cursor: applied.T[stagefile.ApplyBegun]}
	if decoded := applied.T[stagefile.ApplyDecoded]; decoded != 0 { // zero if the node does not record this stage
		p.extendTo("decode commands", leader.name, decoded)
	}
	p.extendTo("lock wait", leader.name, applied.T[stagefile.ApplyLocked])
	p.extendTo("apply", leader.name, applied.T[stagefile.ApplyDone])
	s.Applied = p.stages
	t.appendStages("", s.Applied)
}

func countInQuorum(copies []Replication) (n int) {
	for _, c := range copies {
		if c.InQuorum {
			n++
		}
	}
	return n
}

// appendStages appends stages that were already built, and adds prefix to their names.
func (p *pathBuilder) appendStages(prefix string, stages []Stage) {
	notes := p.records
	p.records = nil // stalls were already split off these stages
	for _, st := range stages {
		p.extendTo(prefix+st.Name, st.Node, st.End)
	}
	p.records = notes
}

// storeStages returns the stages of the log write that r records on the named node.
func (n *Records) storeStages(name string, r *stagefile.Record) []Stage {
	p := pathBuilder{records: n, cursor: r.T[stagefile.StoreBegun]}
	if r.T[stagefile.StoreSynced] == 0 { // this log store does not record the individual steps
		p.extendTo("write and sync", name, r.T[stagefile.StoreDone])
		return p.nonEmptyStages("write and sync")
	}
	p.extendTo("encode", name, r.T[stagefile.StoreCoded])
	p.extendTo("write", name, r.T[stagefile.StoreWritten])
	p.extendTo("fsync", name, r.T[stagefile.StoreSynced])
	p.extendTo("index", name, r.T[stagefile.StoreDone])
	return p.nonEmptyStages("index")
}

// replicationTo returns the replication of the entry at a log position to one follower.
func (n *Records) replicationTo(leader *nodeRecords, peer uint8, name string, at logPosition, from int64) Replication {
	c := Replication{Node: name}
	const never = int64(1) << 62
	sent := findFirst(leader.sends, at, from, never,
		func(r *stagefile.Record) bool { return r.Peer == peer && r.T[stagefile.SendAcked] != 0 })
	if sent == nil {
		return c
	}
	c.AckTime = sent.T[stagefile.SendAcked]
	p := pathBuilder{records: n, cursor: sent.T[stagefile.SendBegun]}
	f := n.nodes[name]
	var received, stored *stagefile.Record
	if f != nil {
		// Search from the start of the send, because the entry may arrive before the sender records the end of the
		// send.
		received = findFirst(f.receives, at, sent.T[stagefile.SendBegun], c.AckTime, nil)
		if received != nil {
			stored = findFirst(f.logWrites, at, received.T[stagefile.ReceiveBegun], c.AckTime, nil)
		}
	}
	if received == nil {
		p.extendTo("not seen at "+name, name, c.AckTime)
		c.Stages = p.nonEmptyStages("send")
		return c
	}
	p.extendTo("send", leader.name, earlierKnownTime(sent.T[stagefile.SendDone], received.T[stagefile.ReceiveBegun]))
	p.extendTo("network to "+name, name, received.T[stagefile.ReceiveBegun])
	p.extendTo("decode", name, received.T[stagefile.ReceiveDecoded])
	if stored != nil {
		p.extendTo("raft takes it", name, stored.T[stagefile.StoreBegun])
		p.appendStages("", n.storeStages(name, stored))
	}
	// The follower's timestamp for its response can be later than the time at which the leader read that response.
	p.extendTo("answer", name, earlierKnownTime(received.T[stagefile.ReceiveAnswered], c.AckTime))
	p.extendTo("network to "+leader.name, leader.name, c.AckTime)
	c.Stages = p.nonEmptyStages("send")
	return c
}

// earlierKnownTime returns the earlier of two times, where 0 means unknown. It returns a if either time is unknown.
func earlierKnownTime(a, b int64) int64 {
	if a > b && b != 0 {
		return b
	}
	return a
}

// nonEmptyStages returns the stages built so far. If contradictory timestamps left none, it returns one zero-length
// stage with the given name.
func (p *pathBuilder) nonEmptyStages(name string) []Stage {
	if p.stages == nil {
		return []Stage{{Name: name, Start: p.cursor, End: p.cursor}}
	}
	return p.stages
}
