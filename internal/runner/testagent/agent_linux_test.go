package testagent

import (
	"net"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/livecluster"
)

// startAgent returns the test's end of a connection to an agent, and a channel for the agent's outcome.
func startAgent(t *testing.T) (*net.UnixConn, <-chan error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		file := os.NewFile(uintptr(fd), "socket")
		conn, err := net.FileConn(file)
		file.Close()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		ends[i] = conn.(*net.UnixConn)
	}

	outcome := make(chan error, 1)
	go func() { outcome <- serve(ends[1]) }()
	return ends[0], outcome
}

// The copies of brownouttest in users' modules send these bytes.
func TestAgentSpeaksTheFirstVersionOfItsProtocol(t *testing.T) {
	t.Setenv(livecluster.ControlVariable, "url")
	conn, _ := startAgent(t)
	for _, c := range []struct {
		request, replyPrefix string
		hasSocket            bool
	}{
		{`{"verb":"control"}`, `{"control":"url"}`, false},
		{`{"verb":"socket","network":"tcp4"}`, `{}`, true},
		{`{"verb":"socket","network":"udp4"}`, `{}`, true},
		{`{"verb":"socket","network":"ip4"}`, `{"error":"unknown network`, false},
		{`{"verb":"socket","network":"unix"}`, `{"error":"unknown network`, false},
		{`{"verb":"resolve","network":"tcp","host":"no.such.node"}`, `{}`, false},
		{`{"verb":"` + strings.Repeat("x", maxRequestBytes) + `"}`, `{"error":"want a JSON request`, false},
		{`{"verb":"exec"}`, `{"error":"unknown verb`, false},
	} {
		conn.Write([]byte(c.request))
		data := make([]byte, 256)
		n, rightsLen, _, _, err := conn.ReadMsgUnix(data, make([]byte, 64))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(data[:n]), c.replyPrefix) || (rightsLen > 0) != c.hasSocket {
			t.Errorf("%.60s: got %s and %d bytes of rights", c.request, data[:n], rightsLen)
		}
	}
}

func TestAgentSucceedsOnlyIfTheTestSaysThatItPassed(t *testing.T) {
	for lastRequest, want := range map[string]error{
		`{"verb":"exit"}`:               nil,
		`{"verb":"exit","failed":true}`: errTestFailed,
		`{"verb":"control"}`:            errTestGone,
	} {
		conn, outcome := startAgent(t)
		conn.Write([]byte(lastRequest))
		conn.Close()
		if got := <-outcome; got != want {
			t.Errorf("after %s: %v, want %v", lastRequest, got, want)
		}
	}
}

func TestLookUpChoosesTheAddressFamilyOfTheNetwork(t *testing.T) {
	const hosts = "fd00::1 n1\n10.0.0.1\tn1 db # n2\n\n"
	for _, c := range [][3]string{
		{"tcp", "n1", "10.0.0.1"}, {"udp4", "DB.", "10.0.0.1"}, {"tcp6", "n1", "fd00::1"}, {"tcp", "n2", ""},
	} {
		if got := lookUp(hosts, c[0], c[1]); got != c[2] {
			t.Errorf("%v: got %q", c, got)
		}
	}
}
