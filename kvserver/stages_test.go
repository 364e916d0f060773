package kvserver

import (
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/kvserver/kvload"
	"brownout/kvserver/stages/stagefile"
)

// TestRequestTraceListsEveryStageOfAWriteAndAReadInOrder follows one write and one read through the trace records of
// all nodes. Every stage must be present, in order.
func TestRequestTraceListsEveryStageOfAWriteAndAReadInOrder(t *testing.T) {
	dir := t.TempDir()
	file := func(id string) string { return filepath.Join(dir, id, "stages.bin") }
	k := startCluster(t, 3, func(c *Config) {
		disableTimeouts(c)
		c.Stages = file(c.ID)
	}, nil)
	lead := k.waitForLeader()
	c := k.dial(lead)
	for i := range 20 {
		c.mustReply("OK", "SET", fmt.Sprint("k", i), fmt.Sprint("v", i))
	}
	c.mustReply(`"v19"`, "GET", "k19")
	notes := map[string][]stagefile.Record{}
	read := func(id string) {
		f, err := os.Open(file(id))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		notes[id] = nil
		err = stagefile.Read(f, func(h *stagefile.Header, r *stagefile.Record) {
			if h.Node != id || len(h.Members) != 3 {
				t.Errorf("header %+v", h)
			}
			notes[id] = append(notes[id], *r)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the last write's answers in the leader's notes", func() bool {
		read(k.configs[lead].ID)
		own := notes[k.configs[lead].ID]
		last := slices.IndexFunc(own,
			func(r stagefile.Record) bool {
				return r.Kind == stagefile.Request && r.A == stagefile.Hash("k19", "v19")
			})
		if last < 0 {
			return false
		}
		acked := 0
		for _, r := range own {
			if r.Kind == stagefile.Send && r.A <= own[last].B && own[last].B <= r.B && r.T[stagefile.SendAcked] != 0 {
				acked++
			}
		}
		return acked >= 2
	})
	for i := range k.nodes {
		k.stop(i)
	}
	for _, conf := range k.configs {
		read(conf.ID)
	}
	leader := k.configs[lead].ID
	one := func(node, what string, is func(*stagefile.Record) bool) stagefile.Record {
		t.Helper()
		for i := range notes[node] {
			if r := &notes[node][i]; is(r) {
				return *r
			}
		}
		t.Fatalf("%s noted no %s", node, what)
		return stagefile.Record{}
	}
	rising := func(what string, times ...int64) {
		t.Helper()
		for i, at := range times {
			if at == 0 || (i > 0 && at < times[i-1]) {
				t.Errorf("%s: stages at %v", what, times)
				return
			}
		}
	}
	put := one(leader, "write",
		func(r *stagefile.Record) bool {
			return r.Kind == stagefile.Request && r.A == stagefile.Hash("k19", "v19")
		})
	index := put.B
	holds := func(kind stagefile.Kind) func(*stagefile.Record) bool {
		return func(r *stagefile.Record) bool { return r.Kind == kind && r.A <= index && index <= r.B }
	}
	rising("write", put.T[stagefile.Received], put.T[stagefile.Parsed], put.T[stagefile.Queued], put.T[stagefile.Proposed],
		put.T[stagefile.Answered], put.T[stagefile.Encoding], put.T[stagefile.Sent])
	coded := one(leader, "encode", holds(stagefile.Encode))
	if coded.T[stagefile.EncodeBegun] != put.T[stagefile.Proposed] || coded.N == 0 {
		t.Errorf("encoded at %v, %d bytes; proposed at %d", coded.T, coded.N, put.T[stagefile.Proposed])
	}
	own := one(leader, "store", holds(stagefile.Store))
	rising("leader's log", append([]int64{put.T[stagefile.Proposed], coded.T[stagefile.EncodeDone]},
		own.T[:stagefile.StoreDone+1]...)...)
	applied := one(leader, "apply", holds(stagefile.Apply))
	rising("apply", own.T[stagefile.StoreDone], applied.T[stagefile.ApplyBegun], applied.T[stagefile.ApplyDecoded],
		applied.T[stagefile.ApplyLocked], applied.T[stagefile.ApplyDone], put.T[stagefile.Answered])
	acked := 0
	for i, conf := range k.configs {
		if conf.ID == leader {
			continue
		}
		got := one(conf.ID, "receive", holds(stagefile.Receive))
		kept := one(conf.ID, "store", holds(stagefile.Store))
		rising(conf.ID+"'s part", got.T[stagefile.ReceiveBegun], got.T[stagefile.ReceiveDecoded], kept.T[stagefile.StoreBegun],
			kept.T[stagefile.StoreCoded], kept.T[stagefile.StoreWritten], kept.T[stagefile.StoreSynced],
			kept.T[stagefile.StoreDone], got.T[stagefile.ReceiveAnswered])
		if int(got.Peer) != lead {
			t.Errorf("%s had it from member %d, want %d", conf.ID, got.Peer, lead)
		}
		sent := one(leader, "send to "+conf.ID, func(r *stagefile.Record) bool {
			return holds(stagefile.Send)(r) && int(r.Peer) == i && r.T[stagefile.SendAcked] != 0
		})
		rising("there and back", sent.T[stagefile.SendBegun], got.T[stagefile.ReceiveBegun], kept.T[stagefile.StoreDone],
			sent.T[stagefile.SendAcked])
		if sent.T[stagefile.SendAcked] <= applied.T[stagefile.ApplyBegun] {
			acked++
		}
	}
	if acked == 0 {
		t.Error("applied before any follower had answered")
	}
	get := one(leader, "read",
		func(r *stagefile.Record) bool { return r.Kind == stagefile.Request && r.A == stagefile.Hash("k19", "") })
	rising("read", get.T[:stagefile.Sent+1]...)
	if get.B != 0 {
		t.Errorf("a read has entry %d", get.B)
	}
}

// BenchmarkNotes measures the overhead of trace records on writes. It compares clusters with and without tracing in
// alternating time slices of one run. One cluster can be a few percent faster than the next by chance, so it reports
// the median over pairs of fresh clusters, with its 95 % confidence interval. Detecting a 2 % difference takes about 20
// pairs (-benchtime 24x).
func BenchmarkNotes(b *testing.B) {
	const commandsPerTurn = 10_000 // number of commands that a cluster runs before the other cluster's turn
	value := strings.Repeat("v", benchValueBytes)
	put := func(b []byte, i int64) []byte { return kvload.Append(b, "SET", benchKey(i), value) }
	runSlice := func(k *testCluster, lines []net.Conn, count int64) (cpu, elapsed time.Duration) {
		before := k.cpuTimes()
		start := time.Now()
		if _, err := kvload.Run(kvload.Spec{Conns: lines, Clients: 100, Count: count, Command: put, Want: "+OK"}); err != nil {
			b.Fatal(err)
		}
		elapsed = time.Since(start)
		for i, after := range k.cpuTimes() {
			cpu += after - before[i]
		}
		return cpu, elapsed
	}
	var cpus, times []float64
	for pair := 0; b.Loop(); pair++ {
		var used, took [2]time.Duration // index 0 is the cluster without tracing, index 1 the one with tracing
		var k [2]*testCluster
		var conns [2][]net.Conn
		for i := range 2 {
			traced := (pair + i) % 2 // alternate which cluster starts first
			dir := b.TempDir()
			k[traced] = startProcesses(b, 3, func(c *Config) {
				if traced == 1 {
					c.Stages = filepath.Join(dir, c.ID)
				}
			})
			conns[traced] = k[traced].dialLeader(b, benchConns)
			runSlice(k[traced], conns[traced], commandsPerTurn)
		}
		// Alternate between the clusters symmetrically, so that drift in the host's speed affects both equally.
		for _, traced := range []int{0, 1, 1, 0, 0, 1, 1, 0} {
			cpu, elapsed := runSlice(k[traced], conns[traced], commandsPerTurn)
			used[traced] += cpu
			took[traced] += elapsed
		}
		cpus = append(cpus, 100*(float64(used[1])/float64(used[0])-1))
		times = append(times, 100*(float64(took[1])/float64(took[0])-1))
		for i := range k {
			kvload.Close(conns[i])
			for n := range k[i].procs {
				k[i].kill(n)
			}
		}
	}
	for _, m := range []struct {
		unit string
		x    []float64
	}{{"cpu-%", cpus}, {"time-%", times}} {
		low, mid, high := medianWithConfidenceInterval(m.x)
		b.ReportMetric(mid, m.unit)
		b.ReportMetric(low, m.unit+"-from")
		b.ReportMetric(high, m.unit+"-to")
	}
	b.ReportMetric(0, "ns/op")
}

// medianWithConfidenceInterval sorts x, and returns its median and the bounds of its 95 % confidence interval. The
// bounds are the order statistics that the sign test gives, or the extremes if there are too few values.
func medianWithConfidenceInterval(x []float64) (low, mid, high float64) {
	slices.Sort(x)
	n := len(x)
	// tail is the probability that at most `below` values are less than the true median.
	below, tail := 0, math.Pow(0.5, float64(n))
	for p := tail; ; below++ {
		p *= float64(n-below) / float64(below+1)
		if tail+p > 0.025 {
			break
		}
		tail += p
	}
	return x[below], x[n/2], x[n-1-below]
}

// dialLeader opens n connections to the leader.
func (tc *testCluster) dialLeader(b *testing.B, n int) []net.Conn {
	addr := tc.configs[tc.waitForLeaderProcess()].Client
	conns, err := kvload.Dial(n, func() (net.Conn, error) { return net.Dial("tcp", addr) })
	if err != nil {
		b.Fatal(err)
	}
	return conns
}
