// Package transport carries the Raft messages of all of a node's groups over shared TCP connections.
package transport

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"brownout/kvserver/stages"
	"brownout/kvserver/stages/stagefile"
)

// A Mux multiplexes a node's Raft groups over shared connections to its peers. See [peerLink] for outbound messages,
// [inboundConn] for incoming ones, [pipeline] for a leader's entries, and peerMagic for the encoding.
//
// A connection is closed if its bytes stay unacknowledged for Config.PeerTimeout, so that nodes do not wait for TCP's
// exponential backoff after a partition. A slow link still acknowledges bytes and is not affected. deadlines.go has
// the deadlines for a peer whose kernel works, but whose process has stalled.
type Mux struct {
	addr        string // the address advertised to peers, as configured and not resolved
	ln          net.Listener
	log         hclog.Logger
	rpcTimeout  time.Duration
	peerTimeout time.Duration
	maxInFlight int
	Groups      []*Group // the transport of each Raft group, indexed by shard

	recorder      *stages.Recorder
	memberIndexes map[string]uint8 // maps a node's address to its index in the trace file's list of members

	healthReporter atomic.Pointer[func(Probe) Health]
	pausedUntil    atomic.Pointer[time.Time] // no handover should start before this time; nil if no pause was requested

	ctx    context.Context // canceled when the Mux shuts down
	cancel context.CancelFunc
	wg     sync.WaitGroup // tracks all goroutines of the Mux

	mu    sync.Mutex
	conns map[net.Conn]struct{}
	links map[raft.ServerAddress]*peerLink
}

// A Group is the [raft.Transport] of one Raft group.
type Group struct {
	*Mux
	shard           uint8
	rpcCh           chan raft.RPC
	fastPath        *heartbeatFastPath
	voteGuard       *restartVoteGuard // nil if leases are not in use
	acceptStaleTerm bool              // enables the planted bug that accepts entries from an earlier term
	handOver        handOverState
	snapshotSlot    snapshotSlot

	// numSentAhead counts the requests that SendAhead has sent. numSentAheadUsed counts how many of them Raft later
	// asked to send.
	numSentAhead, numSentAheadUsed atomic.Uint64

	pipelinesMu sync.Mutex
	pipelines   map[*pipeline]struct{}
}

// Config holds the settings of a [Mux].
type Config struct {
	Addr            string   // listen address, also advertised to peers
	Members         []string // addresses of all nodes, in the order of the trace file's list of members
	Groups          int
	MaxInFlight     int           // the number of entries that a group's leader may have in flight; at least 1
	RPCTimeout      time.Duration // how long a request may make no progress, at its sender or its receiver
	PeerTimeout     time.Duration // TCP_USER_TIMEOUT: how long bytes may stay unacknowledged
	Heartbeat       time.Duration // Raft's heartbeat timeout
	Lease           time.Duration // length of a read lease; 0 without lease reads
	AcceptStaleTerm bool          // for a planted bug: accept entries from the leader of an earlier term
}

// Listen starts accepting connections from peers.
func Listen(c Config, log hclog.Logger, recorder *stages.Recorder) (*Mux, error) {
	listener := net.ListenConfig{Control: withTCPUserTimeout(c.PeerTimeout)} // accepted connections inherit the option
	ln, err := listener.Listen(context.Background(), "tcp", c.Addr)
	if err != nil {
		return nil, fmt.Errorf("listen for peers: %w", err)
	}
	l := &Mux{
		addr: c.Addr, ln: ln, log: log, rpcTimeout: c.RPCTimeout, peerTimeout: c.PeerTimeout,
		conns: map[net.Conn]struct{}{}, links: map[raft.ServerAddress]*peerLink{},
		recorder: recorder, memberIndexes: map[string]uint8{}, maxInFlight: max(c.MaxInFlight, 1),
	}
	for i := range c.Groups {
		l.Groups = append(l.Groups, &Group{
			Mux: l, shard: uint8(i), rpcCh: make(chan raft.RPC), pipelines: map[*pipeline]struct{}{},
			fastPath: newHeartbeatFastPath(c), voteGuard: newRestartVoteGuard(c), acceptStaleTerm: c.AcceptStaleTerm,
			snapshotSlot: snapshotSlot{isTaken: make(chan struct{}, 1)},
		})
	}
	for i, addr := range c.Members {
		l.memberIndexes[addr] = uint8(i)
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.wg.Go(l.serve)
	l.wg.Go(l.closeStalledConns)
	return l, nil
}

// Close implements [raft.WithClose]. It aborts the in-flight messages of all groups.
func (l *Mux) Close() error {
	l.shutdown()
	l.wg.Wait()
	return nil
}

// shutdown closes the listener and all connections without waiting for goroutines to exit.
func (l *Mux) shutdown() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancel()
	l.ln.Close()
	for conn := range l.conns {
		conn.Close()
	}
}

// NumConns returns the number of open connections.
func (l *Mux) NumConns() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

// trackConn registers conn to be closed at shutdown. It returns false if the Mux has already shut down.
func (l *Mux) trackConn(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return false
	}
	l.conns[conn] = struct{}{}
	return true
}

// goIfOpen runs f in a goroutine and returns true, unless the Mux has shut down.
func (l *Mux) goIfOpen(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return false
	}
	l.wg.Go(f)
	return true
}

func (l *Mux) closeConn(conn net.Conn) {
	conn.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, conn)
}

func (l *Mux) dial(addr string) (net.Conn, error) {
	d := net.Dialer{Timeout: min(l.rpcTimeout, l.peerTimeout), Control: withTCPUserTimeout(l.peerTimeout)}
	conn, err := d.DialContext(l.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if !l.trackConn(conn) {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, nil
}

// handshake returns the bytes that start a connection to a peer.
func (l *Mux) handshake() []byte { return append([]byte(peerMagic), byte(len(l.Groups))) }

// AddressSeparator separates the host:port at the start of a Raft server address from further text, which the transport
// ignores.
const AddressSeparator = " "

func hostPort(addr raft.ServerAddress) raft.ServerAddress {
	host, _, _ := strings.Cut(string(addr), AddressSeparator)
	return raft.ServerAddress(host)
}

// memberIndex returns a node's index in the trace file's list of members, or stagefile.NoPeer for a node that was added
// later.
func (l *Mux) memberIndex(addr raft.ServerAddress) uint8 {
	if i, ok := l.memberIndexes[string(hostPort(addr))]; ok {
		return i
	}
	return stagefile.NoPeer
}

func (l *Mux) linkTo(addr raft.ServerAddress) *peerLink {
	addr = hostPort(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.links[addr] == nil {
		l.links[addr] = newPeerLink(l, string(addr))
	}
	return l.links[addr]
}

func (l *Mux) allClients() (all []*peerClient) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, link := range l.links {
		all = append(all, link.control, link.entries)
	}
	return all
}

// Consumer implements [raft.Transport].
func (g *Group) Consumer() <-chan raft.RPC { return g.rpcCh }

// LocalAddr implements [raft.Transport].
func (g *Group) LocalAddr() raft.ServerAddress { return raft.ServerAddress(g.addr) }

// EncodePeer implements [raft.Transport].
func (g *Group) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// DecodePeer implements [raft.Transport].
func (g *Group) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements [raft.Transport]. The handler is not used: see heartbeatFastPath.
func (g *Group) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries implements [raft.Transport].
func (g *Group) AppendEntries(_ raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	if g.handOver.isMuted(req.Term) {
		return errLeadershipGivenUp
	}
	link := g.linkTo(addr)
	client := link.entries
	if isHeartbeat(req) {
		client = link.control
	}
	if len(req.Entries) == 0 {
		return client.call(g.shard, kindAppend, req, resp)
	}
	rec := g.newSendRecord(string(addr), req)
	err := client.call(g.shard, kindAppend, req, resp)
	if err == nil {
		// peerClient.call does not report when the request was written, so the write counts as network time.
		rec.T[stagefile.SendDone] = rec.T[stagefile.SendBegun]
		rec.T[stagefile.SendAcked] = g.recorder.Now()
		g.recorder.Note(&rec)
	}
	return err
}

// newSendRecord starts the trace record for sending the entries of req to a peer.
func (g *Group) newSendRecord(addr string, req *raft.AppendEntriesRequest) stagefile.Record {
	return stagefile.Record{
		Kind: stagefile.Send, Group: g.shard, Peer: g.memberIndex(raft.ServerAddress(addr)),
		A: req.Entries[0].Index, B: req.Entries[len(req.Entries)-1].Index,
		T: [9]int64{stagefile.SendBegun: g.recorder.Now()},
	}
}

// AppendEntriesPipeline implements [raft.Transport].
func (g *Group) AppendEntriesPipeline(_ raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	n := g.linkTo(addr).entries
	if err := n.dial(); err != nil {
		return nil, err
	}
	return newPipeline(g, n), nil
}

// SendAhead sends a leader's new entries to up-to-date followers before the leader has stored them.
func (g *Group) SendAhead(logs []*raft.Log, commit uint64) {
	g.pipelinesMu.Lock()
	var few [8]*pipeline
	all := few[:0]
	for p := range g.pipelines {
		all = append(all, p)
	}
	g.pipelinesMu.Unlock()
	for _, p := range all {
		p.sendAhead(logs, commit)
	}
}

// SentAhead returns how many messages SendAhead has sent, and how many of those Raft later asked to send.
func (g *Group) SentAhead() (sent, claimed uint64) {
	return g.numSentAhead.Load(), g.numSentAheadUsed.Load()
}

// RequestVote implements [raft.Transport].
func (g *Group) RequestVote(_ raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	if err := g.handOver.checkVote(req); err != nil {
		return err
	}
	return g.linkTo(addr).control.call(g.shard, kindVote, req, resp)
}

// RequestPreVote implements [raft.WithPreVote].
func (g *Group) RequestPreVote(_ raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	return g.linkTo(addr).control.call(g.shard, kindPreVote, req, resp)
}

// TimeoutNow implements [raft.Transport].
func (g *Group) TimeoutNow(_ raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse,
) error {
	return g.linkTo(addr).control.call(g.shard, kindTimeoutNow, req, resp)
}
