package kv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/netns"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
	"brownout/kvserver"
)

// TestMain also lets the test binary run as kvserver.
func TestMain(m *testing.M) {
	needs.DefaultTier()
	if len(os.Args) > 1 && os.Args[1] == "kvserver" {
		if err := kvserver.Main(context.Background(), os.Args[2:], os.Stdout, os.Stderr); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	targettest.Main(m, Kind.Name, NewDialer())
}

var testLoad = plan.Load{
	Keys: 100, Dist: "uniform", ValueSize: 64, OfMax: 0.5, Clients: 8, Endpoints: "leader", Timeout: time.Second,
	Mix: []plan.Share{{Kind: "get", P: 0.4}, {Kind: "put", P: 0.3}, {Kind: "cas", P: 0.1}, {Kind: "append", P: 0.1}, {Kind: "delete", P: 0.1}},
}

// startInNamespace starts a fake server and a load generator in a new network namespace.
func startInNamespace(t *testing.T) (*fakeKV, *workload.Generator, workload.Spec) {
	t.Helper()
	needs.Host(t, needs.Root)
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	err = netns.Do(ns, func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		return netlink.LinkSetUp(lo)
	})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := netns.Listen(t.Context(), ns, "tcp", "127.0.0.1:6379")
	if err != nil {
		t.Fatal(err)
	}
	s := serveFakeKV(t, ln)
	dir := t.TempDir()
	g, err := workload.Start(t.Context(), "/proc/self/exe", ns, filepath.Join(dir, "load.log"), "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = g.Finish(ctx)
		select {
		case <-g.Done():
		case <-ctx.Done():
			t.Error("the load generator is still there")
		}
	})
	return s, g, workload.Spec{
		Load: testLoad, Seed: 7, Target: "kvserver",
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "127.0.0.1:6379"}},
		SpoolPath: filepath.Join(dir, "history.bin"), HistoryPath: filepath.Join(dir, "history.jsonl"),
	}
}

func readHistory(t *testing.T, path string) []history.Op {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ops, err := history.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return ops
}

func keyNames(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("k%d", i)
	}
	return out
}

func TestLiveLoadGeneratorCalibratesRunsAndWritesHistory(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	s, g, spec := startInNamespace(t)
	capacity, err := g.Calibrate(ctx, spec)
	maxRate := capacity.PerS
	if err != nil || maxRate <= 0 {
		t.Fatalf("calibrated %v/s, %v", maxRate, err)
	}
	spec.ClockZero = clock.MonotonicNow() + int64(50*time.Millisecond)
	spec.Rate, spec.End = min(max(maxRate/2, 50), 1000), 1200*time.Millisecond
	rep, err := g.Run(ctx, spec)
	if err != nil {
		t.Fatal(err)
	}
	if want := int64(spec.Rate * 1.2); rep.Offered < want/2 || rep.OK != rep.Offered || rep.Lateness.N != rep.Sent ||
		rep.SpoolBytes == 0 {
		t.Errorf("report = %+v, want some %d operations, all ok", rep, want)
	}
	if p := g.Progress(); p.OKPerS == 0 || p.P99 == 0 {
		t.Errorf("progress = %+v, want the last second's", p)
	}
	missing, err := g.FinalReads(ctx, spec, keyNames(100), 10*time.Second)
	if err != nil || len(missing) > 0 {
		t.Errorf("final reads: missing %v, %v", missing, err)
	}
	if err := g.Finish(ctx); err != nil {
		t.Fatal(err)
	}
	if err := g.Finish(ctx); err != nil {
		t.Errorf("finished twice: %v", err)
	}
	ops := readHistory(t, spec.HistoryPath)
	if len(ops) != int(rep.Sent)+100 {
		t.Errorf("history of %d operations, want %d and 100 final reads", len(ops), rep.Sent)
	}
	final := 0
	for i, op := range ops {
		if op.Phase == "final" {
			final++
			if got := s.values[op.Key]; (op.Result == nil && got != "") ||
				(op.Result != nil && *op.Result != (history.Padding{Size: 64}).Strip(got)) {
				t.Errorf("final read of %s = %v, the server has %q", op.Key, op.Result, got)
			}
		}
		if i > 0 && op.Call < ops[i-1].Call {
			t.Fatalf("line %d is out of order", i+1)
		}
		if op.Due < 0 || op.Due > op.Call || op.Node != "n1" {
			t.Fatalf("%+v", op)
		}
	}
	if final != 100 {
		t.Errorf("%d final reads, want 100", final)
	}
}

func TestCanceledLoadStillWritesItsHistory(t *testing.T) {
	s, g, spec := startInNamespace(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go func() { // cancels the load once it is under way
		defer cancel()
		for received := 0; received < 200 && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			s.mu.Lock()
			received = len(s.receivedCommands)
			s.mu.Unlock()
		}
	}()
	spec.ClockZero, spec.Rate, spec.End = clock.MonotonicNow(), 500, time.Hour
	rep, err := g.Run(ctx, spec)
	if err != nil || rep.OK == 0 {
		t.Fatalf("report = %+v, %v", rep, err)
	}
	if err := g.Finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	if ops := readHistory(t, spec.HistoryPath); int64(len(ops)) != rep.Sent+rep.Unsent {
		t.Errorf("history of %d operations, want %d", len(ops), rep.Sent+rep.Unsent)
	}
}

func TestKilledLoadGeneratorIsReportedAndItsHistoryRecovered(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	_, g, spec := startInNamespace(t)
	spec.ClockZero, spec.Rate, spec.End = clock.MonotonicNow(), 1000, time.Hour
	failed := make(chan error, 1)
	go func() {
		_, err := g.Run(ctx, spec)
		failed <- err
	}()
	for { // Wait until the spool holds enough operations to recover.
		if st, err := os.Stat(spec.SpoolPath); err == nil && st.Size() > 4000 {
			break
		}
		select {
		case <-ctx.Done():
			t.Fatal("no spool")
		case <-time.After(20 * time.Millisecond):
		}
	}
	if err := syscall.Kill(g.PID(), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := <-failed; !errors.Is(err, workload.ErrExited) || !strings.Contains(err.Error(), "killed") {
		t.Errorf("run = %v, want that the process was killed", err)
	}
	select {
	case <-g.Done():
	case <-ctx.Done():
		t.Fatal("Done was not closed")
	}
	if _, err := g.FinalReads(ctx, spec, keyNames(3), time.Second); !errors.Is(err, workload.ErrExited) {
		t.Errorf("final reads of a dead generator = %v", err)
	}
	if err := g.Finish(ctx); !errors.Is(err, workload.ErrExited) {
		t.Errorf("finish = %v, want that the process had ended", err)
	}
	ops := readHistory(t, spec.HistoryPath)
	done, lost := 0, 0
	for _, op := range ops {
		switch op.Outcome {
		case history.OK:
			done++
		case history.Unknown:
			lost++
		}
	}
	if done < 100 {
		t.Errorf("recovered %d operations and %d lost ones", done, lost)
	}
}

func TestLoadGeneratorRejectsInvalidSpec(t *testing.T) {
	_, g, spec := startInNamespace(t)
	for _, tt := range []struct {
		name   string
		change func(*workload.Spec)
		want   string
	}{
		{"no rate", func(s *workload.Spec) { s.Rate = 0 }, "rate: 0 is not positive"},
		{"no client for the target", func(s *workload.Spec) { s.Target = "etcd" }, `no client for "etcd"`},
		{"no clients", func(s *workload.Spec) { s.Load.Clients = 0 }, "clients: 0"},
		{"spool file cannot be created", func(s *workload.Spec) { s.SpoolPath = "/proc/none/x" }, "open spool"},
	} {
		bad := spec
		bad.Rate, bad.End = 100, time.Second
		tt.change(&bad)
		if _, err := g.Run(t.Context(), bad); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
