package transport

import "github.com/hashicorp/raft"

// A sender splits a large AppendEntries request, so that a follower behind a thin link stores and applies each part as
// it arrives. A follower merges the requests that queued up during its last write, so that they share one fsync.
//
// Both keep the meaning of a reply. A follower that accepts entries has all earlier ones too (log matching, Raft paper
// 5.3), so the reply to the last part answers the whole request, and a merged request's success is that of each part. A
// rejection promises nothing: the leader only tries again.

// maxPartBytes is the size of the entries in one message, unless a single entry is larger.
const maxPartBytes = 64 << 10

func entryBytes(logs ...*raft.Log) (n int) {
	const headerBytes = 16
	for _, l := range logs {
		n += headerBytes + len(l.Data)
	}
	return n
}

// lastPosition returns the index and the term of the last entry that a follower has once it accepts req.
func lastPosition(req *raft.AppendEntriesRequest) (index, term uint64) {
	if n := len(req.Entries); n > 0 {
		return req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	return req.PrevLogEntry, req.PrevLogTerm
}

// splitAppend returns the first part of a request, and the rest. first is nil if the request is small enough.
func splitAppend(req *raft.AppendEntriesRequest) (first, rest *raft.AppendEntriesRequest) {
	size := 0
	for i, entry := range req.Entries {
		size += entryBytes(entry)
		if i == 0 || size <= maxPartBytes {
			continue
		}

		first, rest = new(*req), new(*req)
		first.Entries, rest.Entries = req.Entries[:i], req.Entries[i:]
		rest.PrevLogEntry, rest.PrevLogTerm = lastPosition(first)
		return first, rest
	}
	return nil, req
}

// sendAppend is like [peerClient.send] for an AppendEntries request of any size.
func (p *peerClient) sendAppend(group uint8, req *raft.AppendEntriesRequest, x *pendingCall) error {
	if isHeartbeat(req) {
		x.isProbe = p.link.startProbe(p, group)
	} else if len(req.Entries) > 0 {
		p.link.probeBeforeEntries(group)
	}

	first, rest := splitAppend(req)
	for ; first != nil; first, rest = splitAppend(rest) {
		ignored := &pendingCall{
			resp:       new(raft.AppendEntriesResponse),
			entryBytes: entryBytes(first.Entries...),
			done:       func(error) {},
		}
		if err := p.send(group, kindAppend, first, ignored); err != nil {
			return err
		}
	}

	x.entryBytes = entryBytes(rest.Entries...)
	return p.send(group, kindAppend, rest, x)
}

// mergeAppends returns one request for the first n queued ones, each of which continues the one before it.
func mergeAppends(queued []queuedAppend) (merged *raft.AppendEntriesRequest, n int) {
	merged = new(*queued[0].request)
	for n = 1; n < len(queued); n++ {
		next := queued[n].request
		index, term := lastPosition(merged)
		continues := next.Term == merged.Term && next.PrevLogEntry == index && next.PrevLogTerm == term
		if !continues || isHeartbeat(merged) || isHeartbeat(next) {
			break
		}

		merged.Entries = append(merged.Entries, next.Entries...)
		merged.LeaderCommitIndex = max(merged.LeaderCommitIndex, next.LeaderCommitIndex)
	}
	return merged, n
}
