package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

var testHeader = raft.RPCHeader{ProtocolVersion: 3, ID: []byte("n1"), Addr: []byte("127.0.0.1:7000")}

// sampleMessages returns a request and a reply for each of Raft's message kinds, with every encoded field set.
func sampleMessages() map[byte][2]any {
	return map[byte][2]any{
		kindAppend: {
			&raft.AppendEntriesRequest{
				RPCHeader: testHeader, Term: 3, PrevLogEntry: 1 << 40, PrevLogTerm: 2, LeaderCommitIndex: 9,
				Entries: []*raft.Log{
					{Index: 1<<40 + 1, Term: 3, Type: raft.LogCommand, Data: []byte("data"), Extensions: []byte("x"), AppendedAt: time.Unix(1, 2)},
					{Index: 1<<40 + 2, Term: 3, Type: raft.LogBarrier},
				},
			},
			&raft.AppendEntriesResponse{RPCHeader: testHeader, Term: 4, LastLog: 5, Success: true, NoRetryBackoff: true},
		},
		kindVote: {
			&raft.RequestVoteRequest{RPCHeader: testHeader, Term: 1, LastLogIndex: 2, LastLogTerm: 3, LeadershipTransfer: true},
			&raft.RequestVoteResponse{RPCHeader: testHeader, Term: 1, Granted: true},
		},
		kindPreVote: {
			&raft.RequestPreVoteRequest{RPCHeader: testHeader, Term: 1, LastLogIndex: 2, LastLogTerm: 3},
			&raft.RequestPreVoteResponse{RPCHeader: testHeader, Term: 1, Granted: true},
		},
		kindTimeoutNow: {&raft.TimeoutNowRequest{RPCHeader: testHeader}, &raft.TimeoutNowResponse{RPCHeader: testHeader}},
		kindSnapshot: {
			&raft.InstallSnapshotRequest{
				RPCHeader: testHeader, SnapshotVersion: 1, Term: 2, LastLogIndex: 3, LastLogTerm: 4,
				Configuration: []byte("conf"), ConfigurationIndex: 5, Size: 6,
			},
			&raft.InstallSnapshotResponse{RPCHeader: testHeader, Term: 1, Success: true},
		},
	}
}

func TestMessageEncodingRoundTrips(t *testing.T) {
	for kind, pair := range sampleMessages() {
		f, err := readFrame(bytes.NewReader(appendFrame(nil, frame{id: 7, group: 5, kind: kind}, "", pair[0])))
		if err != nil {
			t.Fatalf("%T: %v", pair[0], err)
		}
		got, err := f.decodeRequest()
		if diff := cmp.Diff(pair[0], got); err != nil || f.id != 7 || f.group != 5 || diff != "" {
			t.Errorf("%T: %v; id %d (-sent +received):\n%s", pair[0], err, f.id, diff)
		}
		for _, text := range []string{"", "some error"} {
			f, err := readFrame(bytes.NewReader(appendFrame(nil, frame{id: 8, group: 5, kind: kind | replyBit},
				text, pair[1])))
			if err != nil {
				t.Fatalf("%T: %v", pair[1], err)
			}
			m := newReply(kind)
			gotText, err := f.decodeReply(m)
			if diff := cmp.Diff(pair[1], m); err != nil || gotText != text || diff != "" {
				t.Errorf("%T: %v; error text %q, want %q (-sent +received):\n%s", pair[1], err, gotText, text, diff)
			}
		}
	}
}

func FuzzReadFrame(f *testing.F) {
	for kind, pair := range sampleMessages() {
		f.Add(appendFrame(nil, frame{id: 1, group: 5, kind: kind}, "", pair[0]))
		f.Add(appendFrame(nil, frame{id: 1, group: 5, kind: kind | replyBit}, "text", pair[1]))
	}
	f.Add(binary.LittleEndian.AppendUint32(nil, maxFrameSize))
	f.Fuzz(func(t *testing.T, in []byte) {
		c := bytes.NewReader(in)
		fr, err := readFrame(c)
		if read := len(in) - c.Len(); cap(fr.body) > 4*read+2*firstReadSize {
			t.Fatalf("holds %d bytes after %d", cap(fr.body), read)
		}
		if err != nil {
			return
		}
		if m, err := fr.decodeRequest(); err == nil {
			again, err := readFrame(bytes.NewReader(appendFrame(nil, fr, "", m)))
			if err != nil {
				t.Fatal(err)
			}
			m2, err := again.decodeRequest()
			if diff := cmp.Diff(m, m2); err != nil || diff != "" {
				t.Errorf("%v; a message changed when it was sent again:\n%s", err, diff)
			}
		}
		if m := newReply(fr.kind &^ replyBit); m != nil {
			fr.decodeReply(m)
		}
	})
}

// A testPeer is one group's transport, whose incoming requests the test answers in place of Raft.
type testPeer struct {
	*Group
	addr raft.ServerAddress
}

func newTestPeer(t *testing.T, timeout time.Duration) testPeer {
	t.Helper()
	return newTestPeers(t, func(c *Config) {
		if timeout > 0 {
			c.RPCTimeout = timeout
		}
	})[0]
}

// newTestPeers starts a Mux and returns one testPeer for each of its groups.
func newTestPeers(t *testing.T, tune func(*Config)) (groups []testPeer) {
	t.Helper()
	c := Config{Addr: "127.0.0.1:0", Groups: 1, RPCTimeout: testTimeout, PeerTimeout: testTimeout, Heartbeat: time.Second}
	tune(&c)
	l, err := Listen(c, hclog.NewNullLogger(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	for _, g := range l.Groups {
		groups = append(groups, testPeer{g, raft.ServerAddress(l.ln.Addr().String())})
	}
	return groups
}

// answerNextRequest receives one request, replies with resp and err, and returns the request.
func (p testPeer) answerNextRequest(t *testing.T, resp any, err error) any {
	t.Helper()
	select {
	case rpc := <-p.Consumer():
		rpc.Respond(resp, err)
		return rpc.Command
	case <-time.After(testTimeout):
		t.Error("no request came")
		return nil
	}
}

func makeEntries(term uint64, index ...uint64) (logs []*raft.Log) {
	for _, i := range index {
		logs = append(logs, &raft.Log{Index: i, Term: term, Data: fmt.Append(nil, "entry ", i)})
	}
	return logs
}

func makeAppendRequest(term, prev, prevTerm uint64, logs ...*raft.Log) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{RPCHeader: testHeader, Term: term, PrevLogEntry: prev, PrevLogTerm: prevTerm, LeaderCommitIndex: 1, Entries: logs}
}

var successReply = &raft.AppendEntriesResponse{RPCHeader: testHeader, Term: 2, Success: true}

func TestRPCReturnsThePeersError(t *testing.T) {
	a, b := newTestPeer(t, 0), newTestPeer(t, 0)
	go b.answerNextRequest(t, &raft.RequestVoteResponse{}, errors.New("no vote for you"))
	var resp raft.RequestVoteResponse
	if err := a.RequestVote("b", b.addr, sampleMessages()[kindVote][0].(*raft.RequestVoteRequest), &resp); err == nil ||
		err.Error() != "no vote for you" {
		t.Errorf("RequestVote = %v, want the peer's error", err)
	}
}

func TestUnansweredRequestTimesOutAndClientReconnects(t *testing.T) {
	a, b := newTestPeer(t, 50*time.Millisecond), newTestPeer(t, 0)
	var resp raft.AppendEntriesResponse
	if err := a.AppendEntries("b", b.addr, makeAppendRequest(2, 4, 1), &resp); err == nil {
		t.Error("a request that was never answered had no error")
	}
	go func() { // answers every request, also those that have timed out
		for {
			select {
			case rpc := <-b.Consumer():
				rpc.Respond(successReply, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	eventually(t, "new connection",
		func() bool { return a.AppendEntries("b", b.addr, makeAppendRequest(2, 4, 1), &resp) == nil })
}

func TestLargeSendsDoNotBlockWhenPeerDoesNotRead(t *testing.T) {
	a := newTestPeer(t, 0)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	p, err := a.AppendEntriesPipeline("b", raft.ServerAddress(ln.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	// Three messages of 16 MiB exceed any socket buffer, but sending them must not block.
	var sent []*raft.AppendEntriesRequest
	for i := range uint64(3) {
		req := makeAppendRequest(2, 4+i, 2,
			&raft.Log{Index: 5 + i, Term: 2, Data: bytes.Repeat([]byte{byte(i)}, 16<<20)})
		if _, err := p.AppendEntries(req, nil); err != nil {
			t.Fatal(err)
		}
		sent = append(sent, req)
	}
	magic := make([]byte, len(peerMagic)+1)
	if _, err := io.ReadFull(conn, magic); err != nil || string(magic) != peerMagic+"\x01" {
		t.Fatalf("connection begins with %q, %v", magic, err)
	}
	for i, want := range sent {
		f, err := readFrame(conn)
		if err != nil {
			t.Fatal(err)
		}
		m, err := f.decodeRequest()
		if err != nil {
			t.Fatal(err)
		}
		if got := m.(*raft.AppendEntriesRequest); got.PrevLogEntry != want.PrevLogEntry ||
			!bytes.Equal(got.Entries[0].Data, want.Entries[0].Data) {
			t.Errorf("message %d arrived otherwise than it was sent", i)
		}
	}
}

// TestEntriesSentBeforeRaftRequestsThemAreNotSentAgain checks that entries that SendAhead sends are sent only once, and
// that Raft gets their reply when it asks to send them.
func TestEntriesSentBeforeRaftRequestsThemAreNotSentAgain(t *testing.T) {
	a, b := newTestPeer(t, 0), newTestPeer(t, 0)
	pl, err := a.AppendEntriesPipeline("b", b.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer pl.Close()
	ask := func(req *raft.AppendEntriesRequest) raft.AppendFuture {
		t.Helper()
		f, err := pl.AppendEntries(req, nil)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	ready := func(want raft.AppendFuture) {
		t.Helper()
		select {
		case got := <-pl.Consumer():
			if got != want || got.Error() != nil {
				t.Errorf("%v is ready (%v), want %v", got.Request(), got.Error(), want.Request())
			}
		case <-time.After(testTimeout):
			t.Fatal("nothing is ready")
		}
	}

	a.SendAhead(makeEntries(2, 5), 4) // not sent: the follower's position is unknown before the first request
	first := ask(makeAppendRequest(2, 4, 1))
	b.answerNextRequest(t, successReply, nil)
	ready(first)
	a.SendAhead(makeEntries(2, 6), 4) // not sent: it would leave a gap
	a.SendAhead(makeEntries(3, 5), 4) // not sent: the term differs
	if n := a.numSentAhead.Load(); n != 0 {
		t.Fatalf("%d messages were sent ahead, want none", n)
	}

	a.SendAhead(makeEntries(2, 5, 6), 4)
	want := makeAppendRequest(2, 4, 1, makeEntries(2, 5, 6)...)
	want.LeaderCommitIndex = 4
	if diff := cmp.Diff(any(want), b.answerNextRequest(t, successReply, nil)); diff != "" {
		t.Errorf("message sent ahead (-want +got):\n%s", diff)
	}
	empty := ask(makeAppendRequest(2, 4, 1))
	b.answerNextRequest(t, successReply, nil)
	ready(empty) // Raft gets replies in the order of its own calls, so the empty request's comes first
	claimed := ask(makeAppendRequest(2, 4, 1, makeEntries(2, 5, 6)...))
	ready(claimed)
	// One request from Raft may cover two requests that were sent ahead.
	a.SendAhead(makeEntries(2, 7), 6)
	b.answerNextRequest(t, successReply, nil)
	a.SendAhead(makeEntries(2, 8), 6)
	both := ask(makeAppendRequest(2, 6, 2, makeEntries(2, 7, 8)...))
	if n := len(pl.Consumer()); n != 0 {
		t.Errorf("%d requests are ready before the follower has all of them", n)
	}
	b.answerNextRequest(t, successReply, nil)
	ready(both)
	if n := len(both.Request().Entries); n != 2 {
		t.Errorf("what is ready has %d entries, want both", n)
	}
	if e, c := a.numSentAhead.Load(), a.numSentAheadUsed.Load(); e != 3 || c != 3 {
		t.Errorf("sent ahead %d, asked for %d; want 3 and 3", e, c)
	}

	// A request that does not match the one sent ahead is sent normally.
	a.SendAhead(makeEntries(2, 9), 6)
	b.answerNextRequest(t, successReply, nil)
	longer := ask(makeAppendRequest(2, 8, 2, makeEntries(2, 9, 10)...))
	if got := b.answerNextRequest(t, successReply, nil).(*raft.AppendEntriesRequest); len(got.Entries) != 2 {
		t.Errorf("sent %d entries, want 2", len(got.Entries))
	}
	ready(longer)

	// If the follower rejects a request that was sent ahead, Raft gets that rejection.
	a.SendAhead(makeEntries(2, 11), 6)
	b.answerNextRequest(t, &raft.AppendEntriesResponse{RPCHeader: testHeader, Term: 3}, nil)
	refused := ask(makeAppendRequest(2, 10, 2, makeEntries(2, 11)...))
	ready(refused)
	if resp := refused.Response(); resp.Success || resp.Term != 3 {
		t.Errorf("answer %+v, want the follower's refusal", resp)
	}

	// If the connection closes after a request was sent ahead, Raft gets an error.
	a.SendAhead(makeEntries(2, 12), 6)
	b.Close()
	lost := ask(makeAppendRequest(2, 11, 2, makeEntries(2, 12)...))
	select {
	case <-pl.Consumer():
	case <-time.After(testTimeout):
		t.Fatal("nothing is ready")
	}
	if lost.Error() == nil || lost.Response().Success {
		t.Error("a message whose answer was lost was accepted")
	}
	if _, err := pl.AppendEntries(makeAppendRequest(2, 12, 2), nil); err == nil {
		t.Error("a broken pipeline took a request")
	}
}

// TestHandshakeRejectsDifferentShardCountOrProtocolVersion checks that a connection is rejected if its handshake has a
// different number of shards or another protocol version.
func TestHandshakeRejectsDifferentShardCountOrProtocolVersion(t *testing.T) {
	l := newTestPeers(t, func(c *Config) { c.Groups = 2 })[0]
	for _, tt := range []struct{ greeting, want string }{
		{peerMagic + "\x03", "the peer is configured with 3 shards, this node with 2"},
		{"brk1\x02", errMalformedMessage.Error()},
	} {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			io.WriteString(theirs, tt.greeting)
		}()
		if err := l.serveConn(ours); err == nil || err.Error() != tt.want {
			t.Errorf("a connection that begins with %q: %v, want %s", tt.greeting, err, tt.want)
		}
	}
}

// testTimeout is how long a test waits for something that should happen soon.
const testTimeout = 20 * time.Second

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("no %s within %v", what, testTimeout)
		}
	}
}

func newReply(kind byte) any {
	switch kind {
	case kindAppend:
		return new(raft.AppendEntriesResponse)
	case kindVote:
		return new(raft.RequestVoteResponse)
	case kindPreVote:
		return new(raft.RequestPreVoteResponse)
	case kindTimeoutNow:
		return new(raft.TimeoutNowResponse)
	case kindSnapshot:
		return new(raft.InstallSnapshotResponse)
	}
	return nil
}
