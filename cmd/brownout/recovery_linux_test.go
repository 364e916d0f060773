package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// neverRecoversScript runs a node that keeps running after its first failed write, but never becomes ready again.
const neverRecoversScript = `echo "ERROR survived at the start" >&2
(
	while echo line >> "$BROWNOUT_DATA/log"; do sleep 0.05; done 2>/dev/null
	echo "ERROR peer n2: connection refused" >&2
	echo "ERROR storage disabled" >&2
	touch /tmp/disabled
) &
exec /brownout kvserver -config /run/kv.json
`

const neverRecoversScenario = `version: 1
name: gives-up
target:
  kind: exec
  nodes: 1
  command: /bin/sh ./node.sh
  files:
    run/kv.json: |
      {"id": "n1", "dir": "/tmp/kv", "client": ":6379", "raft": "127.0.0.1:7000", "kick": true,
       "peers": [{"id": "n1", "client": "127.0.0.1:6379", "raft": "127.0.0.1:7000"}]}
  port: 6379
  client: redis
  ready: {command: [/bin/sh, -c, "test ! -e /tmp/disabled"]}
workload: {mix: {get: 50%, put: 50%}, load: {rate: 50/s, clients: 2}}
timeline:
  warmup: 200ms
  baseline: 500ms
  faults:
    - {at: 0s, for: 1s, disk.full: {on: n1}}
  recovery: 500ms
`

func TestLiveRunReportsANodeThatNeverBecomesReadyAgain(t *testing.T) {
	t.Parallel()
	runNodeThatNeverRecovers(t)
}

func TestAccuracyRunFailsIfNodeNeverBecomesReadyAgain(t *testing.T) {
	needs.QuietHost(t)
	if res := runNodeThatNeverRecovers(t); res.Verdict != run.Fail || res.Reason != run.NotRecovered {
		t.Errorf("verdict %s (%s), want a failure to recover: %s", res.Verdict, res.Reason, res.Why)
	}
}

// runNodeThatNeverRecovers runs [neverRecoversScenario], and checks what holds at any speed.
func runNodeThatNeverRecovers(t *testing.T) run.Result {
	needs.Host(t, needs.Root, needs.File("/dev/fuse"))
	dir := t.TempDir()
	for name, text := range map[string]string{"node.sh": neverRecoversScript, "scenario.yaml": neverRecoversScenario} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stdout, stderr, code := runBrownoutIn(t, dir, "run", "scenario.yaml", "-o", "json", "--no-stacks")
	var res run.Result
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	namesTheFailure := strings.Contains(res.Why, "n1 is not ready") &&
		strings.Contains(res.Why, "ERROR storage disabled")
	if code == 0 || code != res.ExitCode || !namesTheFailure {
		t.Fatalf("exit %d, %s: %s\n%s", code, res.Reason, res.Why, stderr)
	}
	if f := res.Faults[0]; !f.NotBack || f.Recovery != -1 {
		t.Errorf("fault %+v", f)
	}
	return res
}
