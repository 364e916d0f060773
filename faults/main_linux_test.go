package faults_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
	"brownout/internal/target/kv"
	"brownout/internal/undo"
	"brownout/kvserver"
)

// TestMain lets the test binary be re-executed as each of brownout's helper processes.
func TestMain(m *testing.M) {
	needs.DefaultTier()
	if code, isHelper := faults.RunHelper(os.Args); isHelper {
		os.Exit(code)
	}
	if len(os.Args) > 1 {
		switch args := os.Args[2:]; os.Args[1] {
		case "_ok":
			os.Exit(okTargetMain())
		case "_garbage":
			garbageMain()
		case "_steps":
			os.Exit(stepTargetMain(args[0]))
		case "kvserver":
			if err := kvserver.Main(context.Background(), args, os.Stdout, os.Stderr); err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
			os.Exit(0)
		}
	}
	// Parallel tests mostly wait, each on a cluster of its own, so run more of them than there are CPUs.
	if err := flag.Set("test.parallel", strconv.Itoa(min(4*runtime.NumCPU(), 16))); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// slowReadyTimeout is the time that a node gets to become ready, long enough for an emulated machine on a busy host.
const slowReadyTimeout = 90 * time.Second

var clusterCounter atomic.Int64

// startCluster starts a kvserver cluster, and stops it when the test ends.
func startCluster(t *testing.T, nodes int) *cluster.Cluster {
	t.Helper()
	return startClusterWith(t, nodes, nil)
}

// startClusterOnDisk is like startCluster, but keeps the nodes' data on a disk. The faults that fill the page cache or
// compete for the disk need one.
func startClusterOnDisk(t *testing.T, nodes int) *cluster.Cluster {
	t.Helper()
	return startClusterWith(t, nodes, nil, func(cfg *cluster.Config) { cfg.Dir = needs.DiskDir(t) })
}

// startClusterWith is like startCluster, with settings for kvserver and with functions that modify the cluster's
// configuration.
func startClusterWith(
	t testing.TB, nodes int, settings map[string]string, change ...func(*cluster.Config),
) *cluster.Cluster {
	t.Helper()
	needs.Host(t, needs.Root)
	kv, err := kv.New(settings)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	journal, err := undo.CreateJournal(filepath.Join(dir, "cleanup.json"), undo.Revert)
	if err != nil {
		t.Fatal(err)
	}
	cfg := cluster.Config{
		ID: fmt.Sprintf("ft%dx%d", os.Getpid(), clusterCounter.Add(1)), Dir: dir, Nodes: nodes, Target: kv,
		Journal: journal, Ready: slowReadyTimeout,
	}
	for _, f := range change {
		f(&cfg)
	}
	c, err := cluster.Up(t.Context(), cfg)
	needs.Supported(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if err := errors.Join(c.Down(ctx), journal.Unwind()); err != nil {
			t.Error(err)
		}
	})
	return c
}

func withCache(cfg *cluster.Config) { cfg.Cache = true }

func withOKTarget(cfg *cluster.Config) { cfg.Target = okTarget{} }

func withNewAddresses(cfg *cluster.Config) {
	cfg.NewAddresses = true
	cfg.DNS = true
}

func withLoopDevice(cfg *cluster.Config) {
	cfg.Disk = cluster.DiskPlain
	cfg.Loop = true
}

func withBlock(fileSystem string) func(*cluster.Config) {
	return func(cfg *cluster.Config) { cfg.Block = fileSystem }
}

// startPingLoad keeps a node busy with clients that send PING as fast as they can, until the test ends.
func startPingLoad(t *testing.T, c *cluster.Cluster, node string) {
	startCommandLoad(t, c, node, 4, "*1\r\n$4\r\nPING\r\n")
}

// startCommandLoad starts clients that repeatedly send one command to a node, until the test ends.
func startCommandLoad(t *testing.T, c *cluster.Cluster, node string, clients int, command string) {
	n, _ := c.Node(node)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for range clients {
		conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", net.JoinHostPort(n.IP4().String(), "6379"))
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			buf := make([]byte, 64)
			for {
				if _, err := conn.Write([]byte(command)); err != nil {
					return
				}
				if _, err := conn.Read(buf); err != nil {
					return
				}
			}
		})
	}
	t.Cleanup(func() { cancel(); wg.Wait() })
}

const ms = int64(time.Millisecond)

var siteN1 = faults.Site{Nodes: []string{"n1"}}

func linkSite(from, to string) faults.Site {
	return faults.Site{Links: []faults.Link{{From: from, To: to}}}
}

var needsTwoCPUs = needs.Need{Name: "two CPUs", Check: func() string {
	if faults.NumUsableCPUs() < 2 {
		return "this host has one"
	}
	return ""
}}

var needsNoRaceDetector = needs.Need{Name: "GC pauses", Check: func() string {
	if raceEnabled {
		return "the target is built with the race detector"
	}
	return ""
}}
