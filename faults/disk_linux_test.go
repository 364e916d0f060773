package faults_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/sys/netns"
)

// A node on which every disk operation hangs must be killable, and must restart once its disk has healed.
func TestLiveNodeWithAHungDiskCanBeKilledAndRestarted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Nodes: []string{"n1"}}
	n, _ := c.Node("n1")
	hang, err := bench.Source("disk.hang", "fuse").Inject(t.Context(), site, faults.Dose{"op": "all"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	go func() { _, _ = setKey(ctx, c, n, "k", "v") }() // the call returns when the node is killed
	awaitBlockedDiskOp(ctx, t, n)
	dead, err := bench.Source("process.kill", "signal").Inject(ctx, site, faults.Dose{})
	if err != nil {
		t.Fatalf("kill a node that hangs: %v", err)
	}
	if err := hang.Heal(ctx); err != nil {
		t.Error(err)
	}
	if err := dead.Heal(ctx); err != nil {
		t.Error(err)
	}
}

// awaitBlockedDiskOp returns once a disk fault is blocking an operation of the node.
func awaitBlockedDiskOp(ctx context.Context, t *testing.T, n *cluster.Node) {
	t.Helper()
	for ; ; time.Sleep(time.Millisecond) {
		st, err := n.DiskStats(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if st.Waiting > 0 {
			return
		}
	}
}

// setKey sets a key on a node and reports whether the write was acknowledged.
func setKey(ctx context.Context, c *cluster.Cluster, n *cluster.Node, key, value string) (bool, error) {
	reply, err := sendCommand(ctx, c, n, "SET", key, value)
	return err == nil && strings.HasPrefix(reply, "+"), err
}

// sendCommand sends one command to a node on a new connection, and returns the reply.
func sendCommand(ctx context.Context, c *cluster.Cluster, n *cluster.Node, args ...string) (string, error) {
	conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", net.JoinHostPort(n.IP4().String(), "6379"))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return roundTrip(conn, bufio.NewReader(conn), args...)
}

// roundTrip writes one RESP command to conn. It returns the reply's first line or, for a bulk string, the line with its
// value.
func roundTrip(conn net.Conn, r *bufio.Reader, args ...string) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, w := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := conn.Write([]byte(b.String())); err != nil {
		return "", err
	}
	line, err := r.ReadString('\n')
	if err != nil || !strings.HasPrefix(line, "$") || strings.HasPrefix(line, "$-1") {
		return line, err
	}
	return r.ReadString('\n')
}

// This test cuts the power of a node under write load, and then reads back every write that the node acknowledged.
// Writes must be lost only if the store keeps its log in memory, or if its fsync has no effect.
func TestLivePowerLossLosesOnlyUnsyncedWrites(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		log, provider string
		lie           bool
		wantLoss      bool
		names         string // the fault's parameter "names"; with "synced" the node also takes frequent snapshots
	}{
		{"wal", "fuse", false, false, ""},
		{"wal", "fuse", false, false, "synced"},
		{"bolt", "fuse", false, false, ""},
		{"memory", "fuse", false, true, ""},
		{"wal", "fuse", true, true, ""},
		{"bolt", "fuse", true, true, ""},
		{"wal", "ext4", false, false, ""},
		{"memory", "ext4", false, true, ""},
	} {
		t.Run(fmt.Sprintf("%s by %s, fsync lies %v %s", tt.log, tt.provider, tt.lie, tt.names), func(t *testing.T) {
			t.Parallel()
			if tt.provider == "ext4" {
				needs.Host(t, needs.Root, needsLoopDevice)
			}
			config := map[string]string{"log": tt.log, "timeout": "1m"}
			if tt.names != "" { // frequent snapshots make the node remove old entries from its log
				maps.Copy(config, map[string]string{"snapshot_threshold": "10", "snapshot_interval": "5ms", "trailing_logs": "1"})
			}
			c := startClusterWith(t, 1, config, func(cfg *cluster.Config) {
				if cfg.Loop = tt.provider == "ext4"; cfg.Loop {
					cfg.Disk = cluster.DiskPlain
				}
			})
			n, _ := c.Node("n1")
			p := faults.NewBench(faults.Bed{Cluster: c}).Source("power.loss", tt.provider)
			if err := p.Probe(t.Context()); err != nil {
				t.Fatal(err)
			}
			if tt.names != "" {
				if err := n.KeepForLoss(t.Context(), faultfs.Keep{Names: true}); err != nil {
					t.Fatal(err)
				}
			}
			if tt.lie {
				if err := n.SetDisk(t.Context(), faultfs.Rules{Lie: true}); err != nil {
					t.Fatal(err)
				}
			}
			acked := map[string]string{}
			lost := 0
			for round := range 3 {
				maps.Copy(acked, writeUntilPowerLoss(t, c, n, p, faults.Dose{"names": tt.names}, round))
				lost += countLostWrites(t, c, n, acked)
			}
			if len(acked) < 50 {
				t.Errorf("only %d writes were acknowledged: the test has not tried hard", len(acked))
			}
			t.Logf("%d of %d acknowledged writes lost", lost, len(acked))
			if (lost > 0) != tt.wantLoss {
				t.Errorf("%d of %d acknowledged writes lost, want some: %v", lost, len(acked), tt.wantLoss)
			}
		})
	}
}

// writeUntilPowerLoss writes with several clients and then cuts the node's power. It returns the acknowledged writes
// once the node has restarted.
func writeUntilPowerLoss(
	t *testing.T, c *cluster.Cluster, n *cluster.Node, p faults.Provider, d faults.Dose, round int,
) map[string]string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	acked := map[string]string{}
	enough := make(chan struct{})
	writing, hangUp := context.WithCancel(ctx)
	defer hangUp()
	for w := range 4 {
		conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", net.JoinHostPort(n.IP4().String(), "6379"))
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(writing, func() { conn.Close() })()
			r := bufio.NewReader(conn)
			for i := 0; ; i++ {
				key, value := fmt.Sprintf("k%d.%d.%d", round, w, i), fmt.Sprint(i)
				reply, err := roundTrip(conn, r, "SET", key, value)
				if err != nil || !strings.HasPrefix(reply, "+") {
					return
				}
				mu.Lock()
				acked[key] = value
				if len(acked) == 40+17*round {
					close(enough)
				}
				mu.Unlock()
			}
		})
	}
	select {
	case <-enough:
	case <-ctx.Done():
		t.Fatal("no writes")
	}
	inj, err := p.Inject(ctx, faults.Site{Nodes: []string{n.Name()}}, d)
	if err != nil {
		t.Fatal(err)
	}
	hangUp() // a node without power does not close its connections
	wg.Wait()
	if err := inj.Heal(ctx); err != nil {
		t.Fatal(err)
	}
	return acked
}

// countLostWrites returns how many of the acknowledged writes cannot be read back from the node.
func countLostWrites(t *testing.T, c *cluster.Cluster, n *cluster.Node, acked map[string]string) (lost int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", net.JoinHostPort(n.IP4().String(), "6379"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	r := bufio.NewReader(conn)
	for _, key := range slices.Sorted(maps.Keys(acked)) {
		got, err := roundTrip(conn, r, "GET", key)
		if err != nil {
			t.Fatal(err)
		}
		if strings.TrimSpace(got) != acked[key] {
			lost++
		}
	}
	return lost
}

// Providers must validate a fault's parameters themselves, because not every fault comes through the scenario parser.
func TestLiveDiskFaultsWithInvalidParametersAreRejected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		kind   string
		params faults.Dose
		want   string
	}{
		{"disk.delay", faults.Dose{"op": "fsync"}, "the delay must be above 0"},
		{"disk.delay", faults.Dose{"op": "fsync", "add_ns": 61_000 * ms}, "0s..1m0s"},
		{"disk.delay", faults.Dose{"op": "fsync", "trace": "5ms, 2h"}, "0s..1m0s"},
		{"disk.delay", faults.Dose{"op": "seek", "add_ns": 5 * ms}, "unknown operation class"},
		{"disk.rate", faults.Dose{"op": "all", "limit_bytes_per_s": int64(0)}, "above 0"},
		{"disk.iops", faults.Dose{"op": "all", "limit": int64(-1)}, "above 0"},
		{"disk.error", faults.Dose{"op": "fsync", "errno": "EPERM", "percent": 5.0}, "is not EIO"},
		{"disk.error", faults.Dose{"op": "fsync", "errno": "EIO"}, "either percent or after"},
		{"disk.error", faults.Dose{"op": "fsync", "errno": "EIO", "percent": 120.0}, "share 1.2"},
		{"disk.full", faults.Dose{"free_bytes": int64(-5)}, "-5 bytes"},
	} {
		inj, err := bench.Source(tt.kind, "fuse").Inject(t.Context(), faults.Site{Nodes: []string{"n1"}}, tt.params)
		if err == nil {
			err = errors.Join(errors.New("it was injected"), inj.Heal(t.Context()))
		}
		if !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %v: %v; want %q in it", tt.kind, tt.params, err, tt.want)
		}
	}
}

// After a power loss, brownout remounts the disk with the disk fault still active. The meter must not mistake that for
// an external removal of the fault.
func TestLiveDiskFaultStaysActiveAcrossAPowerLoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Nodes: []string{"n1"}}
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	defer cancel()
	power := bench.Source("power.loss", "fuse")
	if err := power.Probe(ctx); err != nil {
		t.Fatal(err)
	}
	params := faults.Dose{"op": "fsync", "add_ns": 40 * ms}
	m := newMeterWithBaseline(ctx, t, bench, "disk.delay", site, params)
	slow, err := bench.Source("disk.delay", "fuse").Inject(ctx, site, params)
	if err != nil {
		t.Fatal(err)
	}
	watch, ok := m.(interface {
		Undone(context.Context, faults.Dose) string
	})
	if !ok {
		t.Fatal("nobody watches the disk")
	}
	for range 2 {
		if why := watch.Undone(ctx, params); why != "" {
			t.Errorf("undone: %s", why)
		}
		lost, err := power.Inject(ctx, site, faults.Dose{"restart_ns": 50 * ms})
		if err != nil {
			t.Fatal(err)
		}
		if why := watch.Undone(ctx, params); why != "" {
			t.Errorf("after a power loss: undone: %s", why)
		}
		if err := lost.Heal(ctx); err != nil {
			t.Fatal(err)
		}
		awaitMeasureResult(t, m, params, 300*time.Millisecond, showsEffect("disk.delay"))
	}
	if err := slow.Heal(ctx); err != nil {
		t.Error(err)
	}
	awaitHealed(t, m)
}
