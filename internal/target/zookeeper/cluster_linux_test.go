package zookeeper

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/checker"
	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/undo"
	"brownout/internal/wire"
	"brownout/internal/workload"
)

// TestMain lets the test's own program be the helpers that a cluster starts.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 {
		switch args := os.Args[2:]; os.Args[1] {
		case "_load":
			os.Exit(workload.Serve(func(string) (workload.Dialer, error) { return NewDialer(), nil }))
		case "_init":
			os.Exit(cluster.InitMain(args))
		case "_reaper":
			os.Exit(cluster.ReaperMain(args))
		case "_wire":
			os.Exit(wire.Main(args))
		}
	}
	os.Exit(m.Run())
}

// A real ensemble loses its leader under load. What its clients saw must be linearizable, and
// the collector's log of every life must have been read.
func TestEnsembleThatLosesItsLeader(t *testing.T) {
	needs.Host(t, needs.Root, installed)
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	opened, err := Open(plan.Target{Config: map[string]string{"heap": "67108864", "gc": "serial"}}, "")
	if err != nil {
		t.Fatal(err)
	}
	target := opened.(*Target)
	dir, id := t.TempDir(), fmt.Sprintf("tz%d", os.Getpid())
	journal, err := undo.Create(filepath.Join(dir, run.CleanupFile), undo.Revert)
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Up(ctx, cluster.Config{ID: id, Dir: dir, Nodes: 3, Target: target, Journal: journal})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		down, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := c.Down(down); err != nil {
			t.Error(err)
		}
		if err := journal.Unwind(); err != nil {
			t.Error(err)
		}
	})
	load, err := workload.Start(ctx, "/proc/self/exe", c.ClientNetNS(), filepath.Join(dir, "load.log"), id)
	if err != nil {
		t.Fatal(err)
	}
	protocol, options := target.Protocol()
	spec := workload.Spec{
		Load: plan.Load{
			Keys: 20, Dist: "uniform", ValueSize: 64, OfMax: 0.5, Clients: 8, Endpoints: "leader", Timeout: time.Second,
			Mix: []plan.Share{{Kind: "get", P: 0.4}, {Kind: "put", P: 0.3}, {Kind: "cas", P: 0.1}, {Kind: "append", P: 0.1}, {Kind: "delete", P: 0.1}},
		},
		Seed: 3, Target: protocol, Options: options, Rate: 100,
		Spool: filepath.Join(dir, run.SpoolFile), History: filepath.Join(dir, run.HistoryFile),
	}
	for _, n := range c.Nodes() {
		spec.Endpoints = append(spec.Endpoints, workload.Endpoint{Node: n.Name(), Addr: net.JoinHostPort(n.IP4().String(), strconv.Itoa(clientPort))})
	}
	spec.Zero, spec.End = clock.Raw()+int64(50*time.Millisecond), 5*time.Second
	var wg sync.WaitGroup
	wg.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * time.Second):
		}
		leader, ok := c.Node(c.Leaders()[0])
		if !ok {
			t.Error("nobody leads")
			return
		}
		if err := leader.Kill(ctx, syscall.SIGKILL); err != nil {
			t.Error(err)
		}
		if err := leader.Start(ctx); err != nil { // with the data of its first life
			t.Error(err)
		}
	})
	rep, err := load.Run(ctx, spec)
	wg.Wait()
	if err != nil || rep.OK < rep.Offered/4 {
		t.Errorf("load: %+v, %v", rep, err)
	}
	if err := c.WaitReady(ctx); err != nil {
		t.Error(err)
	}
	keys := make([]string, 20)
	for i := range keys {
		keys[i] = fmt.Sprint("k", i)
	}
	if missing, err := load.FinalReads(ctx, spec, keys, 20*time.Second); err != nil || len(missing) > 0 {
		t.Errorf("final reads: missing %v, %v", missing, err)
	}
	lives := 0
	for _, n := range c.Nodes() {
		lives += n.Lives()
		v, err := target.Metrics(ctx, n)
		if err != nil || v[run.ZKTransactions] == 0 || v[run.ZKEpoch] != 2 || v["other_pause_count"]+v["gc_pause_count"] == 0 {
			t.Errorf("%s: %v, %v", n.Name(), v, err)
		}
	}
	if lives != 4 {
		t.Errorf("%d lives of 3 nodes, one of which was killed", lives)
	}
	if err := load.Finish(ctx); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(spec.History)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ops, err := history.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	res, err := checker.Check(ctx, ops, checker.Options{})
	t.Logf("%+v; %s, %d operations, %+v", rep, res.Verdict, res.Ops, res.Counts)
	if err != nil || res.Verdict != checker.OK || res.Counts.Reads == 0 {
		t.Errorf("%s %s, %v: %+v", res.Verdict, res.Why, err, res.Conflicts)
	}
}
