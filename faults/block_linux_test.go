package faults_test

import (
	"errors"
	"testing"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
)

var needsDeviceMapper = needs.Need{Name: "dm", Probe: func() error { return cluster.ProbeBlock("delay", "flakey") }}

func TestLiveBlockProvidersRejectWhatTheDeviceMapperCannotDo(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needsDeviceMapper)
	bench := faults.NewBench(faults.Bed{Cluster: startClusterWith(t, 1, nil, withBlock(cluster.BlockExt4))})
	if err := bench.Source("disk.error", "dm-flakey").Probe(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("Probe of dm-flakey with a journal = %v, want unsupported", err)
	}
	for _, bad := range []struct {
		kind, provider string
		params         faults.Dose
	}{
		{"disk.delay", "dm-delay", faults.Dose{"op": "fsync", "add_ns": int64(1_500_000)}},
		{"disk.delay", "dm-delay", faults.Dose{"op": "write", "add_ns": 5 * ms}},
		{"disk.delay", "dm-delay", faults.Dose{"op": "fsync", "add_ns": 5 * ms, "jitter_ns": ms}},
		{"disk.error", "dm-flakey", faults.Dose{"op": "fsync", "errno": "EIO", "percent": 50.0}},
		{"disk.error", "dm-flakey", faults.Dose{"op": "fsync", "errno": "ENOSPC", "percent": 100.0}},
		{"disk.error", "dm-flakey", faults.Dose{"op": "read", "errno": "EIO", "percent": 100.0}},
	} {
		if _, err := bench.Source(bad.kind, bad.provider).Inject(t.Context(), faults.Site{Nodes: []string{"n1"}},
			bad.params); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("%s with %v: %v, want unsupported", bad.provider, bad.params, err)
		}
	}
}

// The device-mapper providers must report that they are unsupported if the nodes have no block devices of their own.
func TestLiveBlockProvidersAreUnsupportedWithoutBlockDevices(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needsDeviceMapper)
	bench := faults.NewBench(faults.Bed{Cluster: startCluster(t, 1)})
	for kind, provider := range map[string]string{"disk.delay": "dm-delay", "disk.error": "dm-flakey"} {
		if err := bench.Source(kind, provider).Probe(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("Probe of %s = %v, want unsupported", provider, err)
		}
	}
}
