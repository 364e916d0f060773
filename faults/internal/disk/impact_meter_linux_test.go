package disk

import (
	"strings"
	"testing"

	"brownout/internal/faultfs"
)

// If a disk fault did not affect a node, the message must say what to change.
func TestMessageForADiskFaultWithoutEffectSuggestsARemedy(t *testing.T) {
	before := nodeOpCounts{faultfs.Write: {N: 5}, faultfs.Fsync: {N: 5}, faultfs.Meta: {N: 1}}
	now := nodeOpCounts{faultfs.Write: {N: 9, NoSpace: 0}, faultfs.Fsync: {N: 7}, faultfs.Meta: {N: 2}}
	for _, tt := range []struct {
		kind string
		op   faultfs.Op
		want string
	}{
		{"disk.full", faultfs.Write, "segment_bytes"},
		{"disk.corrupt", faultfs.Read, "process.restart"},
		{"disk.error", faultfs.Rename, "op: write, fsync"},
		{"disk.hang", faultfs.Open, "op: write, fsync"},
		{"disk.error", faultfs.Fsync, "it performed 2 fsyncs"},
		{"disk.iops", faultfs.All, "a lower limit"},
	} {
		ops, hits := now.countSince(before, tt.kind, tt.op, false)
		if got := explainUnaffected(tt.kind, tt.op, ops, now.classesSince(before)); hits != 0 ||
			!strings.Contains(got, tt.want) {
			t.Errorf("%s of %s, %d hits: %s; want %q", tt.kind, tt.op, hits, got, tt.want)
		}
	}
}
