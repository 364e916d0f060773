package faults_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/faults/faultstest"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup"
)

var needsLoopDevice = needs.Need{Name: "loop", Probe: func() error { return cluster.ProbeLoop() }}

// throttleProviders maps the version of the io controller to the provider that throttles block devices. A host has only
// one of them.
var throttleProviders = map[int]string{1: "blkio.throttle", 2: "io.max"}

func TestBlockDeviceThrottlingIsInjectedVerifiedAndHealed(t *testing.T) {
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
	c := startClusterWith(t, 1, nil,
		func(cfg *cluster.Config) { cfg.Disk, cfg.Loop, cfg.Ready = cluster.DiskPlain, true, slowReadyTimeout })
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n, _ := c.Node(node)
	for _, s := range []struct {
		kind            string
		params, changed faults.Dose
	}{
		{"disk.iops", faults.Dose{"op": "write", "limit": int64(200)}, faults.Dose{"op": "write", "limit": int64(100)}},
		{"disk.rate", faults.Dose{"op": "read", "limit_bytes_per_s": int64(1 << 20)}, nil},
		{"disk.rate", faults.Dose{"op": "write", "limit_bytes_per_s": int64(512 << 10)}, nil},
	} {
		t.Run(fmt.Sprint(s.kind, " ", s.params["op"]), func(t *testing.T) {
			if s.kind == "disk.rate" && s.params["op"] == "write" {
				startLargeWriteLoad(t, c, node) // large writes that exceed the limit
			}
			faultstest.Conform(t, faultstest.Subject{
				Provider: bench.Source(s.kind, provider), Site: faults.Site{Nodes: []string{node}},
				Nowhere: faults.Site{Nodes: []string{"n9"}}, Dose: s.params, Changed: s.changed,
				Hold:  3500 * time.Millisecond,
				Meter: func(site faults.Site, d faults.Dose) (faults.Meter, error) { return bench.Meter(s.kind, site, d) },
				Residue: func() string {
					dev, err := faults.DeviceOf(n)
					if err != nil {
						return err.Error()
					}
					if l, err := n.Group().IOLimit(dev); err != nil || l != (cgroup.IOLimit{}) {
						return fmt.Sprintf("%+v, %v", l, err)
					}
					return ""
				},
			})
		})
	}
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
func TestIOThrottlingIsUnsupportedWithoutBlockDevices(t *testing.T) {
	needs.Host(t, needs.Root)
	bench := faults.NewBench(faults.Bed{Cluster: startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Ready = slowReadyTimeout })})
	for _, provider := range throttleProviders {
		for _, kind := range []string{"disk.rate", "disk.iops"} {
			if err := bench.Source(kind, provider).Probe(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
				t.Errorf("Probe of %s by %s = %v, want unsupported", kind, provider, err)
			}
		}
	}
}
