package zookeeper

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// A fakeNode is a ZooKeeper server that stores its znodes in a map. Several nodes may share an ensemble.
type fakeNode struct {
	ln       net.Listener
	ensemble *ensemble
	wg       sync.WaitGroup

	mu    sync.Mutex
	mode  string
	conns []net.Conn
}

// An ensemble is the state that fake nodes share.
type ensemble struct {
	mu       sync.Mutex
	znodes   map[string]znode
	sessions map[int64]bool
	zxid     int64
	received []string // the requests received, such as "set /path"
	// intercept, if set, may override the handling of a request. If silent is true, the node closes the connection
	// without a reply. Otherwise, if ok is true, it replies with the code c.
	intercept func(request string) (c replyCode, silent, ok bool)
}

type znode struct {
	data    *string
	version int32
}

func newEnsemble() *ensemble {
	return &ensemble{znodes: map[string]znode{}, sessions: map[int64]bool{}}
}

func (e *ensemble) requests() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return append([]string(nil), e.received...)
}

func (e *ensemble) startNode(t *testing.T, mode string) *fakeNode {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &fakeNode{ln: ln, ensemble: e, mode: mode}
	n.wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			n.mu.Lock()
			n.conns = append(n.conns, conn)
			n.mu.Unlock()
			n.wg.Go(func() { defer conn.Close(); n.serve(conn) })
		}
	})
	t.Cleanup(n.kill)
	return n
}

func (n *fakeNode) addr() string { return n.ln.Addr().String() }

func (n *fakeNode) kill() {
	n.ln.Close()
	n.mu.Lock()
	for _, c := range n.conns {
		c.Close()
	}
	n.mu.Unlock()
	n.wg.Wait()
}

func (n *fakeNode) serve(conn net.Conn) {
	in := bufio.NewReader(conn)
	if word, err := in.Peek(4); err != nil {
		return
	} else if string(word) == "srvr" {
		n.mu.Lock()
		defer n.mu.Unlock()
		fmt.Fprintf(conn, "Zxid: 0x100000007\nMode: %s\n", n.mode)
		return
	}
	m, err := readMessage(in)
	if err != nil {
		return
	}
	m.readInt()
	seen := m.readLong()
	m.readInt()
	id := m.readLong()
	f := newFrame(nil)
	f.writeInt(0)
	n.ensemble.mu.Lock()
	switch {
	case seen > n.ensemble.zxid: // The client has seen a later transaction than this node.
		n.ensemble.mu.Unlock()
		return
	case id == 0:
		id = int64(len(n.ensemble.sessions) + 1)
		n.ensemble.sessions[id] = true
		fallthrough
	case n.ensemble.sessions[id]:
		f.writeInt(30000)
	default:
		f.writeInt(0)
		id = 0
	}
	n.ensemble.mu.Unlock()
	f.writeLong(id)
	f.writeString("sixteen byte pass")
	f.writeBool(false)
	if _, err := conn.Write(f.finish()); err != nil || id == 0 {
		return
	}
	for {
		m, err := readMessage(in)
		if err != nil {
			return
		}
		answer := n.ensemble.replyTo(&m)
		if answer == nil {
			return
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}

func (e *ensemble) replyTo(m *message) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	xid, kind, path := m.readInt(), m.readInt(), *m.readBuffer()
	name := map[int32]string{typeCreate: "create", typeGetData: "get", typeSetData: "set", typeSync: "sync"}[kind]
	request := name + " " + path
	e.received = append(e.received, request)
	var c replyCode
	silent, decided := false, false
	if e.intercept != nil {
		c, silent, decided = e.intercept(request)
	}
	z, exists := e.znodes[path]
	switch {
	case silent:
		return nil
	case decided:
	case kind == typeCreate:
		_, parentExists := e.znodes[path[:strings.LastIndex(path, "/")]]
		switch {
		case exists:
			c = codeNodeExists
		case path != parentPath && !parentExists:
			c = codeNoNode
		default:
			e.znodes[path] = znode{data: m.readBuffer()}
			e.zxid++
		}
	case kind == typeSync:
	case !exists:
		c = codeNoNode
	case kind == typeSetData:
		data, version := m.readBuffer(), m.readInt()
		if version != anyVersion && version != z.version {
			c = codeBadVersion
			break
		}
		e.znodes[path] = znode{data, z.version + 1}
		e.zxid++
	}
	f := newFrame(nil)
	f.writeInt(xid)
	f.writeLong(e.zxid)
	f.writeInt(int32(c))
	if kind == typeGetData && c == codeOK {
		f.writeBuffer(z.data)
		for range 4 {
			f.writeLong(0)
		}
		f.writeInt(z.version)
	}
	return f.finish()
}

func TestSrvrCommandReturnsStatusAndFailsOnDeadNode(t *testing.T) {
	n := newEnsemble().startNode(t, "leader")
	text, err := sendFourLetterCommand(t.Context(), nil, n.addr(), "srvr", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := parseSrvr(text); err != nil || !s.isLeader() || s.zxid != 1<<32+7 {
		t.Errorf("%+v, %v", s, err)
	}
	n.kill()
	if _, err := sendFourLetterCommand(t.Context(), nil, n.addr(), "srvr", time.Second); err == nil {
		t.Error("a dead node answered")
	}
}
