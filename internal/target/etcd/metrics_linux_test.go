package etcd

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

func TestParseMetricsConvertsFsyncHistogram(t *testing.T) {
	const text = `# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 5
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 8
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 9
etcd_disk_wal_fsync_duration_seconds_sum 0.5
etcd_disk_wal_fsync_duration_seconds_count 9
etcd_snap_db_save_total_duration_seconds_count 2
etcd_network_peer_round_trip_time_seconds_bucket{To="a",le="0.001"} 70
`
	got := map[string]float64{}
	err := parseMetrics([]byte(text), got)
	if diff := cmp.Diff(map[string]float64{
		run.LogFsyncs: 9, run.LogFsyncTime: 5e8, run.SnapshotsInstalled: 2,
		run.FsyncBucketName(0, 1e6): 5, run.FsyncBucketName(1e6, 2e6): 3, run.FsyncBucketName(2e6, math.MaxInt64): 1,
	}, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}
