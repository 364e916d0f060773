package scenarios

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

const scenarioWithSecrets = `version: 1
name: with-secrets
secrets: [LICENCE]
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  command: redis-server --requirepass made-up-1
  env: {DB_PASSWORD: redis, LICENCE: made-up-2, USE_AUTH: "true"}
timeline: {baseline: 1s}
`

func writeTempScenario(t *testing.T, text string) string {
	t.Helper()
	file := t.TempDir() + "/s.yaml"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestStoredScenarioReplacesSecretsWithEnvironmentVariables(t *testing.T) {
	for name, tt := range map[string]struct{ more, keeps string }{
		"literals":                       {"# my comment\n", "# my comment"},
		"variables":                      {`checks: [{command: "true", env: {API_TOKEN: "${JOB}"}}]`, `"${JOB}"`},
		"secret under an ignored x- key": {"x-old: {TOKEN: made-up-4}", "client: redis"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("JOB", "made-up-3")
			first, source, err := Load(writeTempScenario(t, scenarioWithSecrets+tt.more),
				[]string{"target.env.URL=db://u:made-up-5@h"})
			if err != nil {
				t.Fatal(err)
			}
			p, err := resolve(first, 0, "test", describeNoOps)
			if err != nil {
				t.Fatal(err)
			}
			stored := string(source) + string(secret.MaskJSON(plan.Encode(p)))
			if strings.Contains(stored, "made-up") || !strings.Contains(stored, tt.keeps) {
				t.Errorf("want no secret, and %s, in:\n%s", tt.keeps, stored)
			}
			if _, err := Parse(source, "again"); err == nil ||
				!strings.Contains(err.Error(), "REQUIREPASS is not set") {
				t.Errorf("a repeat without the secrets: %v", err)
			}
			t.Setenv("REQUIREPASS", "made-up-1")
			t.Setenv("DB_PASSWORD", "redis")
			t.Setenv("LICENCE", "made-up-2")
			t.Setenv("PASSWORD", "made-up-5")
			again, err := Parse(source, "again")
			if err != nil || !reflect.DeepEqual(again.Target, first.Target) ||
				!reflect.DeepEqual(again.Checks, first.Checks) {
				t.Errorf("a repeat with the secrets differs: %v\n%s", err, source)
			}
		})
	}
}

func TestErrorMessagesDoNotLeakSecrets(t *testing.T) {
	for text, set := range map[string][]string{
		"target: {env: {TOKEN: made-up-6}": nil,
		scenarioWithSecrets:                {"target.evn.TOKEN=made-up-7"},
		scenarioWithSecrets + "workload: {command: [a, --token, made-up-8], bad: 1}": nil,
	} {
		if _, _, err := Load(writeTempScenario(t, text), set); err == nil || strings.Contains(err.Error(), "made-up") {
			t.Errorf("want an error without a secret, got %v", err)
		}
	}
}

func TestSweepMasksStoredSecretsButRunsWithRealValues(t *testing.T) {
	sw, err := LoadSweep(writeTempScenario(t,
		scenarioWithSecrets+"vary:\n  target.command: [a --token made-up-9, b --token made-up-9]\n"), nil)
	if err != nil {
		t.Fatal(err)
	}
	levels := sw.Factors[0].Levels
	sc, source, err := sw.Scenario(levels[1:])
	if err != nil || sc.Target.Program.Command[2] != "made-up-9" {
		t.Fatalf("got %+v, %v", sc, err)
	}
	if stored := string(sw.Source) + string(source) + levels[0]; strings.Contains(stored, "made-up") {
		t.Errorf("a secret in:\n%s", stored)
	}
	back, err := LoadStoredSweep(writeTempScenario(t, string(sw.Source)), nil)
	if err != nil || !reflect.DeepEqual(back.Factors[0].Levels, levels) {
		t.Errorf("the stored sweep does not have the levels %q: %v", levels, err)
	}
}

func TestOverrideOfAListItemIsMasked(t *testing.T) {
	masked := maskOverrides([]string{"workload.requests[0].body=password=horse-staple-77"})
	if strings.Contains(masked[0], "horse") {
		t.Errorf("the override is stored as %s", masked[0])
	}
}
