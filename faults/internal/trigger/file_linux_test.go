package trigger

import (
	"testing"

	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// slowfs names the operations that a run stores, but neither package may import the other.
func TestSlowFSAndRunsUseTheSameNameForAMissingFile(t *testing.T) {
	if faultfs.MissingFile != run.MissingFileOp {
		t.Errorf("slowfs counts %q, but a search looks for %q", faultfs.MissingFile, run.MissingFileOp)
	}
}
