package faults_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/stats"
)

// startDelayNode starts an idle node with the given disk, which holds a file for fio.
func startDelayNode(tb testing.TB, disk cluster.Disk) *cluster.Cluster {
	tb.Helper()
	needs.Host(tb, needs.Program("fio"))
	c := startNodeWithDisk(tb, disk, needs.DiskDir(tb))
	// Larger writes would create huge pages in the cache, and an msync would then write a whole one each time.
	runDelayFio(tb, c, "--rw=write --bs=4k --end_fsync=1")
	return c
}

// startNodeWithDisk starts an idle node whose disk is below dir.
func startNodeWithDisk(tb testing.TB, disk cluster.Disk, dir string) *cluster.Cluster {
	tb.Helper()
	return startClusterWith(tb, 1, nil, withOKTarget, func(cfg *cluster.Config) {
		cfg.Dir = dir
		cfg.Disk = disk.Disk
		cfg.Passthrough = disk.Passthrough
		cfg.Trap = disk.Trap
		cfg.Keep = disk.Keep
	})
}

// runDelayFio runs fio on one file of the node, and returns its reads and writes per second.
func runDelayFio(tb testing.TB, c *cluster.Cluster, options string) float64 {
	tb.Helper()
	const common = "fio --name=job --filename=/data/file --size=16m --thread --group_reporting --output-format=json " +
		"--clocksource=clock_gettime --invalidate=0 "
	result, err := c.Nodes()[0].Exec(tb.Context(), strings.Fields(common+options)...)
	if err != nil {
		tb.Fatal(err)
	}

	var report struct {
		Jobs []struct{ Read, Write struct{ IOPS float64 } }
	}
	if err := json.Unmarshal(result.Stdout, &report); err != nil || len(report.Jobs) != 1 {
		tb.Fatalf("fio %s: %v\n%s", options, err, result.Tail)
	}
	return report.Jobs[0].Read.IOPS + report.Jobs[0].Write.IOPS
}

func disksForDelay(op, provider string) cluster.Disk {
	return faults.Needs([]plan.Fault{{Kind: "disk.delay", Provider: provider, Params: plan.Params{"op": op}}})
}

// By Little's law, the operations in flight divided by fio's rate give the mean latency, wherever they waited.
func TestAccuracyDiskDelayAddsOnlyLatencyToFio(t *testing.T) {
	needs.QuietHost(t)
	const delay = 25 * time.Millisecond
	const syncs = "--rw=randwrite --fdatasync=1 --numjobs="
	const msyncs = "--ioengine=mmap " + syncs
	withJournal := cluster.Disk{Disk: cluster.DiskSlowFS, Keep: &faultfs.Keep{}}
	for _, tt := range []struct {
		name, op, provider string
		disk               cluster.Disk
		jobs               []string // each ends with the option for the operations in flight
	}{
		{"fsync", "fsync", "fuse", disksForDelay("fsync", ""), []string{
			syncs, msyncs, "--rw=randwrite --sync=dsync --numjobs=",
		}},
		{"fsync by seccomp", "fsync", "seccomp", disksForDelay("fsync", "seccomp"), []string{syncs, msyncs}},
		{"fsync before a power loss", "fsync", "fuse", withJournal, []string{
			syncs, "--rw=randwrite --direct=1 --sync=dsync --ioengine=libaio --iodepth=",
		}},
		{"write", "write", "fuse", disksForDelay("write", ""), directDelayJobs("randwrite")},
		{"read", "read", "fuse", disksForDelay("read", ""), directDelayJobs("randread")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := startDelayNode(t, tt.disk)
			dose := faults.Dose{"op": tt.op, "add_ns": int64(delay)}
			heal := injectOnN1(t, faults.NewBench(faults.Bed{Cluster: c}), "disk.delay", tt.provider, dose)
			defer heal()

			for _, job := range tt.jobs {
				for _, inFlight := range []int{1, 16} {
					rate := runDelayFio(t, c, fmt.Sprint("--time_based --runtime=600ms ", job, inFlight))
					latency := time.Duration(float64(inFlight) / rate * float64(time.Second))
					t.Logf("%s%d: %v", job, inFlight, latency)
					if latency < delay*95/100 || latency > delay*115/100 {
						t.Errorf("%s%d: an operation takes %v under a delay of %v", job, inFlight, latency, delay)
					}
				}
			}
		})
	}
}

func directDelayJobs(pattern string) []string {
	direct := "--direct=1 --rw=" + pattern
	return []string{
		direct + " --numjobs=", direct + " --ioengine=libaio --iodepth=", direct + " --ioengine=io_uring --iodepth=",
	}
}

// BenchmarkSharedLog measures eight threads that write and sync one file before a planned disk.delay, as a ratio to
// their rate on a plain disk.
func BenchmarkSharedLog(b *testing.B) {
	const job = "--time_based --runtime=500ms --rw=write --fdatasync=1 --numjobs=8"
	plain := startDelayNode(b, cluster.Disk{Disk: cluster.DiskPlain})
	planned := map[string]*cluster.Cluster{
		"fuse-ratio":    startDelayNode(b, disksForDelay("fsync", "")),
		"seccomp-ratio": startDelayNode(b, disksForDelay("fsync", "seccomp")),
	}

	rounds := map[string][]float64{}
	for b.Loop() {
		plainRate := runDelayFio(b, plain, job)
		rounds["plain/s"] = append(rounds["plain/s"], plainRate)
		for name, c := range planned {
			rounds[name] = append(rounds[name], runDelayFio(b, c, job)/plainRate)
		}
	}
	for name, all := range rounds {
		b.ReportMetric(stats.Median(all), name)
	}
	b.ReportMetric(0, "ns/op")
}
