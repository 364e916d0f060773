package scenarios

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestGroupCanWaitForTheLeaderOfAnother(t *testing.T) {
	want := []plan.After{{Group: "primary", Until: plan.UntilLeader}, {Group: "standby"}}
	for _, after := range []string{"[leader of primary, standby]", `"leader of primary, standby"`} {
		s, err := Parse([]byte(strings.Replace(groupedScenario, "[primary, standby]", after, 1)), "s.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Target.Groups[2].After; !slices.Equal(got, want) {
			t.Errorf("after: %s = %v, want %v", after, got, want)
		}
	}
}

func TestGroupCannotWaitForALeaderThatCannotBeFound(t *testing.T) {
	const scenario = `version: 1
name: joining
timeline: {baseline: 1s}
target:
  kind: exec
  command: ./store
  port: 7000
  client: amqp
  groups:
    first: {nodes: 1}
    proxy: {replica: false}
    rest:
      after: `
	for after, want := range map[string]string{
		"leader of first": "s.yaml:13:14  brownout cannot determine the leader of first",
		"leader of proxy": "proxy is not a replica",
		"leader of frist": `there is no group "frist"`,
		"leader":          "write after: leader of first",
	} {
		if _, err := Parse([]byte(scenario+after), "s.yaml"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after: %s: %v\nwant %s", after, err, want)
		}
	}
}
