package faults_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup"
)

var needsLoopDevice = needs.Need{Name: "loop", Probe: func() error { return cluster.ProbeLoop() }}

// throttleProviders maps the version of the io controller to the provider that throttles block devices. A host has only
// one of them.
var throttleProviders = map[int]string{1: "blkio.throttle", 2: "io.max"}

func TestLiveBlockDeviceThrottlingRejectsWhatTheControllerCannotDo(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needsLoopDevice)
	h, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	ctl, err := h.Controller("io")
	needs.Supported(t, err)
	provider, other := throttleProviders[ctl.Version], throttleProviders[3-ctl.Version]
	const node = "n1"
	bench := faults.NewBench(faults.Bed{Cluster: startClusterWith(t, 1, nil, withLoopDevice)})
	if err := bench.Source("disk.iops", other).Probe(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("Probe of %s where the controller is v%d's = %v, want unsupported", other, ctl.Version, err)
	}
	for kind, paramSets := range map[string][]faults.Dose{
		"disk.rate": {{"op": "all", "limit_bytes_per_s": int64(1 << 20)}, {"op": "write", "limit_bytes_per_s": int64(0)}},
		"disk.iops": {{"op": "fsync", "limit": int64(10)}, {"op": "write", "limit": int64(0)}},
	} {
		for _, d := range paramSets {
			if _, err := bench.Source(kind, provider).Inject(t.Context(), faults.Site{Nodes: []string{node}},
				d); err == nil {
				t.Errorf("%s by %s with %v was taken", kind, provider, d)
			}
		}
	}
}

// startLargeWriteLoad starts clients that write large values to a node as fast as it accepts them.
func startLargeWriteLoad(t *testing.T, c *cluster.Cluster, node string) {
	value := strings.Repeat("x", 32<<10)
	startCommandLoad(t, c, node, 4, fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(value), value))
}

// Block throttling must be unsupported if the nodes' data is not on a block device of their own, for example if it is
// in memory.
func TestLiveIOThrottlingIsUnsupportedWithoutBlockDevices(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	bench := faults.NewBench(faults.Bed{Cluster: startCluster(t, 1)})
	for _, provider := range throttleProviders {
		for _, kind := range []string{"disk.rate", "disk.iops"} {
			if err := bench.Source(kind, provider).Probe(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
				t.Errorf("Probe of %s by %s = %v, want unsupported", kind, provider, err)
			}
		}
	}
}
