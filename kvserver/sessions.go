package kvserver

import "container/list"

// Sessions let a client retry a write without the risk of executing it twice (Ongaro, "Consensus: Bridging Theory and
// Practice", 6.3). A client registers an id once (SESSION id), then numbers its writes from 1 (ONCE id seq SET k v).
// The last result of every session is kept, on every replica and in snapshots.
//
//	seq is new            the write is executed and its result is kept
//	seq is the last one   the kept result is returned, and nothing is executed
//	seq is older          -OLDSEQ: executed earlier, and its result is discarded
//	session is unknown    -NOSESSION: not executed
//
// The number of sessions is bounded, and so is the size of their results, since a CAS returns the key's value. The
// least recently used session is evicted first. Use is ordered by the log, so all replicas evict the same sessions. A
// client that gets NOSESSION for a retried write cannot know whether the first attempt was executed; it must continue
// with an id that it has never used.
const (
	maxSessions     = 4096
	maxSessionBytes = 64 << 20
)

// A session holds the sequence number and the result of a client's latest deduplicated write.
type session struct {
	id         string
	seq        uint64
	lastResult result
}

// sessions holds a shard's sessions, least recently used first. Create it with newSessions.
type sessions struct {
	byID     map[string]*list.Element // each element's Value is a *session
	lruOrder *list.List
	bytes    int // total size of the sessions' last results
}

func newSessions() sessions {
	return sessions{byID: map[string]*list.Element{}, lruOrder: list.New()}
}

// open registers id and returns the sequence number of its last write, or 0 for a new session.
func (s *sessions) open(id string) uint64 {
	if e := s.byID[id]; e != nil {
		s.lruOrder.MoveToBack(e)
		return e.Value.(*session).seq
	}
	s.put(session{id: id})
	return 0
}

func (s *sessions) put(v session) {
	s.byID[v.id] = s.lruOrder.PushBack(&v)
	s.bytes += v.lastResult.size()
	s.evict()
}

// evict removes the least recently used sessions until the rest are within the limits. It never removes the newest one.
func (s *sessions) evict() {
	for len(s.byID) > maxSessions || (s.bytes > maxSessionBytes && len(s.byID) > 1) {
		oldest := s.lruOrder.Remove(s.lruOrder.Front()).(*session)
		delete(s.byID, oldest.id)
		s.bytes -= oldest.lastResult.size()
	}
}

// size returns the total length in bytes of the strings in a result.
func (r *result) size() int {
	n := len(r.text)
	for i := range r.list {
		n += r.list[i].size()
	}
	return n
}

// executeOnce calls do and stores its result, unless the session has already executed a write with this or a later
// sequence number.
func (s *sessions) executeOnce(id []byte, seq uint64, do func() result) result {
	e := s.byID[string(id)]
	if e == nil {
		return errorResult("NOSESSION session is not known here, or was forgotten")
	}
	s.lruOrder.MoveToBack(e)
	v := e.Value.(*session)
	switch {
	case seq < v.seq:
		return errorResult("OLDSEQ a later write of this session has been done")
	case seq > v.seq:
		before := v.lastResult.size()
		v.seq, v.lastResult = seq, do()
		s.bytes += v.lastResult.size() - before
		s.evict()
	}
	return v.lastResult
}

// copy returns the sessions by value, oldest first.
func (s *sessions) copy() []session {
	all := make([]session, 0, s.lruOrder.Len())
	for e := s.lruOrder.Front(); e != nil; e = e.Next() {
		all = append(all, *e.Value.(*session))
	}
	return all
}
