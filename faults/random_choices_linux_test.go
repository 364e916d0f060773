package faults_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/nameserver"
	"brownout/internal/sys/netns"
)

// numChoices is how many random choices each node makes. Independent nodes agree on all by a chance of 2^-32.
const numChoices = 32

// A randomFault is a fault that makes random choices on n1 and n2, or on a link to each of them.
type randomFault struct {
	kinds []string // the first is injected; the others draw from the same generator
	site  faults.Site
	dose  faults.Dose
	// observe lets a node meet the active fault, and returns what happened. It is nil for a fault with random times,
	// which a test cannot compare at any speed. Such a fault must have an injection, and so a schedule, for each node.
	observe func(t *testing.T, c *cluster.Cluster, n *cluster.Node) string
}

var (
	bothNodes   = faults.Site{Nodes: []string{"n1", "n2"}}
	linksToBoth = faults.Site{Links: []faults.Link{
		{From: cluster.ClientName, To: "n1"}, {From: cluster.ClientName, To: "n2"},
	}}
	randomPauses = faults.Dose{"length_ns": 50 * ms, "every_ns": 2000 * ms, "spread_ns": 1000 * ms}
)

var randomFaults = []randomFault{
	{
		[]string{"net.loss", "net.delay", "net.duplicate", "net.reorder", "net.corrupt"},
		linksToBoth,
		faults.Dose{"percent": 50.0},
		observePackets,
	},
	{[]string{"disk.error"}, bothNodes, faults.Dose{"op": "fsync", "errno": "EIO", "percent": 50.0}, observeFsyncs},
	{
		[]string{"disk.delay", "disk.hang", "disk.corrupt"},
		bothNodes,
		faults.Dose{"op": "fsync", "add_ns": ms, "percent": 50.0},
		observeFsyncs,
	},
	{
		[]string{"disk.damage"},
		bothNodes,
		faults.Dose{"how": "flip", "file": "text", "files": int64(1), "bits": int64(8)},
		observeFile,
	},
	{[]string{"dns.error"}, bothNodes, faults.Dose{"percent": 50.0}, observeQueries},
	{
		[]string{"http.error", "http.delay", "http.lose_reply", "grpc.error", "grpc.delay", "grpc.lose_reply"},
		linksToBoth,
		faults.Dose{"port": int64(appPort), "percent": 50.0},
		observeRequests,
	},
	{[]string{"code.delay"}, bothNodes, faults.Dose{"function": "chdir", "add_ns": ms, "percent": 50.0}, observeCalls},
	{[]string{"gc.pause"}, bothNodes, randomPauses, nil},
	{[]string{"process.pause"}, bothNodes, faults.Dose{"length_ns": 5 * ms, "dist": "pareto"}, nil},
	{[]string{"memory.stall"}, bothNodes, faults.Dose{"length_ns": 2000 * ms, "every_ns": 9000 * ms, "spread_ns": ms}, nil},
	{[]string{"net.reset"}, linksToBoth, faults.Dose{"every_ns": 2000 * ms, "spread_ns": 1000 * ms}, nil},
}

func TestEveryKindWithARandomChoiceIsTestedForIndependence(t *testing.T) {
	// A crash loop has a goroutine for each node, and its meter checks each node's own schedule.
	tested := []string{"process.crashloop"}
	for _, f := range randomFaults {
		tested = append(tested, f.kinds...)
	}

	for _, kind := range plan.Kinds {
		isRandom := func(p plan.Param) bool {
			isShareOfTime := kind.Subsystem == plan.SubsystemCPU || kind.Subsystem == plan.SubsystemLock
			return strings.Contains(p.Doc, "random") || (p.Name == "percent" && !isShareOfTime)
		}
		if slices.ContainsFunc(kind.Params, isRandom) && !slices.Contains(tested, kind.Name) {
			t.Errorf("%s is missing in randomFaults", kind.Name)
		}
	}
}

func TestLiveEachNodeAndLinkDrawsItsOwnRandomChoices(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Program("sh"))
	// For each line in the pipe, the script calls chdir and counts the call.
	const script = "mkfifo /tmp/pipe; exec 3<>/tmp/pipe; while read -r n <&3; do cd /; echo $n >/tmp/count; done"
	c := startClusterWith(t, 2, nil, func(cfg *cluster.Config) {
		cfg.Target = scriptTarget{script: script}
		cfg.ProxyPorts = map[string][]int{"n1": {appPort}, "n2": {appPort}}
	})
	bench := faults.NewBench(faults.Bed{Cluster: c, Seed: 7})
	for _, n := range c.Nodes() {
		if err := os.WriteFile(filepath.Join(n.Data(), "text"), bytes.Repeat([]byte("a"), 4096), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	for _, f := range randomFaults {
		t.Run(f.kinds[0], func(t *testing.T) {
			var providers []string
			for _, candidate := range bench.Candidates(f.kinds[0]) {
				providers = append(providers, candidate.Name)
			}
			provider := supportedProvider(t, bench, f.kinds[0], strings.Join(providers, " "))
			injection, err := provider.Inject(t.Context(), f.site, f.dose)
			needs.Supported(t, err)
			defer func() {
				if err := injection.Heal(t.Context()); err != nil {
					t.Error(err)
				}
			}()

			if f.observe == nil {
				switch injection.(type) {
				case fault.IndependentInjections, fault.FiniteInjections:
				default:
					t.Errorf("both share one %T", injection)
				}
				return
			}
			if first, second := f.observe(t, c, c.Nodes()[0]), f.observe(t, c, c.Nodes()[1]); first == second {
				t.Errorf("both had %.200s", first)
			}
		})
	}
}

// repeatChoice returns the results of numChoices calls.
func repeatChoice(isAffected func(i int) bool) string {
	var results []bool
	for i := range numChoices {
		results = append(results, isAffected(i))
	}
	return fmt.Sprint(results)
}

// observePackets returns the numbers of the packets that reach a node.
func observePackets(t *testing.T, c *cluster.Cluster, n *cluster.Node) string {
	receiver, err := netns.ListenPacket(t.Context(), n.NetNS(), "udp4", n.Addr(appPort), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	sender, err := netns.Dial(t.Context(), c.ClientNetNS(), "udp4", n.Addr(appPort))
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()

	// Later packets follow, so that one of them shows that no earlier one is still to come.
	for i := range 3 * numChoices {
		_, _ = sender.Write([]byte{byte(i)})
	}
	_ = receiver.SetDeadline(time.Now().Add(waitTimeout))
	var received []byte
	for packet := []byte{0}; packet[0] < numChoices; received = append(received, packet[0]) {
		if _, _, err := receiver.ReadFrom(packet); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprint(received)
}

// observeFsyncs returns which fsyncs of a node fail or are slow.
func observeFsyncs(t *testing.T, _ *cluster.Cluster, n *cluster.Node) string {
	file, err := os.Create(filepath.Join(n.Data(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	delayed := func() uint64 {
		stats, err := n.DiskStats(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return stats.Ops[faultfs.Fsync].Delayed
	}
	return repeatChoice(func(int) bool {
		before := delayed()
		return file.Sync() != nil || delayed() > before
	})
}

func observeFile(t *testing.T, _ *cluster.Cluster, n *cluster.Node) string {
	content, err := os.ReadFile(filepath.Join(n.Data(), "text"))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// observeQueries returns which DNS queries of a node fail.
func observeQueries(t *testing.T, _ *cluster.Cluster, n *cluster.Node) string {
	conn, err := netns.Dial(t.Context(), n.NetNS(), "udp4", nameserver.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))

	query, _ := nameserver.EncodeQuery(1, "n1")
	return repeatChoice(func(int) bool {
		packet := make([]byte, 512)
		_, writeErr := conn.Write(query)
		size, readErr := conn.Read(packet)
		reply, parseErr := nameserver.ParseReply(packet[:size])
		if err := errors.Join(writeErr, readErr, parseErr); err != nil {
			t.Fatal(err)
		}
		return reply.Error != ""
	})
}

// observeRequests returns which HTTP requests to a node fail.
func observeRequests(t *testing.T, c *cluster.Cluster, n *cluster.Node) string {
	needs.Supported(t, bpf.ProbeDivert())
	listener, err := netns.Listen(t.Context(), n.NetNS(), "tcp", fmt.Sprint(":", appPort))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") })}
	go server.Serve(listener)
	defer server.Close()

	conn, err := netns.Dial(t.Context(), c.ClientNetNS(), "tcp", n.Addr(appPort))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	return repeatChoice(func(int) bool { return fetch(conn, "/") != "ok" })
}

// observeCalls returns how many calls of chdir were delayed after each call in a node's script.
func observeCalls(t *testing.T, _ *cluster.Cluster, n *cluster.Node) string {
	var pipe *os.File
	waitUntil(t, "the script", func() bool {
		pipe, _ = os.OpenFile(filepath.Join(n.Root(), "tmp/pipe"), os.O_RDWR, 0)
		return pipe != nil
	})
	defer pipe.Close()

	var hits []int
	for i := range numChoices {
		fmt.Fprintln(pipe, i)
		waitUntil(t, "the call", func() bool {
			count, _ := os.ReadFile(filepath.Join(n.Root(), "tmp/count"))
			return strings.TrimSpace(string(count)) == strconv.Itoa(i)
		})
		stats, err := n.CodeDelayStats(t.Context(), "chdir 50")
		if err != nil {
			t.Fatal(err)
		}
		hits = append(hits, int(stats.Hits))
	}
	return fmt.Sprint(hits)
}
