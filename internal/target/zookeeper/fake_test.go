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
	ln net.Listener
	e  *ensemble
	wg sync.WaitGroup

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
	asked    []string // the requests received, such as "set /path"
	// intercept, if set, may override the handling of a request. If silent is true, the node closes the connection
	// without a reply. Otherwise, if ok is true, it replies with the code c.
	decide func(request string) (c code, silent, ok bool)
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
	return append([]string(nil), e.asked...)
}

func (e *ensemble) node(t *testing.T, mode string) *fakeNode {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &fakeNode{ln: ln, e: e, mode: mode}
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
	m.int()
	seen := m.long()
	m.int()
	id := m.long()
	f := newFrame(nil)
	f.int(0)
	n.e.mu.Lock()
	switch {
	case seen > n.e.zxid: // the client has seen a later transaction than this node
		n.e.mu.Unlock()
		return
	case id == 0:
		id = int64(len(n.e.sessions) + 1)
		n.e.sessions[id] = true
		fallthrough
	case n.e.sessions[id]:
		f.int(30000)
	default:
		f.int(0)
		id = 0
	}
	n.e.mu.Unlock()
	f.long(id)
	f.string("sixteen byte pass")
	f.bool(false)
	if _, err := conn.Write(f.end()); err != nil || id == 0 {
		return
	}
	for {
		m, err := readMessage(in)
		if err != nil {
			return
		}
		answer := n.e.answer(&m)
		if answer == nil {
			return
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}

func (e *ensemble) answer(m *message) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	xid, kind, path := m.int(), m.int(), *m.data()
	name := map[int32]string{typeCreate: "create", typeGetData: "get", typeSetData: "set", typeSync: "sync"}[kind]
	request := name + " " + path
	e.asked = append(e.asked, request)
	var c code
	silent, decided := false, false
	if e.decide != nil {
		c, silent, decided = e.decide(request)
	}
	z, there := e.znodes[path]
	switch {
	case silent:
		return nil
	case decided:
	case kind == typeCreate:
		_, above := e.znodes[path[:strings.LastIndex(path, "/")]]
		switch {
		case there:
			c = codeNodeExists
		case path != parent && !above:
			c = codeNoNode
		default:
			e.znodes[path] = znode{data: m.data()}
			e.zxid++
		}
	case kind == typeSync:
	case !there:
		c = codeNoNode
	case kind == typeSetData:
		data, version := m.data(), m.int()
		if version != anyVersion && version != z.version {
			c = codeBadVersion
			break
		}
		e.znodes[path] = znode{data, z.version + 1}
		e.zxid++
	}
	f := newFrame(nil)
	f.int(xid)
	f.long(e.zxid)
	f.int(int32(c))
	if kind == typeGetData && c == codeOK {
		f.data(z.data)
		for range 4 {
			f.long(0)
		}
		f.int(z.version)
	}
	return f.end()
}

func TestFourLetterWords(t *testing.T) {
	n := newEnsemble().node(t, "leader")
	text, err := askWord(t.Context(), nil, n.addr(), "srvr", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := parseServer(text); err != nil || !s.leads() || s.zxid != 1<<32+7 {
		t.Errorf("%+v, %v", s, err)
	}
	n.kill()
	if _, err := askWord(t.Context(), nil, n.addr(), "srvr", time.Second); err == nil {
		t.Error("a dead node answered")
	}
}
