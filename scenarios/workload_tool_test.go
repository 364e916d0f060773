package scenarios

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// toolScenario is a scenario without a workload, whose target has no client protocol.
const toolScenario = "version: 1\nname: tool\ntimeline: {baseline: 2s}\n" +
	"target: {kind: exec, nodes: 1, command: server, port: 80}\n"

func TestTargetNeedsNoClientProtocolIfAnExternalToolGeneratesTheLoad(t *testing.T) {
	s, err := Parse([]byte(toolScenario+`workload:
  command: curl -w '%{time_total}' {leader}:{port}/${PAGE} | tee out
checks: ["verify {n1.ip}", {name: log, on: n1, command: "test -s {data}/log", timeout: 5s}]
`), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(s, 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	if tool := p.Load.Tool; tool == nil || !strings.Contains(tool.Command[2], "${PAGE} | tee") || len(p.Ops.Rows) > 0 {
		t.Errorf("load %+v with %d planned operations", tool, len(p.Ops.Rows))
	}
	if c := p.Checks; len(c) != 2 || c[0].Name != "checks[0]" || c[0].Timeout != time.Minute ||
		!slices.Equal(c[0].Command, []string{"verify", "{n1.ip}"}) || c[1].On != "n1" || c[1].Timeout != 5*time.Second {
		t.Errorf("checks %+v", c)
	}
}

func TestInvalidExternalLoadToolSettingsAreRejected(t *testing.T) {
	const tool = "workload:\n  command: bench\n"
	for text, want := range map[string]string{ // each case has its error on the last line
		tool + "expect: [linearizable]":                  "not checked",
		tool + "expect: [no acknowledged write is lost]": "not checked",
		tool + "expect: ['p99(put) in run < 1s']":        "no kinds",
		tool + "  output: {regex: '('}":                  "missing closing",
		tool + "  output: {regex: '(?P<node>.*)'}":       "no latency",
		tool + "  output: {json: {latncy_ms: a}}":        "latency_ms",
		tool + "checks: [{command: x, on: n7}]":          "n7",
		tool + "checks: [{command: x, on: leader}]":      "leader",
		tool + "checks: [{name: x}]":                     "command",
		"workload:\n  command: bench {leadr}":            "{leadr}",
		"workload:\n  command: bench {ip}":               "{ip}",
		"workload: {output: json}":                       "command is missing",
	} {
		source := toolScenario + text
		_, err := Parse([]byte(source), "x.yaml")
		errs, _ := errors.AsType[Errors](err)
		if len(errs) != 1 || !strings.Contains(errs[0].Msg, want) || errs[0].Line != strings.Count(source, "\n")+1 {
			t.Errorf("%q: %v, want %q in the last line", text, err, want)
		}
	}
}
