package cluster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/undo"
)

// TestMain lets the test binary be re-executed as a cluster's helper processes, as its target, and as a supervisor that
// a test kills.
func TestMain(m *testing.M) {
	needs.DefaultTier()
	if code, isHelper := RunHelper(os.Args); isHelper {
		os.Exit(code)
	}
	if len(os.Args) > 1 {
		switch args := os.Args[2:]; os.Args[1] {
		case "_target":
			os.Exit(targetMain(args))
		case "_writer":
			os.Exit(writerMain(args[0]))
		case "_supervisor":
			os.Exit(supervisorMain(args))
		}
	}
	os.Exit(m.Run())
}

// A testTarget runs this binary on the nodes. By default, n1 is always the leader.
type testTarget struct {
	args           []string // arguments for targetMain
	env            []string
	reportedLeader *atomic.Pointer[Status] // if set, the leader and term that all nodes report
}

func (t testTarget) Command(n *Node) Command {
	return Command{
		Argv:  append([]string{"/bin/brownout", "_target"}, t.args...),
		Env:   append([]string{"NODE=" + n.Name()}, t.env...),
		Files: map[string][]byte{"run/node.conf": []byte(n.Name())},
	}
}

func (t testTarget) Status(ctx context.Context, n *Node) (Status, error) {
	answer, err := sendTestCommand(ctx, n, "status")
	if err != nil {
		return Status{}, err
	}
	st := Status{Ready: answer == "ready", Role: RoleFollower, Leader: "n1", Term: 1}
	if t.reportedLeader != nil {
		st.Leader, st.Term = t.reportedLeader.Load().Leader, t.reportedLeader.Load().Term
	}
	if n.Name() == st.Leader {
		st.Role = RoleLeader
	}
	return st, nil
}

// sendTestCommand sends one command line to a node's test target and returns its reply.
func sendTestCommand(ctx context.Context, n *Node, command string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", n.Admin())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if d, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(d)
	}
	if _, err := fmt.Fprintln(conn, command); err != nil {
		return "", err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(line), err
}

// A sandboxView describes what a node's program sees from inside its sandbox.
type sandboxView struct {
	UID, GID, PID int
	Host          string
	Pids          []int
	Caps          string // the effective capabilities: CapEff in /proc/self/status
	// Bounding is the capability bounding set: CapBnd in /proc/self/status.
	Bounding   string
	NoNewPrivs string
	Namespaces map[string]string
	DataFS     string // type of the file system at /data
	// Root holds the names of the entries in /, and Fds the targets of the open file descriptors.
	Root          []string
	Fds           []string
	OwnedByOthers []string // the forbidden paths that the node's program was able to read
	// Conf and Hosts are the contents of /run/node.conf and /etc/hosts.
	Conf           string
	Hosts          string
	EtcIsReadOnly  bool
	UsrIsReadOnly  bool
	PeersReachable map[string]string
}

// targetMain is the program of a testTarget. It serves the commands of sendTestCommand on /run/admin.sock.
func targetMain(args []string) int {
	if len(args) > 0 && args[0] == "crash" {
		fmt.Fprintln(os.Stderr, "starting", "\nbad configuration: no such thing")
		return 3
	}
	if len(args) > 0 && args[0] == "idle" {
		<-time.After(time.Hour)
	}
	state := "ready"
	if len(args) > 0 && args[0] == "sulk" {
		fmt.Fprintln(os.Stderr, "waiting for a quorum that never comes")
		state = "starting"
	}
	l4, err := net.Listen("tcp", ":7000") // this listener sends a greeting on every connection, over IPv4 and IPv6
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	go func() {
		for {
			c, err := l4.Accept()
			if err != nil {
				return
			}
			fmt.Fprintln(c, "hello from", os.Getenv("NODE"))
			c.Close()
		}
	}()
	os.Remove("/run/admin.sock")
	l, err := net.Listen("unix", "/run/admin.sock")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Println("listening")
	for {
		c, err := l.Accept()
		if err != nil {
			return 1
		}
		go func() {
			defer c.Close()
			line, _ := bufio.NewReader(c).ReadString('\n')
			words := strings.Fields(line)
			if len(words) == 0 {
				return
			}
			switch words[0] {
			case "status":
				fmt.Fprintln(c, state)
			case "log":
				_, err := fmt.Fprintln(os.Stderr, words[1])
				fmt.Fprintln(c, err)
			case "inspect":
				b, _ := json.Marshal(inspectSandbox(words[1:]))
				fmt.Fprintln(c, string(b))
			case "write":
				f, err := os.OpenFile("/data/"+words[1], os.O_CREATE|os.O_WRONLY, 0o600)
				if err == nil {
					_, err = f.WriteString(words[2])
					err = errors.Join(err, f.Sync(), f.Close())
				}
				fmt.Fprintln(c, err)
			case "read":
				b, err := os.ReadFile("/data/" + words[1])
				fmt.Fprintln(c, string(b), err)
			case "words":
				b, err := os.ReadFile(words[1])
				fmt.Fprintln(c, strings.Join(strings.Fields(string(b)), " "), err)
			case "dial":
				d := net.Dialer{Timeout: 2 * time.Second}
				p, err := d.Dial("tcp", words[1])
				if err != nil {
					fmt.Fprintln(c, err)
					return
				}
				line, _ := bufio.NewReader(p).ReadString('\n')
				fmt.Fprintln(c, strings.TrimSpace(line))
				p.Close()
			case "child":
				pid, err := syscall.ForkExec("/brownout", []string{"brownout", "_target", "idle"},
					&syscall.ProcAttr{Env: os.Environ(), Sys: &syscall.SysProcAttr{Setsid: true}})
				fmt.Fprintln(c, pid, err)
			case "exit":
				code, _ := strconv.Atoi(words[1])
				os.Exit(code)
			case "eat":
				var kept [][]byte
				for range 512 {
					b := bytes.Repeat([]byte{1}, 1<<20)
					kept = append(kept, b)
				}
				fmt.Fprintln(c, "ate", len(kept), "MiB")
			case "panic":
				panic("as asked")
			}
		}()
	}
}

// inspectSandbox returns what this process sees of its sandbox, and which of forbiddenPaths it can read.
func inspectSandbox(forbiddenPaths []string) sandboxView {
	view := sandboxView{UID: os.Getuid(), GID: os.Getgid(), PID: os.Getpid(), Namespaces: map[string]string{}}
	view.Host, _ = os.Hostname()
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			view.Pids = append(view.Pids, pid)
		}
	}
	status, _ := os.ReadFile("/proc/self/status")
	for line := range strings.Lines(string(status)) {
		k, v, _ := strings.Cut(strings.TrimSpace(line), ":\t")
		switch k {
		case "CapEff":
			view.Caps = v
		case "CapBnd":
			view.Bounding = v
		case "NoNewPrivs":
			view.NoNewPrivs = v
		}
	}
	for _, ns := range []string{"net", "mnt", "pid", "uts", "ipc"} {
		view.Namespaces[ns], _ = os.Readlink("/proc/self/ns/" + ns)
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		switch f := strings.Fields(line); f[4] {
		case "/data":
			view.DataFS = f[slices.Index(f, "-")+1]
		case "/usr":
			view.UsrIsReadOnly = strings.HasPrefix(f[5], "ro")
		}
	}
	entries, _ = os.ReadDir("/")
	for _, e := range entries {
		view.Root = append(view.Root, e.Name())
	}
	entries, _ = os.ReadDir("/proc/self/fd")
	for _, e := range entries {
		if to, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil {
			view.Fds = append(view.Fds, to)
		}
	}
	for _, p := range forbiddenPaths {
		if _, err := os.ReadFile(p); err == nil {
			view.OwnedByOthers = append(view.OwnedByOthers, p)
		}
	}
	b, _ := os.ReadFile("/run/node.conf")
	view.Conf = string(b)
	b, _ = os.ReadFile("/etc/hosts")
	view.Hosts = string(b)
	return view
}

// An eventLog collects the events that a cluster emits.
type eventLog struct {
	mu     sync.Mutex
	events []run.Event
}

func (e *eventLog) emit(ev run.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.events = append(e.events, ev)
}

func (e *eventLog) ofType(t run.EventType) []run.Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	var found []run.Event
	for _, ev := range e.events {
		if ev.Type == t {
			found = append(found, ev)
		}
	}
	return found
}

// testConfig returns the configuration of a cluster in a temporary directory, and the log that receives its events.
func testConfig(tb testing.TB, nodes int, target Target) (Config, *eventLog) {
	tb.Helper()
	return testConfigIn(tb, tb.TempDir(), nodes, target)
}

func testConfigIn(tb testing.TB, dir string, nodes int, target Target) (Config, *eventLog) {
	tb.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		tb.Fatal(err)
	}
	j, err := undo.CreateJournal(filepath.Join(dir, run.CleanupFile), undo.Revert)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := j.Unwind(); err != nil {
			tb.Errorf("unwind: %v", err)
		}
	})
	ev := new(eventLog)
	return Config{
		ID: fmt.Sprintf("t%d%d", os.Getpid(), lastTestID.Add(1)), Dir: dir, Nodes: nodes, Target: target, Journal: j,
		Emit:  ev.emit,
		Ready: 15 * time.Second, Disk: DiskSlowFS,
	}, ev
}

// startCluster starts a cluster and takes it down when the test ends.
func startCluster(tb testing.TB, cfg Config) *Cluster {
	tb.Helper()
	c, err := Up(tb.Context(), cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stopCluster(tb, c) })
	return c
}

func stopCluster(tb testing.TB, c *Cluster) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.Down(ctx); err != nil {
		tb.Errorf("down: %v", err)
	}
}
