package kvserver

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"testing"
	"time"
)

func FuzzSnapshot(f *testing.F) {
	f.Add(encodeSnapshot(f, newFSM(Config{})))
	f.Add(encodeSnapshot(f, newFilledFSM(20)))
	f.Fuzz(func(t *testing.T, b []byte) {
		a := newFSM(Config{})
		if err := a.Restore(io.NopCloser(bytes.NewReader(b))); err != nil {
			return
		}
		c := newFSM(Config{})
		if err := c.Restore(io.NopCloser(bytes.NewReader(encodeSnapshot(t, a)))); err != nil {
			t.Fatalf("what was restored does not restore again: %v", err)
		}
		if a.newView().hash() != c.newView().hash() || a.appliedIndex != c.appliedIndex {
			t.Fatal("state differs after a round trip")
		}
	})
}

func newFilledFSM(n int) *fsm {
	f := newFSM(Config{})
	f.sessions.open("s")
	for i := range n {
		key := fmt.Append(nil, "k", i)
		f.apply(&op{kind: opSet, args: [][]byte{key, bytes.Repeat([]byte{byte(i)}, i)}})
		f.apply(&op{kind: opCAS, args: [][]byte{key, key, key}, session: []byte("s"), seq: uint64(i + 1)})
	}
	f.appliedIndex = uint64(n)
	return f
}

func encodeSnapshot(tb testing.TB, f *fsm) []byte {
	var b bytes.Buffer
	v := f.newView()
	defer v.release()
	if err := v.write(&b); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

func TestRestoredSnapshotEqualsOriginalState(t *testing.T) {
	f := newFilledFSM(300)
	b := encodeSnapshot(t, f)
	g := newFilledFSM(7) // Restore must discard this state
	if err := g.Restore(io.NopCloser(bytes.NewReader(b))); err != nil {
		t.Fatal(err)
	}
	if f.newView().hash() != g.newView().hash() || g.appliedIndex != 300 || g.keys.Size() != 300 {
		t.Errorf("restored state differs: applied %d, %d keys", g.appliedIndex, g.keys)
	}
}

func TestRestoringCorruptSnapshotFailsAndKeepsState(t *testing.T) {
	t.Parallel()
	b := encodeSnapshot(t, newFilledFSM(16))
	f := newFilledFSM(3)
	want := f.newView().hash()
	for i := range b {
		bad := bytes.Clone(b)
		bad[i] ^= 0x40
		if err := f.Restore(io.NopCloser(bytes.NewReader(bad))); err == nil {
			t.Fatalf("a snapshot with byte %d changed was restored", i)
		}
		if err := f.Restore(io.NopCloser(bytes.NewReader(b[:i]))); err == nil {
			t.Fatalf("a snapshot of %d bytes of %d was restored", i, len(b))
		}
	}
	if f.newView().hash() != want || f.keys.Size() != 3 {
		t.Error("a refused snapshot changed the state")
	}
}

func TestStateSnapshotIsUnaffectedByLaterWrites(t *testing.T) {
	f := newFilledFSM(500)
	v := f.newView()
	want := v.hash()
	for i := range 500 {
		f.apply(&op{kind: opSet, args: [][]byte{fmt.Append(nil, "k", i), []byte("changed")}})
	}
	if v.hash() != want {
		t.Error("writes changed a view taken before them")
	}
	v.release()
}

func TestLeastRecentlyUsedSessionIsEvicted(t *testing.T) {
	f := newFSM(Config{})
	open := func(i int) { f.apply(&op{kind: opSession, args: [][]byte{fmt.Append(nil, i)}}) }
	for i := range maxSessions {
		open(i)
	}
	// Using session 0 makes session 1 the least recently used.
	f.apply(&op{kind: opSet, args: [][]byte{{1}, {1}}, session: []byte("0"), seq: 1})
	open(maxSessions)
	for id, known := range map[string]bool{"0": true, "1": false, "2": true, fmt.Sprint(maxSessions): true} {
		if _, got := f.sessions.byID[id]; got != known {
			t.Errorf("session %s is known: %v, want %v", id, got, known)
		}
	}
	if n := f.sessions.lruOrder.Len(); n != maxSessions || n != len(f.sessions.byID) {
		t.Errorf("%d sessions, want %d", n, maxSessions)
	}
}

// TestResultsCachedInClientSessionsStayWithinAByteLimit fills sessions with failed CAS commands, each of which has the
// whole current value as its result.
func TestResultsCachedInClientSessionsStayWithinAByteLimit(t *testing.T) {
	f := newFSM(Config{})
	key, value := []byte("k"), make([]byte, maxValueBytes)
	f.apply(&op{kind: opSet, args: [][]byte{key, value}})
	const maxResults = maxSessionBytes / maxValueBytes
	for i := range maxResults + 2 {
		id := fmt.Append(nil, i)
		f.apply(&op{kind: opSession, args: [][]byte{id}})
		f.apply(&op{kind: opCAS, args: [][]byte{key, key, key}, session: id, seq: 1})
	}
	if n := len(f.sessions.byID); n != maxResults || f.sessions.bytes != maxResults*maxValueBytes {
		t.Errorf("%d sessions hold %d bytes, want %d and %d", n, f.sessions.bytes, maxResults, maxResults*maxValueBytes)
	}
	last := fmt.Append(nil, maxResults+1)
	f.apply(&op{kind: opDel, args: [][]byte{key}, session: last, seq: 2})
	if f.sessions.bytes != (maxResults-1)*maxValueBytes {
		t.Errorf("%d bytes are counted behind a result without any, want %d", f.sessions.bytes,
			(maxResults-1)*maxValueBytes)
	}
}

func TestHistogramPicksCorrectBucketsAndApproximatesQuantiles(t *testing.T) {
	for _, v := range []uint64{0, 1, 7, 8, 9, 15, 16, 17, 31, 32, 1000, 123456789, math.MaxInt64} {
		i := bucketOf(v)
		if top := bucketMaxValue(i); int64(v) > top || (i > 0 && int64(v) <= bucketMaxValue(i-1)) {
			t.Errorf("%d is in bucket %d, which ends at %d and begins after %d", v, i, top, bucketMaxValue(max(i-1, 0)))
		}
	}
	var h histogram
	for i := range 1000 {
		h.record(time.Duration(i))
	}
	if got := h.summary(); got.Count != 1000 || got.MaxNS != 999 || got.P50NS < 499 || got.P50NS > 499*9/8 ||
		got.P99NS < 989 || got.P99NS > 999 {
		t.Errorf("summary of 0..999 = %+v", got)
	}
}
