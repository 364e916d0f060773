package transport

import (
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

func TestMergingThePartsOfARequestRestoresIt(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		whole := makeAppendRequest(9, 4, 1)
		for i := range 1 + random.Uint64N(12) {
			data := make([]byte, random.IntN(maxPartBytes*3/2)>>random.IntN(4))
			whole.Entries = append(whole.Entries, &raft.Log{Index: 5 + i, Term: 2 + i/3, Data: data})
		}

		var parts []queuedAppend
		first, rest := splitAppend(whole)
		for ; first != nil; first, rest = splitAppend(rest) {
			if entryBytes(first.Entries...)+entryBytes(rest.Entries[0]) <= maxPartBytes {
				t.Fatal("a part had room for the next entry")
			}
			parts = append(parts, queuedAppend{request: first})
		}
		parts = append(parts, queuedAppend{request: rest})

		for _, part := range parts {
			if entries := part.request.Entries; len(entries) > 1 && entryBytes(entries...) > maxPartBytes {
				t.Fatalf("a part has %d entries with %d bytes", len(entries), entryBytes(entries...))
			}
		}
		merged, n := mergeAppends(parts)
		if index, _ := lastPosition(merged); n != len(parts) || index != 4+uint64(len(whole.Entries)) {
			t.Fatalf("%d of %d parts were merged, up to index %d", n, len(parts), index)
		}
	}
}

func TestOnlyRequestsThatContinueEachOtherAreMerged(t *testing.T) {
	first := makeAppendRequest(2, 4, 1, makeEntries(2, 5)...)
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: testHeader, Term: 2}
	committing := makeAppendRequest(2, 5, 2, makeEntries(2, 6)...)
	committing.LeaderCommitIndex = 5
	both := makeAppendRequest(2, 4, 1, makeEntries(2, 5, 6)...)
	both.LeaderCommitIndex = 5

	for name, tt := range map[string]struct {
		first, next, want *raft.AppendEntriesRequest
		wantMerged        int
	}{
		"the next entry":        {first, committing, both, 2},
		"a gap":                 {first, makeAppendRequest(2, 6, 2, makeEntries(2, 7)...), first, 1},
		"a repetition":          {first, first, first, 1},
		"another leader":        {first, makeAppendRequest(3, 5, 2, makeEntries(3, 6)...), first, 1},
		"another previous term": {first, makeAppendRequest(2, 5, 1, makeEntries(2, 6)...), first, 1},
		"after a heartbeat":     {heartbeat, makeAppendRequest(2, 0, 0, makeEntries(2, 1)...), heartbeat, 1},
		"before a heartbeat":    {makeAppendRequest(2, 0, 0), heartbeat, makeAppendRequest(2, 0, 0), 1},
	} {
		got, n := mergeAppends([]queuedAppend{{request: tt.first}, {request: tt.next}})
		if diff := cmp.Diff(tt.want, got); diff != "" || n != tt.wantMerged {
			t.Errorf("%s: merged %d requests (-want +got):\n%s", name, n, diff)
		}
	}
}

func TestFollowerStoresEveryPartOfALargeRequest(t *testing.T) {
	f, a, b := newTestPeer(t, 0), newTestPeer(t, 0), newTestPeer(t, 0)
	follower := startFollower(t, f, a, b, raft.NewInmemStore(), raft.NewInmemStore())
	entries := makeLogs(2, 9, 2)
	for _, entry := range entries {
		entry.Data = make([]byte, maxPartBytes/2)
	}

	if resp := follower.sendAppendEntries("a", a, 2, 1, 7, entries...); resp.Success {
		t.Error("a request was accepted although its first part did not match the log")
	}
	if resp := follower.sendAppendEntries("a", a, 2, 1, 1, entries...); !resp.Success || follower.raft.LastIndex() != 9 {
		t.Errorf("the reply is %+v, and the log ends at %d, want a success and 9", resp, follower.raft.LastIndex())
	}
	if n := a.linkTo(f.addr).numReplies.Load(); n != 2*uint64(len(entries)) {
		t.Errorf("%d messages were answered, want one for each entry", n)
	}
}
