package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/hashicorp/raft"

	"brownout/kvserver/stages"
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

// An inboundConn is a connection that a peer has dialed. A group's requests are passed to Raft in arrival order, each
// after the previous one has been answered, because entries depend on their predecessors. Control requests such as
// votes are handled concurrently, so that a main loop that is blocked on its disk does not delay the heartbeats on the
// same connection.
//
// With several groups, each group has its own goroutine, so that no group waits for another group's disk. A single
// group is served by the goroutine that reads the connection.
type inboundConn struct {
	mux  *Mux
	r    *bufio.Reader
	conn net.Conn
	wg   sync.WaitGroup
	// queues holds one queue per Raft group, created on the group's first request. The slice is nil if there is only
	// one group.
	queues []chan queuedAppend

	mu  sync.Mutex
	out []byte
}

// A queuedAppend is a decoded AppendEntries request that waits for its group's goroutine.
type queuedAppend struct {
	frame                    frame
	request                  any
	readStartedAt, decodedAt int64 // trace timestamps: when the first byte was read, and when decoding ended
}

// maxQueuedAppends is the capacity of each group's queue of AppendEntries requests.
const maxQueuedAppends = 16

func (l *Mux) serveConn(conn net.Conn) error {
	in := &inboundConn{mux: l, r: bufio.NewReaderSize(conn, firstReadSize), conn: conn}
	defer in.wg.Wait()
	defer conn.Close()
	magic := make([]byte, len(peerMagic)+1)
	if _, err := io.ReadFull(in.r, magic); err != nil {
		return err
	}
	switch groups := int(magic[len(peerMagic)]); {
	case string(magic[:len(peerMagic)]) != peerMagic:
		return errMalformedMessage
	case groups != len(l.Groups):
		return fmt.Errorf("the peer is configured with %d shards, this node with %d", groups, len(l.Groups))
	}
	if len(l.Groups) > 1 {
		in.queues = make([]chan queuedAppend, len(l.Groups))
		defer in.closeQueues()
	}
	respond := make(chan raft.RPCResponse, 1)
	for {
		if _, err := in.r.Peek(1); err != nil {
			return err
		}
		begun := l.recorder.Now()
		f, err := readFrame(in.r)
		if err != nil {
			return err
		}
		if int(f.group) >= len(l.Groups) {
			return fmt.Errorf("%w: group %d of %d", errMalformedMessage, f.group, len(l.Groups))
		}
		m, err := f.decodeRequest()
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *raft.AppendEntriesRequest:
			q := queuedAppend{f, m, begun, l.recorder.Now()}
			if in.queues == nil {
				err = in.handleAppend(q, respond)
			} else {
				in.enqueue(q)
			}
		case *raft.InstallSnapshotRequest:
			if m.Size < 0 {
				return errMalformedMessage
			}
			data := &io.LimitedReader{R: in.r, N: m.Size}
			skipReply, oerr := l.Groups[f.group].skipOutdatedSnapshot(m, data)
			switch {
			case oerr != nil:
				err = oerr
			case skipReply != nil:
				err = in.sendReply(f, raft.RPCResponse{Response: skipReply})
			default:
				err = in.dispatchToRaft(f, raft.RPC{Command: m, RespChan: respond, Reader: data}, respond)
			}
			if err == nil && data.N > 0 {
				return nil // Raft rejected the snapshot without reading all of it, so the stream cannot continue
			}
		default:
			in.wg.Go(func() {
				if in.handleControl(f, m) != nil {
					conn.Close()
				}
			})
		}
		if err != nil {
			return err
		}
	}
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

// enqueue passes a request to its group's goroutine, which it starts if necessary. It blocks while the queue is full; a
// leader has at most maxInFlight requests outstanding.
func (in *inboundConn) enqueue(q queuedAppend) {
	queue := in.queues[q.frame.group]
	if queue == nil {
		queue = make(chan queuedAppend, maxQueuedAppends)
		in.queues[q.frame.group] = queue
		in.wg.Go(func() {
			var err error
			respond := make(chan raft.RPCResponse, 1)
			for q := range queue {
				if err != nil {
					continue
				}
				if err = in.handleAppend(q, respond); err != nil {
					in.conn.Close() // makes the next read in serveConn fail
				}
			}
		})
	}
	queue <- q
}

// closeQueues closes the groups' queues, which ends their goroutines.
func (in *inboundConn) closeQueues() {
	for _, queue := range in.queues {
		if queue != nil {
			close(queue)
		}
	}
}

// handleAppend replies to an AppendEntries request, which may be a heartbeat.
func (in *inboundConn) handleAppend(q queuedAppend, respond chan raft.RPCResponse) error {
	m := q.request.(*raft.AppendEntriesRequest)
	in.mux.Groups[q.frame.group].handOver.observeLeaderTerm(m.Term)
	if isHeartbeat(m) {
		return in.handleHeartbeat(q.frame, m, respond)
	}
	if g := in.mux.Groups[q.frame.group]; !g.adoptStaleAppend(m) {
		g.normalizeAppend(m)
	}
	err := in.dispatchToRaft(q.frame, raft.RPC{Command: m, RespChan: respond}, respond)
	if n := len(m.Entries); n > 0 && err == nil {
		in.mux.recorder.Note(&stages.Record{
			Kind: stages.Receive, Group: q.frame.group, Peer: in.mux.memberIndex(raft.ServerAddress(m.Addr)),
			A: m.Entries[0].Index, B: m.Entries[n-1].Index,
			T: [9]int64{
				stages.ReceiveBegun: q.readStartedAt, stages.ReceiveDecoded: q.decodedAt,
				stages.ReceiveAnswered: in.mux.recorder.Now(),
			},
		})
	}
	return err
}

// dispatchToRaft passes a request to Raft's main loop and sends the reply.
func (in *inboundConn) dispatchToRaft(f frame, rpc raft.RPC, respond <-chan raft.RPCResponse) error {
	select {
	case in.mux.Groups[f.group].rpcCh <- rpc:
		return in.awaitAndReply(f, respond)
	case <-in.mux.ctx.Done():
		return raft.ErrTransportShutdown
	}
}

// awaitAndReply waits for the main loop's response to a request that it has received, and sends that response.
func (in *inboundConn) awaitAndReply(f frame, respond <-chan raft.RPCResponse) error {
	select {
	case resp := <-respond:
		in.mux.Groups[f.group].withholdLease(resp.Response)
		return in.sendReply(f, resp)
	case <-in.mux.ctx.Done():
		return raft.ErrTransportShutdown
	}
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
