package faults_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

const memoryTestLimit = int64(128 << 20)

func TestAccuracyMemoryLimitAgreesWithTheCgroupsPeak(t *testing.T) {
	needs.QuietHost(t)
	for _, readers := range []int{1, 16} {
		t.Run(fmt.Sprint(readers, " readers"), func(t *testing.T) {
			bench, n := startIdleMemoryNode(t)
			d := faults.Dose{"limit_bytes": memoryTestLimit}
			m := newMeterWithBaseline(t.Context(), t, bench, "memory.limit", siteN1, d)
			defer injectOnN1(t, bench, "memory.limit", "cgroup2 cgroup1", d)()

			script := fmt.Sprintf("for i in $(seq %d); do truncate -s %d /data/$i; cksum /data/$i & done; wait",
				readers, 2*memoryTestLimit/int64(readers))
			if _, err := n.Exec(t.Context(), "sh", "-c", script); err != nil {
				t.Fatal(err)
			}

			r := awaitMeasureResult(t, m, d, 100*time.Millisecond, measureResult.isConclusive)
			if peak := readMemoryPeak(t, n); !r.Yes || math.Abs(r.value("bytes")/float64(peak)-1) > 0.02 {
				t.Errorf("the kernel's peak is %d bytes; verified %t: %s", peak, r.Yes, r.Why)
			}
		})
	}
}

func TestAccuracyMemoryMetersLeaveTheMemoryToTheNode(t *testing.T) {
	needs.QuietHost(t)
	bench, n := startIdleMemoryNode(t)
	before := readMemoryPeak(t, n)

	d := faults.Dose{"limit_bytes": memoryTestLimit}
	newMeterWithBaseline(t.Context(), t, bench, "memory.stall", siteN1, faults.Dose{"length_ns": 2000 * ms})
	m := newMeterWithBaseline(t.Context(), t, bench, "memory.limit", siteN1, d)
	heal := injectOnN1(t, bench, "memory.limit", "cgroup2 cgroup1", d)
	r := awaitMeasureResult(t, m, d, 500*time.Millisecond, measureResult.isConclusive)
	if r.Values[run.LimitReachedKey] != false {
		t.Errorf("an idle node reached the limit: %s", r.Why)
	}
	heal()
	awaitHealed(t, m)

	used := readMemoryPeak(t, n) - before
	t.Logf("the meters used %d KiB", used>>10)
	if used > memoryTestLimit/50 {
		t.Error("that is more than 2 % of the limit")
	}
}

func startIdleMemoryNode(t *testing.T) (faults.Bench, *cluster.Node) {
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) {
		cfg.Target = scriptTarget{script: "exec sleep 600"}
		cfg.Dir = needs.DiskDir(t)
		cfg.Disk = cluster.DiskPlain
	})
	return faults.NewBench(faults.Bed{Cluster: c}), c.Nodes()[0]
}

// readMemoryPeak returns the kernel's record of a node's highest usage, which no meter reads.
func readMemoryPeak(t *testing.T, n *cluster.Node) int64 {
	dir, version, err := n.Group().Dir("memory")
	needs.Supported(t, err)
	file := filepath.Join(dir, map[int]string{1: "memory.max_usage_in_bytes", 2: "memory.peak"}[version])
	needs.Host(t, needs.File(file))

	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	peak, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return peak
}
