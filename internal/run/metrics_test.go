package run

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestMetricDefinitionsAreCompleteAndUnique(t *testing.T) {
	seen := map[metricKey]bool{}
	for _, m := range AllMetrics() {
		if m.Doc == "" || m.Unit == "" || m.Kind == "" || m.Origin == "" {
			t.Errorf("%s %s: a part of the row is missing", m.Source, m.Name)
		}
		for _, name := range m.Names() {
			if strings.ContainsAny(name, "{}") || seen[metricKey{m.Source, name}] {
				t.Errorf("%s %s: twice, or of an unknown part", m.Source, name)
			}
			seen[metricKey{m.Source, name}] = true
			if (strings.HasSuffix(name, "_ns") != (m.Unit == Nanoseconds) && m.Name != KVRaftLastContact &&
				m.Name != DeviceFsyncBucket) || strings.HasSuffix(name, "_bytes") != (m.Unit == Bytes) {
				t.Errorf("%s %s is in %s", m.Source, name, m.Unit)
			}
		}
	}
}

func TestDiagnosisDoesNotSeeTestbedInternalOrUnknownMetrics(t *testing.T) {
	for _, tt := range []struct {
		source string
		names  string
		want   string
	}{
		{DiskSource, "fsync_delay_ns fsync_own_count waiting failed", ""},
		{HostSource, "busy_ns own_ns foreign_cpu", "busy_ns"},
		{RuntimeSource, "gc_pause_p99_ns gc_pause_p50_ns shard12_raft_term raft_term shard_raft_term failed", "failed gc_pause_p99_ns raft_term shard12_raft_term"},
		{TCPSource, "rtt_n3_ns rtt_nx_ns peer_conns fsync_delay_ns", "peer_conns rtt_n3_ns"},
		{"another", "failed", ""},
	} {
		s := Sample{T: 1, Node: "n1", Source: tt.source, Values: map[string]float64{}}
		for _, name := range strings.Fields(tt.names) {
			s.Values[name] = 1
		}
		all := len(s.Values)
		got := s.Observed()
		if names := strings.Join(slices.Sorted(maps.Keys(got.Values)), " "); names != tt.want || got.Node != "n1" {
			t.Errorf("of %s %s a diagnosis sees %q, want %q", tt.source, tt.names, names, tt.want)
		}
		if len(s.Values) != all {
			t.Errorf("%s: the sample itself was changed", tt.source)
		}
	}
}
