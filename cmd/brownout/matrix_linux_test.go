package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/host"
	"brownout/internal/analysis/metric"
	"brownout/internal/escape"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/internal/target/compose"
	"brownout/internal/target/compose/image"
	"brownout/internal/target/compose/image/imagetest"
	"brownout/internal/target/program"
	"brownout/internal/workload/catalog"
	"brownout/scenarios"
)

// The test matrix combines each command with every entry of target.Defs, program.Protocols, catalog.Workloads and
// metric.Statistics, and with the load sources and node layouts below. Each combination, called a cell, must either
// pass validation or be rejected for a reason that is inherent in the combination.

const (
	openLoopLoad     = "load: {rate: 20/s, clients: 4}"
	closedLoopLoad   = "load: {closed: true, clients: 4}"
	externalToolLoad = "command: sleep 9"
)

// apiClients are the built-in clients that have settings.
var apiClients = []string{"{s3: {}}", `{http: {get: "/{key}", put: "/{key}"}}`}

// A nodeLayout is one arrangement of nodes. fields holds its YAML fields for the scenario's target section, and replica
// selects the node that gets the fault.
type nodeLayout struct{ name, fields, replica string }

// layoutsOf returns the arrangements of nodes that the test uses for a kind of target.
func layoutsOf(kind string) []nodeLayout {
	switch kind {
	case plan.ExecKind:
		const common = "port: 7000, command: sleep 9, "
		return []nodeLayout{
			{"numbered", common + "nodes: 3", "n1"},
			{"coordinator first", common + "leader: db, groups: {dcs: {nodes: 2, replica: false}, db: {}, standby: {}}", "db"},
			{"many leaders", common + "nodes: 3, leader: 'n1,n2'", "leader"},
			{"two sets", common + "groups: {a: {nodes: 2, set: east, leader: n1}, b: {nodes: 2, set: west, leader: n3}}", "n3"},
		}
	case compose.Kind.Name:
		const common = "port: 7000, file: compose.yaml, images: [images.tar]"
		return []nodeLayout{{"named, with a sidecar", common + ", services: {exporter: {replica: false}}, leader: east", "west"}}
	}
	return []nodeLayout{{"one node", "nodes: 1", "n1"}, {"three nodes", "nodes: 3", "leader"}}
}

// A matrixScenario is one combination of target, client, load source, workload and node layout.
type matrixScenario struct {
	kind, client, loadSource, workload string
	layout                             nodeLayout
}

// runsUserProgram reports whether a target kind runs a program that the user supplies.
func runsUserProgram(kind string) bool { return kind == plan.ExecKind || kind == compose.Kind.Name }

func allMatrixScenarios() (all []matrixScenario) {
	for _, kind := range target.Names() {
		for _, layout := range layoutsOf(kind) {
			all = append(all, matrixScenario{kind: kind, layout: layout, loadSource: externalToolLoad})
			for _, workload := range catalog.Names() {
				clients := []string{""}
				if runsUserProgram(kind) && workload != plan.HTTPKind {
					clients = slices.Concat([]string{"cat"}, program.Protocols, apiClients)
				}
				for _, client := range clients {
					all = append(all,
						matrixScenario{kind, client, openLoopLoad, workload, layout},
						matrixScenario{kind, client, closedLoopLoad, workload, layout})
				}
			}
		}
	}
	return all
}

func (s matrixScenario) yaml() string {
	fields := s.layout.fields
	if s.client != "" {
		fields += ", client: " + s.client
	}
	load := s.loadSource
	if s.workload != "" {
		load += ", kind: " + s.workload
	}
	return fmt.Sprintf(`version: 1
name: cell
target: {kind: %s, %s}
workload: {%s}
timeline:
  baseline: 4s
  faults: [{at: 0s, for: 4s, disk.delay: {on: %s, add: 5ms}}]
  recovery: 4s
`, s.kind, fields, load, s.layout.replica)
}

// expectedError returns a substring of the error with which every command must reject the scenario, or "" if the
// scenario is valid.
func (s matrixScenario) expectedError() string {
	def, builtIn := target.Lookup(cmp.Or(s.client, s.kind))
	supported := plan.ProtocolOf(s.client).Workloads
	if slices.Contains(apiClients, s.client) {
		supported = []string{catalog.Default}
	}
	switch {
	case supported != nil && !slices.Contains(supported, s.workload):
		return "does not support the workload " + s.workload
	case s.workload == "" || s.workload == catalog.Default || !builtIn || runsUserProgram(def.Name):
		return ""
	case !slices.Contains(def.Workloads, s.workload):
		return "does not support the workload " + s.workload
	}
	return ""
}

// A matrixCommand is one command line of the test matrix. It validates system.yaml, cell.yaml or sweep.yaml. All three
// files hold the same scenario, but cell.yaml adds an expectation on the statistic under test, and sweep.yaml adds a
// limit on it.
type matrixCommand struct {
	args          []string
	usesStatistic bool // whether the command uses the statistic under test, such as a latency percentile
	use           metric.Purpose
}

func matrixCommands(stat metric.Statistic) []matrixCommand {
	return []matrixCommand{
		{args: []string{"try", "system.yaml"}},
		{args: []string{"hunt", "system.yaml", "--seed=1"}},
		{args: []string{"crashtest", "system.yaml"}},
		{args: []string{"run", "cell.yaml"}, usesStatistic: true},
		{args: []string{"test", "cell.yaml"}, usesStatistic: true},
		{args: []string{"sweep", "sweep.yaml"}, usesStatistic: true},
		{args: []string{"profile", "system.yaml"}},
		{
			args:          []string{"profile", "system.yaml", "--limit", stat.Example + " " + stat.Limit},
			usesStatistic: true, use: metric.ForProfile,
		},
		{args: []string{"whatif", "system.yaml"}},
		{args: []string{"whatif", "system.yaml", "--metric", stat.Example}, usesStatistic: true, use: metric.ForRanking},
		{args: []string{"compare", "system.yaml", "--b", "network.delay=1ms"}},
		{
			args:          []string{"compare", "system.yaml", "--b", "network.delay=1ms", "--gate", stat.Example + " < +10%"},
			usesStatistic: true, use: metric.ForGate,
		},
	}
}

// validate runs the command as a dry run, which starts no cluster. An error includes the command's output.
func (c matrixCommand) validate(t *testing.T) error {
	if c.args[0] == "try" {
		_, _, err := host.LoadClusterPlan(c.args[1], host.UpOptions{SendsLoad: true})
		return err
	}
	var printed strings.Builder
	defer func(out, errOut *escape.Writer) { console.Stdout, console.Stderr = out, errOut }(console.Stdout,
		console.Stderr)
	console.Stdout = escape.NewWriter(&printed)
	console.Stderr = console.Stdout
	root := newRootCommand()
	root.SetArgs(append(c.args, "--dry-run"))
	if err := root.ExecuteContext(t.Context()); err != nil {
		return fmt.Errorf("%w\n%s", err, printed.String())
	}
	return nil
}

// expectedError returns the reason why the command cannot use stat with the scenario in system.yaml, or "" if it can.
func (c matrixCommand) expectedError(t *testing.T, stat metric.Statistic) string {
	sc, _, err := scenarios.Load("system.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.ResolveBrief(sc, 1, "")
	if err != nil {
		t.Fatal(err)
	}
	q, err := metric.Parse(stat.Example, metric.OpNames(p.Load)...)
	if err != nil {
		t.Fatal(err)
	}
	if c.use != 0 && q.UnsuitableReason(c.use, p.Load) != "" {
		return q.UnsuitableReason(c.use, p.Load)
	}
	// An expectation that needs a leader makes brownout find it by writes.
	if program := p.Target.ReplicaProgram(); c.use == 0 && program != nil && program.HasOwnKeyValueClient() {
		program.Leaders = cmp.Or(program.Leaders, selector.OneLeader)
	}
	if problems := q.Check(metric.ScopeOf(p)); problems != nil {
		return problems[0].Msg
	}
	return ""
}

func writeMatrixFile(t *testing.T, name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// A matrixCell is one command with one scenario and one statistic.
type matrixCell struct {
	matrixScenario
	stat         metric.Statistic
	commandIndex int // index into the slice that matrixCommands returns
}

func allMatrixCells() (all []matrixCell) {
	for _, s := range allMatrixScenarios() {
		for i, stat := range metric.Statistics {
			for k, c := range matrixCommands(stat) {
				if i == 0 || (c.usesStatistic && s.expectedError() == "") {
					all = append(all, matrixCell{matrixScenario: s, stat: stat, commandIndex: k})
				}
			}
		}
	}
	return all
}

// parameterPairs returns every pair of the cell's parameter values, such as its command and its workload. If the cell's
// scenario is invalid, its pairs are marked, so that they do not count as covering the same pairs of valid cells.
func (c matrixCell) parameterPairs() (all [][2]string) {
	command := fmt.Sprint("command ", c.commandIndex)
	if c.expectedError() != "" {
		return [][2]string{{"refused", command}, {"refused " + c.kind + c.client, c.workload}}
	}
	at := []string{command, c.kind, "client " + c.client, c.loadSource, c.workload, c.layout.name}
	if matrixCommands(c.stat)[c.commandIndex].usesStatistic {
		at = append(at, c.stat.Name)
	}
	for i, a := range at {
		for _, b := range at[:i] {
			all = append(all, [2]string{a, b})
		}
	}
	return all
}

// parameterValues returns each of the cell's parameter values in a pair of its own.
func (c matrixCell) parameterValues() (all [][2]string) {
	if c.expectedError() != "" {
		return [][2]string{{"refused", fmt.Sprint(c.commandIndex)}}
	}
	for _, pair := range c.parameterPairs() {
		for _, value := range pair {
			if !slices.Contains(all, [2]string{value}) {
				all = append(all, [2]string{value})
			}
		}
	}
	return all
}

// coveringSample greedily selects a small set of cells in which every pair that pairsOf returns occurs at least once.
func coveringSample(cells []matrixCell, pairsOf func(matrixCell) [][2]string) (sample []matrixCell) {
	pairs := make([][][2]string, len(cells))
	for i, c := range cells {
		pairs[i] = pairsOf(c)
	}
	covered := map[[2]string]bool{}
	for _, gain := range []int{15, 10, 7, 5, 4, 3, 2, 1} {
		for i, c := range cells {
			pairs[i] = slices.DeleteFunc(pairs[i], func(p [2]string) bool { return covered[p] })
			if len(pairs[i]) < gain {
				continue
			}
			sample = append(sample, c)
			for _, p := range pairs[i] {
				covered[p] = true
			}
		}
	}
	return sample
}

// check runs the cell's command as a dry run, and fails the test unless the outcome is as expected. It reports whether
// the command is expected to use and accept the cell's statistic.
func (c matrixCell) check(t *testing.T) (measured bool) {
	condition := fmt.Sprintf("['%s %s']\n", c.stat.Example, c.stat.Limit)
	const vary = "vary: {'timeline.faults[0].disk.delay.add': [5ms, 9ms]}\n"
	writeMatrixFile(t, "system.yaml", c.yaml())
	writeMatrixFile(t, "cell.yaml", c.yaml()+"expect: "+condition)
	writeMatrixFile(t, "sweep.yaml", c.yaml()+vary+"limits: "+condition)
	command := matrixCommands(c.stat)[c.commandIndex]
	want := c.expectedError()
	if want == "" && command.usesStatistic {
		want = command.expectedError(t, c.stat)
	}
	switch err := command.validate(t); {
	case want == "" && err != nil:
		t.Errorf("%v, %s, %q: refused: %v", c.matrixScenario, c.stat.Example, command.args, err)
	case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
		t.Errorf("%v, %s, %q: error %v, want %q", c.matrixScenario, c.stat.Example, command.args, err, want)
	}
	return want == "" && command.usesStatistic
}

// The test validates a sample of combinations in which every command and feature occurs. "make bugs" validates every
// combination.
func TestEveryCommandSupportsOrRejectsEachScenarioFeature(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	cells := allMatrixCells()
	if os.Getenv("BROWNOUT_BUGS") == "" {
		cells = coveringSample(cells, matrixCell.parameterValues)
	}
	checkMatrixCells(t, cells)
}

// The test starts no cluster, but its 500 dry runs take too long for "make test".
func TestLiveEveryPairOfCommandsAndFeaturesIsSupportedOrRejected(t *testing.T) {
	measured := checkMatrixCells(t, coveringSample(allMatrixCells(), matrixCell.parameterPairs))
	for _, stat := range metric.Statistics {
		if !measured[stat.Name] {
			t.Errorf("no cell measures %s", stat.Name)
		}
	}
}

// checkMatrixCells checks each cell, and returns the names of the statistics that a command accepted.
func checkMatrixCells(t *testing.T, cells []matrixCell) map[string]bool {
	t.Chdir(t.TempDir())
	// the dry-run limits apply to the whole process, which here makes many dry runs
	t.Setenv(execute.DryRunUnlimitedEnv, "1")
	t.Setenv(image.DirEnv, t.TempDir())
	layer := imagetest.Tar(imagetest.File("serve", []byte("#!/bin/sh\n")))
	writeMatrixFile(t, "images.tar", string(imagetest.Save(imagetest.Image{Name: "store:1", Layers: [][]byte{layer}})))
	writeMatrixFile(t, "compose.yaml", `services:
  exporter: {image: "store:1", command: /serve}
  east: {image: "store:1", command: /serve}
  west: {image: "store:1", command: /serve}
`)
	measured := map[string]bool{}
	for _, c := range cells {
		if c.check(t) {
			measured[c.stat.Name] = true
		}
	}
	return measured
}
