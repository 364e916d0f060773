package requests

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// minServiceTime is the minimum time that testdata/server.py and its peers take for a request.
const minServiceTime = 20 * time.Millisecond

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func listProcessTree(pid int) []int {
	pids := []int{pid}
	children, _ := proc.Children(pid)
	for _, child := range children {
		pids = append(pids, listProcessTree(child)...)
	}
	return pids
}

// server starts testdata/server.py, and returns its node and its port. name is the server's concurrency model and the
// kind of wait, separated by a space.
func server(t *testing.T, name, peer string) (n Node, port string) {
	model, kind, _ := strings.Cut(name, " ")
	cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", "-S", "testdata/server.py", model, kind, peer)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	out := must(cmd.StdoutPipe())
	must(0, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	must(fmt.Fscan(out, &port))
	return Node{name, func() ([]int, error) { return listProcessTree(cmd.Process.Pid), nil }}, port
}

func startUDPPeer(t *testing.T, answers bool) (port string) {
	c := must(net.ListenPacket("udp", "127.0.0.1:0"))
	t.Cleanup(func() { c.Close() })
	go func() {
		for answers {
			_, from, err := c.ReadFrom(make([]byte, 1))
			if err != nil {
				return
			}
			time.AfterFunc(minServiceTime, func() { _, _ = c.WriteTo([]byte("ok"), from) })
		}
	}()
	return strconv.Itoa(c.LocalAddr().(*net.UDPAddr).Port)
}

func startUnixPeer(t *testing.T) (name string) {
	name = fmt.Sprint("bo-test-", os.Getpid())
	l := must(net.Listen("unix", "@"+name))
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 1))
			time.AfterFunc(minServiceTime, func() {
				_, _ = c.Write([]byte("ok"))
				c.Close()
			})
		}
	}()
	return name
}

// sendRequests sends requests on c, one at a time, until ctx ends.
func sendRequests(ctx context.Context, c net.Conn) {
	context.AfterFunc(ctx, func() { c.Close() })
	for ctx.Err() == nil {
		_, _ = c.Write([]byte("?"))
		_, _ = io.ReadFull(c, make([]byte, 2))
	}
}

// Each server waits in a known way, which must be the longest part of its requests. Time in the run queue depends on
// the host and is ignored. The connections are opened before the tracer starts.
func TestExternalTracerIdentifiesWhatEachTestServerWaitsFor(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("/usr/bin/python3"), needs.Program("awk"))
	upstream, tcp := server(t, "upstream sleep", "")
	udp := startUDPPeer(t, true)
	silent := startUDPPeer(t, false)
	unix := startUnixPeer(t)
	nodes := []Node{upstream}
	wanted := map[string]string{}
	ends := map[string]func(){}
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	begin := make(chan struct{})
	for _, tt := range []struct {
		name, peer string
		clients    int
		want       string
	}{
		{"thread sleep", "", 1, "blocked timer"},
		{"thread compute", "", 1, "cpu"},
		{"thread spin", "", 6, "blocked thread cpu gil"},
		{"loop block", "", 4, "unread blocked timer event_loop"},
		{"thread lock", "", 4, "blocked request blocked timer"},
		{"thread child", "", 1, "cpu child"},
		{"thread nagle", "", 1, "unsent nagle"},
		{"thread tcp", tcp, 2, "peer 127.0.0.1:" + tcp},
		{"thread udp", udp, 1, "peer udp:127.0.0.1:" + udp},
		{"thread timeout", silent, 1, "peer noreply udp:127.0.0.1:" + silent},
		{"thread unix", unix, 1, "peer unix:" + unix},
		{"fork flock", filepath.Join(t.TempDir(), "lock"), 4, "blocked request blocked timer"},
		{"pool tcp", tcp, 4, "queued peer 127.0.0.1:" + tcp},
		{"loop sleep", "", 3, "queued blocked timer"},
		{"loop tcp", tcp, 1, "peer 127.0.0.1:" + tcp},
	} {
		n, port := server(t, tt.name, tt.peer)
		nodes = append(nodes, n)
		wanted[tt.name] = tt.want
		ctx, end := context.WithCancel(t.Context())
		ends[tt.name] = end
		for range tt.clients {
			c := must(net.Dial("tcp", "127.0.0.1:"+port))
			clients.Go(func() {
				<-begin
				sendRequests(ctx, c)
			})
		}
	}
	close(begin)
	tracer, err := Open()
	needs.Supported(t, err)
	defer tracer.Close()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	samples := map[string][]run.RequestSample{}
	joined := false
	must(0, tracer.Run(ctx, clock.StartNow(), nodes, nil, func(s run.RequestSample) error {
		samples[s.Node] = append(samples[s.Node], s)
		for _, slow := range s.Slow {
			joined = joined || (len(slow.Callees) == 1 && slow.Callees[0].NS >= int64(minServiceTime))
		}
		parts, n := sumServedParts(samples[s.Node])
		if want, ok := wanted[s.Node]; ok && n >= 12 && longestPart(parts) == want {
			t.Log(s.Node, n, parts)
			ends[s.Node]()
			delete(wanted, s.Node)
		}
		if len(wanted) == 0 {
			stop()
		}
		return nil
	}))
	for name, want := range wanted {
		parts, n := sumServedParts(samples[name])
		t.Errorf("%s: %d requests with %v, want most in %q", name, n, parts, want)
	}
	if !joined {
		t.Error("no slow request includes the upstream's")
	}
}

func TestExternalRequestTracingResumesAfterPausingUnderHeavyLoad(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("/usr/bin/python3"))
	n, port := server(t, "thread nothing", "")
	tracer, err := Open()
	needs.Supported(t, err)
	defer tracer.Close()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	for range 4 {
		go sendRequests(ctx, must(net.Dial("tcp", "127.0.0.1:"+port)))
	}
	sampled := 0
	must(0, tracer.Run(ctx, clock.StartNow(), []Node{n}, nil, func(s run.RequestSample) error {
		if s.TracedNS > 0 && s.TracedNS < s.IntervalNS && len(s.Served) > 0 {
			sampled++
		}
		if sampled == 4 {
			stop()
		}
		return nil
	}))
	if sampled < 4 {
		t.Errorf("%d partly traced intervals have requests, want 4", sampled)
	}
}

func longestPart(parts map[string]time.Duration) (name string) {
	for other, d := range parts {
		if d > parts[name] && !strings.Contains(other, "runnable") {
			name = other
		}
	}
	return name
}
