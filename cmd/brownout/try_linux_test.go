package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/livecluster"
)

// echoClient is a client program that stores one value itself instead of contacting a node. It fails outside the
// clients' namespace.
const echoClient = `#!/bin/sh
[ "$(readlink /proc/self/ns/net)" != "$1" ] || exit 1
while read -r line; do
  case $line in *'"put"'*) value=${line#*'"value":'}; value=${value%%,*};; esac
  echo '{"outcome":"ok","result":'${value:-null}'}'
done
`

func TestLiveTryCommandShowsEachStepAndLeavesNoFiles(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	hostNet, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	scenario := "target:\n  kind: exec\n  nodes: 1\n  command: serve-http :7000\n  port: 7000\n" +
		"  leader: {command: echo primary}\n  client: [./client.sh, '" + hostNet + "']\n"
	for _, tt := range []struct {
		name, set string
		code      int
		step      livecluster.Step // the expected step; the fields Raw and Reading need only match as prefixes
		remedy    string
	}{
		{"reply of a client program is shown", "seed=1", 0, livecluster.Step{Kind: "read", RawOutput: "v2", Interpretation: "ok"}, ""},
		{"raw output of the leader probe is shown", "seed=1", 0, livecluster.Step{Kind: "leader", RawOutput: "primary", Interpretation: "leader"}, ""},
		{"failed init command gets a remedy", "target.init=/bin/false", 4, livecluster.Step{Kind: "init"}, "command of init"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for name, text := range map[string]string{"s.yaml": scenario, "client.sh": echoClient} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			stdout, stderr, code := runBrownoutIn(t, dir, "try", "s.yaml", "--set", tt.set, "-o", "json")
			var tried livecluster.TryResult
			if err := json.Unmarshal([]byte(stdout), &tried); err != nil || code != tt.code || tried.OK != (code == 0) {
				t.Fatalf("exit code %d, %v\n%s%s", code, err, stdout, stderr)
			}
			shown := slices.ContainsFunc(tried.Steps, func(s livecluster.Step) bool {
				return s.Kind == tt.step.Kind && s.Node == "n1" && strings.HasPrefix(s.RawOutput, tt.step.RawOutput) &&
					strings.HasPrefix(s.Interpretation, tt.step.Interpretation)
			})
			if !shown || !strings.Contains(tried.Remedy, tt.remedy) {
				t.Errorf("want the step %+v and the remedy %q in\n%s", tt.step, tt.remedy, stdout)
			}
			if left, _ := os.ReadDir(dir); len(left) != 2 {
				t.Errorf("files after the try: %v", left)
			}
		})
	}
}

func TestLiveTryShowsPositionsOrTheLineThatDeclaresThem(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	const scenario = "target: {kind: exec, nodes: 2, command: 'serve-http :7000', port: 7000, leaders: none}\n" +
		"workload: {kind: http, requests: [{name: home, path: /, status: 404}]}\n"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "s.yaml"), []byte(scenario), 0o644); err != nil {
		t.Fatal(err)
	}

	for set, want := range map[string]string{
		"seed=1":                               "replicas are not checked; add to target",
		"target.position={command: echo 0x2a}": "n2 position 42",
	} {
		stdout, stderr, _ := runBrownoutIn(t, dir, "try", "s.yaml", "--set", set)
		if !strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), want) {
			t.Errorf("want %q in\n%s%s", want, stdout, stderr)
		}
	}
}
