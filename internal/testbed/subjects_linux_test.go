package testbed

import (
	"testing"

	"brownout/internal/faultfs"
	"brownout/internal/run"
	"brownout/internal/run/runtest"
)

func TestSamplesHoldWhatTheTableNames(t *testing.T) {
	st := faultfs.Stats{Ops: map[faultfs.Op]faultfs.OpStats{}}
	for _, op := range faultfs.Ops {
		st.Ops[op] = faultfs.OpStats{}
	}
	runtest.Names(t, run.DiskSource, diskNumbers(st))
}
