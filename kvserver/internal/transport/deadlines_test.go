package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// requestsOfEveryKind returns a request of each kind of message.
func requestsOfEveryKind() map[byte]any {
	all := map[byte]any{kindHandOver: &HandOverRequest{RPCHeader: testHeader}, kindHealth: &HealthRequest{}}
	for kind, pair := range sampleMessages() {
		all[kind] = pair[0]
	}
	return all
}

// sendAllButLastByte acts as a sender that stalls in a request. For a snapshot, it stalls in the data.
func sendAllButLastByte(t *testing.T, to testPeer, kind byte, req any) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", string(to.addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })

	message := appendFrame(to.handshake(), frame{id: 1, kind: kind}, "", req)
	if snapshot, ok := req.(*raft.InstallSnapshotRequest); ok {
		message = append(message, make([]byte, snapshot.Size)...)
	}
	if _, err := conn.Write(message[:len(message)-1]); err != nil {
		t.Fatal(err)
	}
	return conn
}

func awaitClose(t *testing.T, conn net.Conn) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the stalled connection was not closed: %v", err)
	}
}

func TestFollowerVotesWhileSendersStallInTheirMessages(t *testing.T) {
	f := newTestPeers(t, func(c *Config) { c.RPCTimeout = time.Hour })[0]
	a, b := newTestPeer(t, 0), newTestPeer(t, 0)
	follower := startFollower(t, f, a, b, raft.NewInmemStore(), raft.NewInmemStore())
	for kind, req := range requestsOfEveryKind() {
		sendAllButLastByte(t, f, kind, req)
	}
	eventually(t, "snapshot in progress", func() bool { return len(f.snapshotSlot.isTaken) == 1 })

	if resp := follower.requestVote("b", b, 5); !resp.Granted {
		t.Errorf("the vote was refused: %+v", resp)
	}
}

func TestReceiverClosesAConnectionThatStallsInAMessage(t *testing.T) {
	receiver := newTestPeers(t, func(c *Config) { c.RPCTimeout = 20 * time.Millisecond })[0]
	for kind, req := range requestsOfEveryKind() {
		awaitClose(t, sendAllButLastByte(t, receiver, kind, req))
	}
}

func TestNewSnapshotReplacesOneThatStalled(t *testing.T) {
	receiver := newTestPeers(t, func(c *Config) { c.RPCTimeout = time.Hour })[0]
	req := sampleMessages()[kindSnapshot][0].(*raft.InstallSnapshotRequest)
	stalled := sendAllButLastByte(t, receiver, kindSnapshot, req)
	eventually(t, "snapshot in progress", func() bool { return len(receiver.snapshotSlot.isTaken) == 1 })

	go receiver.answerNextRequest(t, &raft.InstallSnapshotResponse{Success: true}, nil)
	var resp raft.InstallSnapshotResponse
	err := newTestPeer(t, 0).InstallSnapshot("r", receiver.addr, req, &resp, strings.NewReader("sixbyt"))
	if err != nil || !resp.Success {
		t.Errorf("the second snapshot got %+v, %v", resp, err)
	}
	awaitClose(t, stalled)
}

// listenAndStall returns the address of a receiver that reads one byte of each connection, writes reply, and stalls.
func listenAndStall(t *testing.T, reply []byte) (_ raft.ServerAddress, accepted <-chan net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })

	conns := make(chan net.Conn, 1)
	go func() {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = conn.Read(make([]byte, 1)) // the sender's error is what the tests check
		_, _ = conn.Write(reply)
		conns <- conn
		<-t.Context().Done()
	}()
	return raft.ServerAddress(ln.Addr().String()), conns
}

func TestRequestFailsIfTheReceiverStallsInItOrInItsReply(t *testing.T) {
	sender := newTestPeers(t, func(c *Config) { c.RPCTimeout, c.PeerTimeout = 20*time.Millisecond, time.Hour })[0]
	for kind, req := range requestsOfEveryKind() {
		reply := appendFrame(nil, frame{id: 1, kind: kind | replyBit}, "an error", nil)
		for _, sent := range []int{0, len(reply) - 1} {
			addr, _ := listenAndStall(t, reply[:sent])

			var err error
			if snapshot, ok := req.(*raft.InstallSnapshotRequest); ok {
				err = sender.InstallSnapshot("r", addr, snapshot, nil, strings.NewReader("sixbyt"))
			} else {
				err = sender.linkTo(addr).control.call(0, kind, req, nil)
			}
			if err == nil {
				t.Errorf("%T with %d bytes of its reply did not fail", req, sent)
			}
		}
	}
}

func TestRequestOutlastsItsTimeoutWhileItsBytesArrive(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux's count of acknowledged bytes")
	}
	const timeout = time.Hour // so that only the test's own clock passes it
	sender := newTestPeers(t, func(c *Config) { c.RPCTimeout, c.PeerTimeout = timeout, timeout })[0]
	addr, accepted := listenAndStall(t, nil)
	client, result := sender.linkTo(addr).entries, make(chan error, 1)
	req := makeAppendRequest(2, 4, 1, &raft.Log{Index: 5, Term: 2, Data: make([]byte, 64<<20)})
	go func() { result <- client.call(0, kindAppend, req, nil) }()

	conn, now := <-accepted, time.Now()
	for range 3 {
		client.closeIfStalled(now)
		now = now.Add(timeout)
		if _, err := io.CopyN(io.Discard, conn, 16<<20); err != nil { // more than the socket buffers hold
			t.Fatalf("the transfer was cut off: %v", err)
		}
	}

	eventually(t, "end of the stalled request", func() bool {
		now = now.Add(timeout)
		client.closeIfStalled(now)
		return len(result) > 0
	})
}

// A deadlineLog is a connection that records whether each read had a deadline.
type deadlineLog struct {
	net.Conn
	deadline time.Time
	reads    []bool
}

func (c *deadlineLog) SetReadDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

func (c *deadlineLog) Read([]byte) (int, error) {
	c.reads = append(c.reads, c.deadline.After(time.Now()))
	if !c.deadline.IsZero() {
		c.deadline = time.Unix(1, 0) // it has passed by the next read
	}
	return 0, nil
}

func TestEachReadInAMessageGetsANewDeadline(t *testing.T) {
	conn := new(deadlineLog)
	reader := messageReader{conn: conn, timeout: time.Hour}
	want := []bool{false, true, true, false}
	for _, reader.isInMessage = range want {
		if _, err := reader.Read(nil); err != nil {
			t.Fatal(err)
		}
	}
	if fmt.Sprint(conn.reads) != fmt.Sprint(want) || !conn.deadline.IsZero() {
		t.Errorf("the reads had deadlines %v, want %v, and none at the end", conn.reads, want)
	}
}

func TestReceiverDropsTheRequestsOfAClosedConnectionIfRaftIsStalled(t *testing.T) {
	receiver := newTestPeer(t, 20*time.Millisecond)
	conn, err := net.Dial("tcp", string(receiver.addr))
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "accepted connection", func() bool { return receiver.NumConns() == 1 })

	_, err = conn.Write(appendFrame(receiver.handshake(), frame{id: 1, kind: kindAppend}, "", makeAppendRequest(2, 4, 1)))
	if err = errors.Join(err, conn.Close()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "end of the connection's goroutines", func() bool { return receiver.NumConns() == 0 })
}

func TestLaterRequestsDoNotRenewTheDeadlineOfAnUnansweredOne(t *testing.T) {
	const timeout = time.Hour
	addr, _ := listenAndStall(t, nil)
	client := newTestPeer(t, timeout).linkTo(addr).control
	if err := client.dial(); err != nil {
		t.Fatal(err)
	}

	now := time.Now()
	eventually(t, "closed connection", func() bool {
		client.closeIfStalled(now)
		now = now.Add(timeout)
		return client.send(0, kindHealth, &HealthRequest{}, &pendingCall{done: func(error) {}}) != nil
	})
}

func TestSnapshotMakesProgressWhileItsReceiverAnswersOtherRequests(t *testing.T) {
	sender, receiver := newTestPeer(t, 0), newTestPeer(t, 0)
	conn, err := sender.dial(string(receiver.addr))
	if err != nil {
		t.Fatal(err)
	}
	transfer := &snapshotTransfer{conn: conn, link: sender.linkTo(receiver.addr)}

	before := transfer.progress()
	_, _ = sender.Health(receiver.addr, NoProbe) // an error is an answer too
	if after := transfer.progress(); after <= before {
		t.Errorf("the progress went from %d to %d", before, after)
	}
}
