package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// The two servers know nothing of each other, so only brownout's probes cross their link.
const unconnectedReplicas = `version: 1
name: unconnected
target: {kind: exec, nodes: 2, command: "serve-http :7000", port: 7000, leader: n1}
workload:
  kind: http
  requests: [{name: home, path: /, status: 404}]
  load: {rate: 50/s}
timeline:
  baseline: 1s
  faults: [{at: 0s, for: 1s, net.partition: {isolate: n1}}]
  recovery: 500ms
`

func TestLiveReplicasThatExchangeNothingAreReported(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	file := filepath.Join(t.TempDir(), "s.yaml")
	if err := os.WriteFile(file, []byte(unconnectedReplicas), 0o644); err != nil {
		t.Fatal(err)
	}

	t.Run("run", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		stdout, stderr, code := runBrownoutIn(t, dir, "run", file, "--out", "run", "--no-stacks")
		res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "run")))
		if err != nil || code != 4 || !res.Faults[0].MetNoCluster() {
			t.Errorf("exit code %d, %v; want a fault that met no cluster\n%s%s", code, err, stdout, stderr)
		}
	})
	t.Run("try", func(t *testing.T) {
		t.Parallel()
		stdout, stderr, code := runBrownoutIn(t, t.TempDir(), "try", file)
		if code != 0 || !strings.Contains(stdout, "warning: the replicas n1, n2 exchanged no data") {
			t.Errorf("exit code %d; want a warning\n%s%s", code, stdout, stderr)
		}
	})
}
