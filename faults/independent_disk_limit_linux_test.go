package faults_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
)

// fio must get the whole limit while the meter runs, and the meter must report what fio got.
func TestAccuracyDiskLimitsAgreeWithFio(t *testing.T) {
	needs.QuietHost(t)
	for providers, disk := range map[string]func(*cluster.Config){
		"fuse":                  func(*cluster.Config) {},
		"io.max blkio.throttle": withLoopDevice,
	} {
		t.Run(providers, func(t *testing.T) {
			bench := startDiskLimitNode(t, disk)
			for _, limit := range diskLimitCases {
				for _, depth := range []int{1, 16} {
					t.Run(fmt.Sprint(limit.kind, " depth ", depth), func(t *testing.T) {
						limit.checkFault(t, bench, providers, depth)
					})
				}
			}
		})
	}
}

func TestAccuracyDiskResourcesAgreeWithFio(t *testing.T) {
	needs.QuietHost(t)
	for _, limit := range diskLimitCases {
		t.Run(limit.kind, func(t *testing.T) {
			bench := startDiskLimitNode(t, func(cfg *cluster.Config) {
				cfg.Resources = plan.ResourceMap{plan.AllNodes: limit.resource}
			})

			// The probe of a planned fault must not spend the resource either.
			newMeterWithBaseline(t.Context(), t, bench, limit.kind, siteN1, limit.dose())
			for _, depth := range []int{1, 16} {
				limit.checkRate(t, "fio", limit.runFio(t, bench, depth))
			}
		})
	}
}

type diskLimitCase struct {
	kind, param      string
	meterKey, fioKey string
	limit            int64
	resource         plan.Resources
}

var diskLimitCases = []diskLimitCase{
	{"disk.iops", "limit", "ops_per_s", "iops", 400, plan.Resources{IOPS: 400}},
	{"disk.rate", "limit_bytes_per_s", "bytes_per_s", "bw_bytes", 2 << 20, plan.Resources{Bandwidth: 2 << 20}},
}

func (c diskLimitCase) dose() faults.Dose { return faults.Dose{"op": "write", c.param: c.limit} }

// startDiskLimitNode starts an idle node that has the file for fio.
func startDiskLimitNode(t *testing.T, change func(*cluster.Config)) faults.Bench {
	needs.Host(t, needs.Program("fio"))
	c := startClusterWith(t, 1, nil, change, func(cfg *cluster.Config) {
		cfg.Target = scriptTarget{script: "exec sleep 600"}
	})

	n := c.Nodes()[0]
	_, err := n.Run(t.Context(), "dd", "if=/dev/zero", "of=/data/fio", "bs=256k", "count=1", "conv=fsync")
	if err != nil {
		t.Fatal(err)
	}

	bench := faults.NewBench(faults.Bed{Cluster: c})
	bench.Played = true
	return bench
}

func (c diskLimitCase) checkFault(t *testing.T, bench faults.Bench, providers string, depth int) {
	m := newMeterWithBaseline(t.Context(), t, bench, c.kind, siteN1, c.dose())
	heal := injectOnN1(t, bench, c.kind, providers, c.dose())

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	measured := make(chan measureResult, 1)
	go func() { measured <- measureOnce(ctx, t, m, c.dose()) }()
	c.checkRate(t, "fio", c.runFio(t, bench, depth))
	stop()

	r := <-measured
	if !r.isVerified() {
		t.Errorf("not verified: %s (%v)", r.Why, r.err)
	}
	c.checkRate(t, "the meter", r.value(c.meterKey))

	heal()
	awaitHealed(t, m)
}

// runFio writes in the node's cgroup with depth operations in flight, and returns the rate, or 0 after an error.
func (c diskLimitCase) runFio(t *testing.T, bench faults.Bench, depth int) float64 {
	n := bench.Cluster.Nodes()[0]
	r, err := n.Exec(t.Context(), "fio", "--name=limit", "--filename=/data/fio", "--size=256k", "--rw=randwrite",
		"--bs=4k", "--direct=1", "--ioengine=libaio", fmt.Sprint("--iodepth=", depth), "--thread", "--time_based",
		"--runtime=2", "--output-format=json", "--output=/tmp/fio.json")
	if err != nil || r.Code != 0 {
		t.Errorf("fio: %+v (%v)", r, err)
		return 0
	}

	var report struct {
		Jobs [1]struct{ Write faults.Dose }
	}
	text, err := os.ReadFile(filepath.Join(n.Root(), "tmp/fio.json"))
	if err == nil {
		err = json.Unmarshal(text, &report)
	}
	if err != nil {
		t.Error(err)
	}
	return report.Jobs[0].Write.Float(c.fioKey)
}

func (c diskLimitCase) checkRate(t *testing.T, source string, rate float64) {
	t.Helper()
	share := rate / float64(c.limit)
	t.Logf("%s: %.1f %% of the limit", source, 100*share)
	if math.Abs(share-1) > 0.08 {
		t.Errorf("%s reports %.0f/s, want %d/s ± 8 %%", source, rate, c.limit)
	}
}
