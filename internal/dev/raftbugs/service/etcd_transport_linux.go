package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"syscall"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
)

const (
	peerTimeout       = time.Second
	maxQueuedMessages = 1024
)

// A transport sends Raft's messages over one TCP connection for each direction. It drops what it cannot deliver.
type transport struct {
	node   raft.Node
	queues map[uint64]chan *raftpb.Message // by receiver
}

func listen(node raft.Node) (*transport, error) {
	listener, err := net.Listen("tcp", raftPort)
	if err != nil {
		return nil, err
	}

	t := &transport{node: node, queues: map[uint64]chan *raftpb.Message{}}
	go func() {
		for {
			conn, err := listener.Accept()
			must(err)
			go t.receive(conn)
		}
	}()
	return t, nil
}

func (t *transport) receive(conn net.Conn) {
	defer conn.Close()

	for reader := bufio.NewReader(conn); ; {
		var message raftpb.Message
		if protodelim.UnmarshalFrom(reader, &message) != nil {
			return
		}

		// A proposal waits for a leader, whose messages may be queued behind it.
		ctx, cancel := context.WithCancel(context.Background())
		if message.GetType() == raftpb.MsgProp {
			time.AfterFunc(tickInterval, cancel)
		}
		_ = t.node.Step(ctx, &message) // Raft tolerates lost messages.
		cancel()
	}
}

// send queues a message. Only one goroutine may call it.
func (t *transport) send(message *raftpb.Message) {
	queue := t.queues[message.GetTo()]
	if queue == nil {
		queue = make(chan *raftpb.Message, maxQueuedMessages)
		t.queues[message.GetTo()] = queue
		go t.deliver(message.GetTo(), queue)
	}

	select {
	case queue <- proto.CloneOf(message):
	default:
		t.report(message, false)
	}
}

// deliver connects to a peer again and again, and sends it the messages in queue.
func (t *transport) deliver(peer uint64, queue chan *raftpb.Message) {
	dialer := net.Dialer{Timeout: peerTimeout, Control: limitRetransmissions}
	for message := range queue {
		conn, err := dialer.Dial("tcp4", fmt.Sprint("n", peer, raftPort))
		if err != nil {
			t.report(message, false)
			for range len(queue) {
				t.report(<-queue, false)
			}
			continue
		}

		for ; t.write(conn, message); message = <-queue {
			t.report(message, true)
		}
		t.report(message, false)
		conn.Close()
	}
}

func (*transport) write(conn net.Conn, message *raftpb.Message) (ok bool) {
	_ = conn.SetWriteDeadline(time.Now().Add(peerTimeout)) // The write reports a closed connection.
	writer := bufio.NewWriter(conn)
	_, err := protodelim.MarshalTo(writer, message)
	return err == nil && writer.Flush() == nil
}

// report tells Raft whether a message was sent.
func (t *transport) report(message *raftpb.Message, wasSent bool) {
	status := raft.SnapshotFinish
	if !wasSent {
		status = raft.SnapshotFailure
		t.node.ReportUnreachable(message.GetTo())
	}
	if message.GetType() == raftpb.MsgSnap {
		t.node.ReportSnapshot(message.GetTo(), status)
	}
}

// limitRetransmissions makes a connection fail if the peer acknowledges nothing for peerTimeout.
func limitRetransmissions(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(peerTimeout.Milliseconds()))
	})
}
