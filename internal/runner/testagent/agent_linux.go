package testagent

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/livecluster"
	"brownout/internal/workload/tool"
)

const maxRequestBytes = 4096

type request struct {
	Verb    string `json:"verb"`    // control, resolve, socket or exit
	Network string `json:"network"` // for resolve and socket
	Host    string `json:"host"`    // for resolve
	Failed  bool   `json:"failed"`  // for exit, which has no reply
}

type reply struct {
	Error   string `json:"error,omitempty"`
	Control string `json:"control,omitempty"`
	IP      string `json:"ip,omitempty"` // "" for an unknown host
}

// socketKinds has the sockets that a test may request. None of them needs a privilege.
var socketKinds = map[string]struct{ family, kind int }{
	"tcp4": {unix.AF_INET, unix.SOCK_STREAM},
	"tcp6": {unix.AF_INET6, unix.SOCK_STREAM},
	"udp4": {unix.AF_INET, unix.SOCK_DGRAM},
	"udp6": {unix.AF_INET6, unix.SOCK_DGRAM},
}

var (
	errTestFailed = errors.New("the Go test failed; see the output of go test")
	errTestGone   = errors.New("the process of the Go test ended early, as after a timeout or a kill")
)

// Main runs the agent, and returns its exit code.
func Main() int {
	conn, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: os.Getenv(SocketVariable)})
	if err != nil {
		fmt.Fprintf(os.Stderr, "%v\nthis run needs its Go test: repeat it with go test, or run its timeline.yaml\n", err)
		return tool.ExitCodeNotStarted
	}
	defer conn.Close()

	if err := serve(conn); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// serve answers requests until the test ends. It returns nil only if the test has passed.
func serve(conn *net.UnixConn) error {
	packet := make([]byte, maxRequestBytes)
	for {
		n, err := conn.Read(packet)
		if err != nil {
			return errTestGone
		}

		var req request
		if err := json.Unmarshal(packet[:n], &req); err != nil {
			send(conn, reply{Error: fmt.Sprintf("want a JSON request of at most %d bytes", maxRequestBytes)}, nil)
			continue
		}
		if req.Verb == "exit" && req.Failed {
			return errTestFailed
		}
		if req.Verb == "exit" {
			return nil
		}
		if err := answer(conn, req); err != nil {
			send(conn, reply{Error: err.Error()}, nil)
		}
	}
}

// answer sends the reply to req, unless it returns an error.
func answer(conn *net.UnixConn, req request) error {
	switch req.Verb {
	case "control":
		return send(conn, reply{Control: os.Getenv(livecluster.ControlVariable)}, nil)
	case "resolve":
		hosts, err := os.ReadFile("/etc/hosts") // package net would cache it, but a node's address can change
		if err != nil {
			return err
		}
		return send(conn, reply{IP: lookUp(string(hosts), req.Network, req.Host)}, nil)
	case "socket":
		return sendSocket(conn, req.Network)
	}
	return fmt.Errorf("unknown verb %.40q; update brownout", req.Verb)
}

func sendSocket(conn *net.UnixConn, network string) error {
	socket, ok := socketKinds[network]
	if !ok {
		return fmt.Errorf("unknown network %.40q; want TCP or UDP", network)
	}
	fd, err := unix.Socket(socket.family, socket.kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("create a socket: %w", err)
	}
	defer unix.Close(fd)
	return send(conn, reply{}, unix.UnixRights(fd))
}

func send(conn *net.UnixConn, rep reply, rights []byte) error {
	packet, _ := json.Marshal(rep) // strings always encode
	_, _, err := conn.WriteMsgUnix(packet, rights, nil)
	return err
}

// lookUp returns the address of a name in a hosts(5) file, or "". It is an IPv6 address only if network asks for one.
func lookUp(hosts, network, name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	for line := range strings.Lines(strings.ToLower(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) < 2 || !slices.Contains(fields[1:], name) {
			continue
		}
		if isIPv6 := strings.Contains(fields[0], ":"); isIPv6 == strings.HasSuffix(network, "6") {
			return fields[0]
		}
	}
	return ""
}
