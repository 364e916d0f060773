package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

const storeWithoutStatusPage = `version: 1
name: own-store
target:
  kind: exec
  command: serve-replica {index} {peers <addr> sep=;}
  workdir: "{data}"
  port: 7000
  client: {http: {get: "/{key}", put: {path: "/{key}", rejected: 503}}}
  guarantees: {consistency: stale_reads}
workload: {load: {rate: 20/s}}
timeline:
  baseline: 1s
  faults: [{at: 0s, process.kill: {on: leader, restart: never}}]
  recovery: 2s
`

const leaderByLog = `target.leader={log: "became leader"}`

// runOwnStore runs a command on storeWithoutStatusPage, and returns its output, its exit code and its run's directory.
func runOwnStore(t *testing.T, command string, overrides ...string) (output string, code int, out string) {
	t.Helper()
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "s.yaml"), []byte(storeWithoutStatusPage), 0o644); err != nil {
		t.Fatal(err)
	}

	args := []string{command, "s.yaml", "--out", "run"}
	for _, override := range overrides {
		args = append(args, "--set", override)
	}
	stdout, stderr, code := runBrownoutIn(t, dir, args...)
	return strings.Join(strings.Fields(stdout+stderr), " "), code, filepath.Join(dir, "run")
}

func TestLiveLeaderIsFoundWithoutAStatusPage(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)

	for name, tt := range map[string]struct{ override, want string }{
		"by writes": {"seed=1", "n1 0, n2 0"},
		"by log":    {leaderByLog, "n1 1, n2 2"},
	} {
		t.Run(name, func(t *testing.T) {
			output, _, out := runOwnStore(t, "run", tt.override)
			events, err := run.ReadEvents(os.DirFS(out))
			if err != nil {
				t.Fatalf("%v\n%s", err, output)
			}

			var leaders []string
			for _, e := range run.LeadershipOf(events) {
				if e.Node != "" {
					leaders = append(leaders, fmt.Sprint(e.Node, " ", e.Term))
				}
			}
			if got := strings.Join(leaders, ", "); got != tt.want {
				t.Errorf("the leaders and their terms are %q, want %q\n%s", got, tt.want, output)
			}
		})
	}
}

func TestLiveTryPredictsWhetherARunStarts(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)

	for name, tt := range map[string]struct{ override, want string }{
		"followers accept writes": {"target.env.FOLLOWERS=accept", `add to target: leader: {log: "became leader"}`},
		"no replication":          {"target.env.COPIES=none", "the replicas formed no cluster"},
	} {
		for _, command := range []string{"try", "run"} {
			t.Run(name+"/"+command, func(t *testing.T) {
				output, code, _ := runOwnStore(t, command, tt.override)
				if code != run.Inconclusive.ExitCode() || !strings.Contains(output, tt.want) {
					t.Errorf("exit code %d; want an inconclusive result with %q\n%s", code, tt.want, output)
				}
			})
		}
	}

	t.Run("next steps", func(t *testing.T) {
		output, code, _ := runOwnStore(t, "try")
		if code != 0 || !strings.Contains(output, "run s.yaml --set timeline=raft-minute") {
			t.Errorf("exit code %d; want the command for raft-minute\n%s", code, output)
		}
	})
}
