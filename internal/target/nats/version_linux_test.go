package nats

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/target/install"
)

// Open must reject a version that cannot read brownout's configuration. Otherwise the server would exit and be blamed
// for it.
func TestOldServerVersionsAreRejected(t *testing.T) {
	for version, supported := range map[string]bool{"1.4.1": false, "2.9.10": false, "2.10.0": true, "3.0.0": true} {
		dir := t.TempDir()
		t.Setenv(install.DirEnv, dir)
		if err := os.WriteFile(filepath.Join(dir, "nats-"+version), nil, 0o755); err != nil {
			t.Fatal(err)
		}
		_, err := Open(plan.Target{Nodes: 1}, "")
		if (supported && err != nil) || (!supported && !errors.Is(err, errors.ErrUnsupported)) {
			t.Errorf("NATS %s: Open returned %v, want supported = %v", version, err, supported)
		}
	}
}
