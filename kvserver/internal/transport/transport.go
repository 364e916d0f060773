// Package transport carries the Raft messages of all of a node's groups over shared TCP connections.
package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"brownout/kvserver/stages"
)

// A Mux multiplexes a node's Raft groups over shared connections to its peers. See [lane] for outbound messages,
// [inbound] for incoming ones, [pipeline] for a leader's entries, and peerMagic for the encoding.
//
// A connection is closed if its bytes stay unacknowledged for Config.PeerTimeout, so that nodes do not wait for TCP's
// exponential backoff after a partition. A slow link still acknowledges bytes and is not affected.
type Mux struct {
	addr     string // the address advertised to peers, as configured and not resolved
	ln       net.Listener
	log      hclog.Logger
	timeout  time.Duration
	patience time.Duration
	Groups   []*Group // indexed by shard

	notes   *stages.Recorder
	members map[string]uint8 // maps a node's address to its index in the trace header

	health atomic.Pointer[func(Probe) Health]
	paused atomic.Pointer[time.Time] // see PausedUntil

	ctx  context.Context // canceled when the Mux shuts down
	shut context.CancelFunc
	wg   sync.WaitGroup // tracks all goroutines of the Mux

	mu    sync.Mutex
	conns map[net.Conn]struct{}
	lanes map[raft.ServerAddress]*[2]*lane
}

// A Group is the [raft.Transport] of one group.
type Group struct {
	*Mux
	group    uint8
	consume  chan raft.RPC
	fastPath *heartbeatFastPath
	embargo  *voteEmbargo // nil if leases are not in use
	stale    bool         // see Config.AcceptStale
	handOver handOverState

	early, claimed atomic.Uint64 // number of requests sent ahead, and how many of those Raft later asked for

	pmu       sync.Mutex
	pipelines map[*pipeline]struct{}
}

// These constants index the two lanes to a peer: one for heartbeats and control requests, and one for log entries.
const (
	urgent = iota
	entries
)

// Config holds the settings of a [Mux].
type Config struct {
	Addr        string   // listen address, also advertised to peers
	Members     []string // addresses of all nodes, in the order of the trace header
	Groups      int
	RPCTimeout  time.Duration
	PeerTimeout time.Duration // TCP_USER_TIMEOUT of outbound connections
	Heartbeat   time.Duration // Raft's heartbeat timeout
	Lease       time.Duration // length of a read lease; 0 without lease reads
	AcceptStale bool          // planted bug: accept entries from the leader of an earlier term
}

// Listen starts accepting connections from peers.
func Listen(c Config, log hclog.Logger, notes *stages.Recorder) (*Mux, error) {
	ln, err := net.Listen("tcp", c.Addr)
	if err != nil {
		return nil, fmt.Errorf("listen for peers: %w", err)
	}
	l := &Mux{
		addr: c.Addr, ln: ln, log: log, timeout: c.RPCTimeout, patience: c.PeerTimeout,
		conns: map[net.Conn]struct{}{}, lanes: map[raft.ServerAddress]*[2]*lane{},
		notes: notes, members: map[string]uint8{},
	}
	for i := range c.Groups {
		l.Groups = append(l.Groups, &Group{
			Mux: l, group: uint8(i), consume: make(chan raft.RPC), pipelines: map[*pipeline]struct{}{},
			fastPath: newHeartbeatFastPath(c), embargo: newVoteEmbargo(c), stale: c.AcceptStale,
		})
	}
	for i, addr := range c.Members {
		l.members[addr] = uint8(i)
	}
	l.ctx, l.shut = context.WithCancel(context.Background())
	l.wg.Go(l.serve)
	l.wg.Go(l.expire)
	return l, nil
}

// Close implements [raft.WithClose]. It aborts the in-flight messages of all groups.
func (l *Mux) Close() error {
	l.end()
	l.wg.Wait()
	return nil
}

// shutdown closes the listener and all connections without waiting for goroutines to exit.
func (l *Mux) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shut()
	l.ln.Close()
	for conn := range l.conns {
		conn.Close()
	}
}

// Conns returns the number of open connections.
func (l *Mux) Conns() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

// trackConn registers conn to be closed at shutdown. It returns false if the Mux has already shut down.
func (l *Mux) keep(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return false
	}
	l.conns[conn] = struct{}{}
	return true
}

// goIfOpen runs f in a goroutine and returns true, unless the Mux has shut down.
func (l *Mux) start(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return false
	}
	l.wg.Go(f)
	return true
}

func (l *Mux) forget(conn net.Conn) {
	conn.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, conn)
}

func (l *Mux) dial(addr string) (net.Conn, error) {
	d := net.Dialer{Timeout: min(l.timeout, l.patience), ControlContext: giveUpAfter(l.patience)}
	conn, err := d.DialContext(l.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if !l.keep(conn) {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, nil
}

// handshake returns the bytes that start a connection to a peer.
func (l *Mux) greeting() []byte { return append([]byte(peerMagic), byte(len(l.Groups))) }

// expireRequests periodically closes the connections on which a request has exceeded the RPC timeout.
func (l *Mux) expire() {
	tick := time.NewTicker(max(l.timeout/8, time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case now := <-tick.C:
			l.mu.Lock()
			var all []*lane
			for _, two := range l.lanes {
				all = append(all, two[:]...)
			}
			l.mu.Unlock()
			for _, n := range all {
				n.expire(now.Add(-l.timeout))
			}
		}
	}
}

// AddressSeparator ends the part of a Raft address that the transport uses.
const AddressSeparator = " "

func hostPort(addr raft.ServerAddress) raft.ServerAddress {
	host, _, _ := strings.Cut(string(addr), AddressSeparator)
	return raft.ServerAddress(host)
}

// memberIndex returns a node's index in the trace header, or stages.NoPeer for a node that was added later.
func (l *Mux) member(addr raft.ServerAddress) uint8 {
	if i, ok := l.members[string(hostPort(addr))]; ok {
		return i
	}
	return stages.NoPeer
}

func (l *Mux) lane(addr raft.ServerAddress, which int) *lane {
	addr = hostPort(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	two := l.lanes[addr]
	if two == nil {
		two = &[2]*lane{{l: l, addr: string(addr)}, {l: l, addr: string(addr)}}
		l.lanes[addr] = two
	}
	return two[which]
}

// Consumer implements [raft.Transport].
func (l *Group) Consumer() <-chan raft.RPC { return l.consume }

// LocalAddr implements [raft.Transport].
func (l *Group) LocalAddr() raft.ServerAddress { return raft.ServerAddress(l.addr) }

// EncodePeer implements [raft.Transport].
func (l *Group) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// DecodePeer implements [raft.Transport].
func (l *Group) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements [raft.Transport]. The handler is not used: see heartbeatFastPath.
func (l *Group) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries implements [raft.Transport].
func (l *Group) AppendEntries(_ raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	if l.handOver.mutes(req.Term) {
		return errMuted
	}
	which := entries
	if isHeartbeat(req) {
		which = urgent
	}
	if len(req.Entries) == 0 {
		return l.lane(addr, which).call(l.group, kindAppend, req, resp)
	}
	rec := l.sending(string(addr), req)
	err := l.lane(addr, which).call(l.group, kindAppend, req, resp)
	if err == nil {
		// call does not report when the request was written, so the write counts as network time.
		rec.T[stages.SendDone] = rec.T[stages.SendBegun]
		rec.T[stages.SendAcked] = l.notes.Now()
		l.notes.Note(&rec)
	}
	return err
}

// newSendRecord starts the trace record for sending the entries of req to a peer.
func (l *Group) sending(addr string, req *raft.AppendEntriesRequest) stages.Record {
	return stages.Record{
		Kind: stages.Send, Group: l.group, Peer: l.member(raft.ServerAddress(addr)),
		A: req.Entries[0].Index, B: req.Entries[len(req.Entries)-1].Index,
		T: [9]int64{stages.SendBegun: l.notes.Now()},
	}
}

// AppendEntriesPipeline implements [raft.Transport].
func (l *Group) AppendEntriesPipeline(_ raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	n := l.lane(addr, entries)
	if err := n.dial(); err != nil {
		return nil, err
	}
	return newPipeline(l, n), nil
}

// SendAhead sends a leader's new entries to up-to-date followers before the leader has stored them.
func (l *Group) SendAhead(logs []*raft.Log, commit uint64) {
	l.pmu.Lock()
	var few [8]*pipeline
	all := few[:0]
	for p := range l.pipelines {
		all = append(all, p)
	}
	l.pmu.Unlock()
	for _, p := range all {
		p.ahead(logs, commit)
	}
}

// SentAhead returns how many messages were sent ahead, and how many of those Raft requested later.
func (l *Group) SentAhead() (sent, claimed uint64) { return l.early.Load(), l.claimed.Load() }

// RequestVote implements [raft.Transport].
func (l *Group) RequestVote(_ raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	if err := l.handOver.checkVote(req); err != nil {
		return err
	}
	return l.lane(addr, urgent).call(l.group, kindVote, req, resp)
}

// RequestPreVote implements [raft.WithPreVote].
func (l *Group) RequestPreVote(_ raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	return l.lane(addr, urgent).call(l.group, kindPreVote, req, resp)
}

// TimeoutNow implements [raft.Transport].
func (l *Group) TimeoutNow(_ raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse,
) error {
	return l.lane(addr, urgent).call(l.group, kindTimeout, req, resp)
}

// InstallSnapshot implements [raft.Transport]. It uses a separate connection for each snapshot.
func (l *Group) InstallSnapshot(_ raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	conn, err := l.dial(string(hostPort(addr)))
	if err != nil {
		return err
	}
	defer l.forget(conn)
	const scale = 256 << 10 // the transfer gets one RPC timeout for each 256 KiB
	conn.SetDeadline(time.Now().Add(l.timeout * time.Duration(max(1, req.Size/scale))))
	if _, err := conn.Write(appendFrame(l.greeting(), frame{id: 1, group: l.group, kind: kindSnapshot}, "", req)); err != nil {
		return err
	}
	if _, err := io.CopyN(conn, data, req.Size); err != nil {
		return err
	}
	f, err := readFrame(bufio.NewReader(conn))
	if err != nil {
		return err
	}
	text, err := f.answer(resp)
	if err == nil && text != "" {
		err = errors.New(text)
	}
	return err
}
