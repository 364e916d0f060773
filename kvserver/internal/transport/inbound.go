package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/stages/stagefile"
)

// serve accepts connections from peers until the Mux is closed.
func (l *Mux) serve() {
	for {
		conn, err := Accept(l.ctx, l.ln)
		if err != nil {
			if l.ctx.Err() == nil {
				l.log.Error("accept peer", "error", err)
				l.shutdown()
			}
			return
		}
		if !l.trackConn(conn) {
			conn.Close()
			return
		}
		l.wg.Go(func() {
			defer l.closeConn(conn)
			if err := l.serveConn(conn); err != nil && l.ctx.Err() == nil && !errors.Is(err, io.EOF) {
				l.log.Warn("peer connection", "from", conn.RemoteAddr(), "error", err)
			}
		})
	}
}

// An inboundConn is a connection that a peer has dialed. A group's requests are passed to Raft in arrival order,
// because entries depend on their predecessors. Control requests such as votes are handled concurrently, so that a main
// loop that is blocked on its disk does not delay the heartbeats on the same connection.
//
// Each group has its own goroutine, so that no group waits for another group's disk.
type inboundConn struct {
	mux    *Mux
	conn   net.Conn
	source messageReader
	r      *bufio.Reader // buffers source
	wg     sync.WaitGroup
	queues []chan queuedAppend // one for each Raft group, created on the group's first request

	// abandoned is closed one RPC timeout after the connection. Requests that Raft has not taken by then are dropped, or
	// a node with a hung disk would keep those of every connection that its leader has tried.
	abandoned <-chan struct{}

	mu  sync.Mutex
	out []byte
}

// A queuedAppend is a decoded AppendEntries request that waits for its group's goroutine.
type queuedAppend struct {
	frame                    frame
	request                  *raft.AppendEntriesRequest
	readStartedAt, decodedAt int64 // trace timestamps: when the first byte was read, and when decoding ended
}

// maxQueuedAppends is the capacity of each group's queue of AppendEntries requests. The leader's [pipeline] bounds their
// bytes.
const maxQueuedAppends = 512

func (l *Mux) serveConn(conn net.Conn) error {
	ctx, abandon := context.WithCancel(l.ctx)
	defer abandon()

	in := &inboundConn{
		mux:       l,
		abandoned: ctx.Done(),
		conn:      conn,
		source:    messageReader{conn: conn, timeout: l.rpcTimeout},
		queues:    make([]chan queuedAppend, len(l.Groups)),
	}
	in.r = bufio.NewReaderSize(&in.source, firstReadSize)
	defer func() {
		in.closeQueues()
		conn.Close()
		defer time.AfterFunc(l.rpcTimeout, abandon).Stop()
		in.wg.Wait()
	}()

	if err := in.readHandshake(); err != nil {
		return err
	}
	respond := make(chan raft.RPCResponse, 1)
	for {
		if err := in.serveRequest(respond); err != nil {
			return err
		}
	}
}

// awaitMessage waits for the first byte of a message. The other bytes then have a deadline.
func (in *inboundConn) awaitMessage() error {
	in.source.isInMessage = false
	_, err := in.r.Peek(1)
	in.source.isInMessage = true
	return err
}

func (in *inboundConn) readHandshake() error {
	if err := in.awaitMessage(); err != nil {
		return err
	}
	magic := make([]byte, len(peerMagic)+1)
	if _, err := io.ReadFull(in.r, magic); err != nil {
		return err
	}

	switch groups := int(magic[len(peerMagic)]); {
	case string(magic[:len(peerMagic)]) != peerMagic:
		return errMalformedMessage
	case groups != len(in.mux.Groups):
		return fmt.Errorf("the peer is configured with %d shards, this node with %d", groups, len(in.mux.Groups))
	}
	return nil
}

// serveRequest reads the next request, and answers it or passes it to another goroutine.
func (in *inboundConn) serveRequest(respond chan raft.RPCResponse) error {
	if err := in.awaitMessage(); err != nil {
		return err
	}
	begun := in.mux.recorder.Now()
	f, err := readFrame(in.r)
	if err != nil {
		return err
	}
	if int(f.group) >= len(in.queues) {
		return fmt.Errorf("%w: group %d of %d", errMalformedMessage, f.group, len(in.queues))
	}
	m, err := f.decodeRequest()
	if err != nil {
		return err
	}

	switch m := m.(type) {
	case *raft.AppendEntriesRequest:
		if delaysNoOtherGroup := len(in.queues) == 1; delaysNoOtherGroup && isHeartbeat(m) {
			return in.handleHeartbeat(f, m, respond)
		}
		in.enqueue(queuedAppend{f, m, begun, in.mux.recorder.Now()})
	case *raft.InstallSnapshotRequest:
		return in.handleSnapshot(f, m)
	default:
		in.wg.Go(func() {
			if in.handleControl(f, m) != nil {
				in.conn.Close()
			}
		})
	}
	return nil
}

// handleControl replies to a request other than AppendEntries and InstallSnapshot.
func (in *inboundConn) handleControl(f frame, m any) error {
	g := in.mux.Groups[f.group]
	respond := make(chan raft.RPCResponse, 1)
	switch m := m.(type) {
	case *HealthRequest:
		return in.sendReply(f, in.mux.reportHealth(m))
	case *HandOverRequest:
		if err := g.acceptHandOver(m, respond); err != nil {
			return in.sendReply(f, raft.RPCResponse{Error: err})
		}
		return in.awaitAndReply(f, respond)
	case *raft.TimeoutNowRequest:
		g.handOver.acceptedTerm.Store(0)
	}
	if rejection := g.rejectVoteAfterRestart(m); rejection != nil {
		return in.sendReply(f, raft.RPCResponse{Response: rejection})
	}
	return in.dispatchToRaft(f, raft.RPC{Command: m, RespChan: respond}, respond)
}

// enqueue passes a request to its group's goroutine, which it starts if necessary. It blocks while the queue is full.
func (in *inboundConn) enqueue(q queuedAppend) {
	queue := in.queues[q.frame.group]
	if queue == nil {
		queue = make(chan queuedAppend, maxQueuedAppends)
		in.queues[q.frame.group] = queue
		in.wg.Go(func() { in.serveQueue(queue) })
	}
	queue <- q
}

// serveQueue answers a group's requests until its queue is closed. After an error, it discards them.
func (in *inboundConn) serveQueue(queue <-chan queuedAppend) {
	respond := make(chan raft.RPCResponse, 1)
	var err error
	for first := range queue {
		waiting := []queuedAppend{first}
		for range len(queue) {
			waiting = append(waiting, <-queue)
		}

		for len(waiting) > 0 && err == nil {
			merged, n := mergeAppends(waiting)
			err = in.handleAppend(merged, waiting[:n], respond)
			waiting = waiting[n:]
		}
		if err != nil {
			in.conn.Close() // makes the next read in serveConn fail
		}
	}
}

// closeQueues closes the groups' queues, which ends their goroutines.
func (in *inboundConn) closeQueues() {
	for _, queue := range in.queues {
		if queue != nil {
			close(queue)
		}
	}
}

// handleAppend passes a request to Raft, and sends the reply to each of the requests that were merged into it.
func (in *inboundConn) handleAppend(
	req *raft.AppendEntriesRequest, parts []queuedAppend, respond chan raft.RPCResponse,
) error {
	if isHeartbeat(req) {
		return in.handleHeartbeat(parts[0].frame, req, respond)
	}

	g := in.mux.Groups[parts[0].frame.group]
	g.handOver.observeLeaderTerm(req.Term)
	if !g.adoptStaleAppend(req) {
		g.normalizeAppend(req)
	}
	resp, err := in.callRaft(g, raft.RPC{Command: req, RespChan: respond}, respond)
	if err != nil {
		return err
	}

	for _, part := range parts {
		if err := in.sendReply(part.frame, resp); err != nil {
			return err
		}
		in.traceReceive(part)
	}
	return nil
}

func (in *inboundConn) traceReceive(q queuedAppend) {
	entries := q.request.Entries
	if len(entries) == 0 {
		return
	}
	in.mux.recorder.Note(&stagefile.Record{
		Kind:  stagefile.Receive,
		Group: q.frame.group,
		Peer:  in.mux.memberIndex(raft.ServerAddress(q.request.Addr)),
		A:     entries[0].Index,
		B:     entries[len(entries)-1].Index,
		T: [9]int64{
			stagefile.ReceiveBegun:    q.readStartedAt,
			stagefile.ReceiveDecoded:  q.decodedAt,
			stagefile.ReceiveAnswered: in.mux.recorder.Now(),
		},
	})
}

// callRaft passes a request to Raft's main loop, and returns the response.
func (in *inboundConn) callRaft(g *Group, rpc raft.RPC, respond <-chan raft.RPCResponse) (raft.RPCResponse, error) {
	select {
	case g.rpcCh <- rpc:
		return g.awaitResponse(respond)
	case <-in.abandoned:
		return raft.RPCResponse{}, raft.ErrTransportShutdown
	}
}

// awaitResponse waits for the main loop's response to a request that it has received.
func (g *Group) awaitResponse(respond <-chan raft.RPCResponse) (raft.RPCResponse, error) {
	select {
	case resp := <-respond:
		g.withholdLease(resp.Response)
		return resp, nil
	case <-g.ctx.Done():
		return raft.RPCResponse{}, raft.ErrTransportShutdown
	}
}

// dispatchToRaft passes a request to Raft's main loop and sends the reply.
func (in *inboundConn) dispatchToRaft(f frame, rpc raft.RPC, respond <-chan raft.RPCResponse) error {
	resp, err := in.callRaft(in.mux.Groups[f.group], rpc, respond)
	if err != nil {
		return err
	}
	return in.sendReply(f, resp)
}

// awaitAndReply waits for the main loop's response to a request that it has received, and sends that response.
func (in *inboundConn) awaitAndReply(f frame, respond <-chan raft.RPCResponse) error {
	resp, err := in.mux.Groups[f.group].awaitResponse(respond)
	if err != nil {
		return err
	}
	return in.sendReply(f, resp)
}

func (in *inboundConn) sendReply(f frame, resp raft.RPCResponse) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	text := ""
	if resp.Error != nil {
		text = resp.Error.Error()
	}
	m := resp.Response
	if m == nil && text == "" {
		return errors.New("empty response to a request")
	}
	f.kind |= replyBit
	in.out = appendFrame(in.out[:0], f, text, m)
	_, err := in.conn.Write(in.out)
	return err
}
