package brownouttest

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

const (
	maxMessageBytes = 4096
	maxTempDirBytes = 70 // the whole path of a Unix socket has at most 107 bytes
)

var errStopped = errors.New("the cluster has stopped")

// An agent is a connection to the process that represents the test in the clients' network namespace. The sockets that
// it creates stay in that namespace, whichever process uses them.
type agent struct {
	conn       *net.UnixConn
	controlURL string

	mu     sync.Mutex // allows one request at a time, and guards the fields below
	dialed []net.Conn
	exited bool
}

type agentRequest struct {
	Verb    string `json:"verb"`
	Network string `json:"network,omitempty"`
	Host    string `json:"host,omitempty"`
	Failed  bool   `json:"failed,omitempty"`
}

type agentReply struct {
	Error   string `json:"error"`
	Control string `json:"control"`
	IP      string `json:"ip"`

	rights []byte // the control message that carries a socket
}

// listenForAgent listens in a new directory that only this user and root can enter.
func listenForAgent() (l *net.UnixListener, closeAndRemove func(), err error) {
	parent := os.TempDir()
	if len(parent) > maxTempDirBytes || !filepath.IsAbs(parent) {
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, "brownout-")
	if err != nil {
		return nil, nil, err
	}

	l, err = net.ListenUnix("unixpacket", &net.UnixAddr{Name: filepath.Join(dir, "agent")})
	if err != nil {
		return nil, nil, errors.Join(err, os.Remove(dir))
	}
	return l, func() {
		l.Close()
		os.RemoveAll(dir)
	}, nil
}

func acceptAgent(l *net.UnixListener) (*agent, error) {
	conn, err := l.AcceptUnix()
	if err != nil {
		return nil, err
	}

	a := &agent{conn: conn}
	reply, err := a.call(agentRequest{Verb: "control"})
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	a.controlURL = reply.Control
	return a, nil
}

// call sends one request. It needs no context, because the agent never waits for the network.
func (a *agent) call(request agentRequest) (agentReply, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := json.NewEncoder(a.conn).Encode(request); err != nil {
		return agentReply{}, errStopped
	}

	data, rights := make([]byte, maxMessageBytes), make([]byte, 64)
	dataLen, rightsLen, _, _, err := a.conn.ReadMsgUnix(data, rights)
	if err != nil || dataLen == 0 {
		return agentReply{}, errStopped
	}

	reply := agentReply{rights: rights[:rightsLen]}
	err = json.Unmarshal(data[:dataLen], &reply)
	if reply.Error != "" {
		err = errors.New(reply.Error)
	}
	return reply, err
}

func (a *agent) dial(ctx context.Context, network, address string) (net.Conn, error) {
	address, err := a.resolve(network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	dialer := net.Dialer{Control: a.useClientSocket}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.exited {
		conn.Close()
		return nil, &net.OpError{Op: "dial", Net: network, Err: errStopped}
	}
	a.dialed = append(a.dialed, conn)
	return conn, nil
}

// resolve replaces the name in address with the node's current IP address.
func (a *agent) resolve(network, address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", err
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return address, nil
	}

	reply, err := a.call(agentRequest{Verb: "resolve", Network: network, Host: host})
	if err != nil {
		return "", err
	}
	if reply.IP == "" {
		return "", &net.DNSError{Name: host, Err: "no such host in the cluster", IsNotFound: true}
	}
	return net.JoinHostPort(reply.IP, port), nil
}

// useClientSocket replaces a dialer's new socket with one from the agent. The dialer then connects as usual.
func (a *agent) useClientSocket(network, _ string, socket syscall.RawConn) error {
	reply, err := a.call(agentRequest{Verb: "socket", Network: network})
	if err != nil {
		return err
	}
	controlErr := socket.Control(func(fd uintptr) { err = replaceSocket(fd, reply.rights) })
	return errors.Join(controlErr, err)
}

// exit ends the agent, and with it the run.
func (a *agent) exit(testFailed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.exited = true
	for _, conn := range a.dialed { // an open socket would keep the clients' namespace alive
		conn.Close()
	}
	a.dialed = nil

	// If the agent is gone already, the run's result says why.
	_ = json.NewEncoder(a.conn).Encode(agentRequest{Verb: "exit", Failed: testFailed})
	a.conn.Close()
}
