package runner_test

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/scenarios/scenariotest"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	if len(os.Args) == 3 && os.Args[1] == "pinger" {
		fmt.Println(runPingLoadTool(os.Args[2]))
		os.Exit(1)
	}
	if len(os.Args) == 3 && os.Args[1] == "http-server" {
		fmt.Println(serveHTTP(os.Args[2]))
		os.Exit(1)
	}
	scenariotest.Main(m)
}

// pingInterval is the pause between two requests of [runPingLoadTool].
const pingInterval = 10 * time.Millisecond

// runPingLoadTool is a minimal load tool. It reports no measurements, and returns when it cannot connect.
//
// It reconnects at once if its connection breaks, and so meets the closed port of a killed node. On a busy host, a new
// process of the tool may start only after the node is back.
func runPingLoadTool(addr string) error {
	for {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		for in := bufio.NewReader(c); err == nil; time.Sleep(pingInterval) {
			if _, err = c.Write([]byte("*1\r\n$4\r\nPING\r\n")); err == nil {
				_, err = in.ReadString('\n')
			}
		}
		c.Close()
	}
}

// runLoadToolScenario runs a one-node scenario with the given YAML fields, in which EXE stands for the test binary.
func runLoadToolScenario(t *testing.T, text string) (res run.Result, dir string) {
	t.Helper()
	needs.Host(t, needs.Root, needs.Program("sh"))
	t.Parallel()
	exe, err := os.Executable()
	dir = t.TempDir()
	file := filepath.Join(dir, "s.yaml")
	text = "version: 1\nname: tool\ntarget: {nodes: 1}\n" + strings.ReplaceAll(text, "EXE", exe)
	if err != nil || os.WriteFile(file, []byte(text), 0o644) != nil {
		t.Fatal("cannot write the scenario", err)
	}
	return scenariotest.Run(t, file), dir
}

func TestLiveLoadToolLatencyIsMeasuredFromNetworkTraffic(t *testing.T) {
	res, dir := runLoadToolScenario(t, `
workload:
  command: setsid sh -c 'while echo . >> child; do sleep 0.05; done' & EXE pinger n1:{port}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 1s, net.delay: {from: client, to: n1, add: 40ms}}
    - {at: 1500ms, process.kill: {on: n1, restart: 800ms}}
  recovery: 3s
checks:
  - test "$BROWNOUT_LEADER" = {n1.ip}
  - {name: data, on: n1, command: "echo in $(hostname); exit 3"}
  - {name: slow, command: sleep 60, timeout: 100ms}
`)
	if tool := res.Load.Tool; tool.Source != run.FromLink || tool.Failures == 0 {
		t.Errorf("%+v, want the link and a restart", tool)
	}
	base, fault, last := res.Phases[0].Ops["all"], res.Phases[1].Ops["all"], res.Phases[2].Ops["all"]
	if base.OK == 0 || base.OK > int64(time.Second/pingInterval) || base.Fail+base.Unknown > 0 {
		t.Errorf("baseline %+v, want only the tool's requests", base)
	}
	if fault.Response.Max < int64(40*time.Millisecond) || fault.Fail+last.Fail == 0 || last.OK == 0 {
		t.Errorf("fault %+v, recovery %+v; want the delay, refused connections, and then replies", fault, last)
	}
	if c := res.Checks; len(c) != 3 || c[0].Verdict != run.Pass || c[2].Reason != run.CheckNotRun ||
		res.Verdict != run.Fail ||
		!strings.Contains(res.Why, "data on n1 failed with exit code 3; its output ends: in n1") {
		t.Errorf("%s: %s; checks %+v", res.Verdict, res.Why, c)
	}
	before, _ := os.ReadFile(filepath.Join(dir, "child"))
	time.Sleep(200 * time.Millisecond)
	if after, _ := os.ReadFile(filepath.Join(dir, "child")); len(before) == 0 || len(after) != len(before) {
		t.Errorf("the tool's child wrote %d bytes, and %d after the run", len(before), len(after)-len(before))
	}
}

// The command uses sed because sed, like most C programs, buffers its output unless it writes to a terminal.
func TestLiveLoadToolLatencyIsParsedFromItsOutput(t *testing.T) {
	res, _ := runLoadToolScenario(t, `
workload:
  command: while echo X; do sleep 0.02; done | sed 's/X/took 7 ms/'
  output: {regex: 'took (?P<latency_ms>\d+) ms'}
timeline: {baseline: 1s}
`)
	got := time.Duration(res.Phases[0].Ops["all"].Response.P50)
	if res.Load.Tool.Source != run.FromRequestLines || got.Round(time.Millisecond) != 7*time.Millisecond {
		t.Errorf("p50 %v from %+v", got, res.Load.Tool)
	}
}

func TestLiveFailingLoadToolMakesRunInconclusive(t *testing.T) {
	res, _ := runLoadToolScenario(t, "workload: {command: 'echo bad option; exit 2'}\ntimeline: {baseline: 1m}\n")
	if res.Verdict != run.Inconclusive || res.Reason != run.ToolBroken || !strings.Contains(res.Why, "bad option") {
		t.Errorf("%s, %s: %s", res.Verdict, res.Reason, res.Why)
	}
}
