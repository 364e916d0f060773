package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/consoletest"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// An outputCase is an example of what a command prints by default.
type outputCase struct {
	args string // arguments after the command's name, for a command that can run without a cluster
	via  string // another command to run, which prints the same result from a stored directory
	// begins is a regular expression for the beginning of the output, which must be the command's answer.
	begins    string
	isMistake bool // whether the command must refuse its arguments
	isListing bool // whether each line is a whole record, which may have any width
}

// outputCases has the cases of each command. The files that they name come from [writeOutputFixtures].
var outputCases = map[string][]outputCase{
	"init": {
		{args: "new/scenario.yaml", begins: `(?i)wrote`},
		{args: "--example", begins: `postgresql`, isListing: true},
		{args: "--example postgresql", begins: `Wrote`},
	},
	"run": {
		{args: "-n -o text everything", begins: `Scenario +everything`},
	},
	"test": {
		{args: "-n quickstart", begins: `valid +quickstart`},
		{args: "traced/nodes", begins: `brownout: `, isMistake: true},
		{args: "-shuffle in-an-order-that-is-different-every-time quickstart -n", begins: `brownout: `, isMistake: true},
	},
	"list":  {{begins: `quickstart`, isListing: true}},
	"learn": {{begins: `disk +A slow disk`, isListing: true}},
	// ls begins with the running clusters of the whole host, and other tests start some.
	"ls": {{begins: `(up .*\n)*fail +2026`, isListing: true}},
	"show": {
		{args: "pass", begins: `PASS  `},
		{args: "fail", begins: `FAIL  .*\n  \S`},
		{args: "violation", begins: `VIOLATION  .*\n  \S`},
		{args: "inconclusive", begins: `INCONCLUSIVE  .*\n  \S`},
		{args: "comparison", begins: `INCONCLUSIVE +p99`},
	},
	"report": {{args: "inconclusive --out page.html", begins: `page.html`}},
	"check": {
		{args: "violation", begins: `VIOLATION  .*\n  \S`},
		{args: "pass/history.jsonl", begins: `PASS`},
		{args: "violation/history.jsonl", begins: `VIOLATION  .*\n  not linearizable`},
		{args: "pass/history.jsonl violation", begins: `VIOLATION  2 inputs`},
		{args: "traced/nodes", begins: `brownout: `, isMistake: true},
	},
	"trace": {
		{args: "traced", begins: `(?s)confirm leadership \+.*\nop \d+ [^\n]*during[^|]*f6 disk.delay`},
		{args: "traced --slowest 1", begins: `op \d+ +get`},
	},
	"export": {{args: "pass --out tables", begins: ` *\d+ rows`}},
	"compare": {
		{args: "comparison", begins: `INCONCLUSIVE +p99`},
		{args: "pass fail --out two", begins: `\d+ of \d+ metrics differ`},
		{args: "-n --b network.delay=2ms", begins: `Compare +steady`},
	},
	"whatif": {
		{args: "-n quickstart", begins: `What if +quickstart`},
	},
	"sweep": {
		{args: "-n sweep.yaml", begins: `disk: \d+ runs remaining`},
	},
	"profile":      {{args: "-n", begins: `kvserver: 14 cells`}},
	"merge":        {{args: "crashtest --out merged", begins: `PASS +no failure found`}},
	"hunt":         {{via: "show", args: "hunt", begins: `VIOLATION +stale read`}},
	"crashtest":    {{via: "show", args: "crashtest", begins: `PASS +no failure found`}},
	"target build": {{args: "--list", begins: `etcd +known to work`}},
	"version":      {{begins: `brownout dev`}},
	"help": {
		{begins: `Inject faults`},
		{args: "all", begins: `Usage`},
		{args: "faults", begins: `net.delay`, isListing: true},
		{args: "disk.delay", begins: `disk.delay: add latency`},
	},
}

// commandsWithoutLayout has the commands that need no case, each with what it prints.
var commandsWithoutLayout = map[string]string{
	"fault": "its help", "target": "its help", "completion": "its help",
	"fault add": "an ID", "fault ls": "one row for each fault", "fault rm": "nothing", "down": "nothing",
	"clean": "names of resources", "serve": "a URL", "enter": "the output of the user's command",
	"pcap": "packets", "schema": "JSON", "man": "roff",
	"completion bash": "a script", "completion zsh": "a script", "completion fish": "a script",
	"completion powershell": "a script",
}

// commandsThatNeedACluster have their output tested in their own packages, with example data.
var commandsThatNeedACluster = []string{"demo", "try", "diagnose", "up", "probe", "doctor", "calibrate"}

func TestEveryCommandFits80ColumnsAndBeginsWithItsAnswer(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	dir := writeOutputFixtures(t)
	for _, cmd := range allSubcommands(newRootCommand()) {
		name := strings.TrimPrefix(cmd.CommandPath(), "brownout ")
		cmd.InitDefaultHelpFlag()
		help := commandHelp(cmd, console.DefaultWidth)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			consoletest.CheckWidth(t, help)
			if !console.CommandPattern.MatchString("brownout " + name) {
				t.Error("add this command to commandPattern, so that wrapping keeps it on one line")
			}
			needsNoCase := commandsWithoutLayout[name] != "" || slices.Contains(commandsThatNeedACluster, name)
			if outputCases[name] == nil && !needsNoCase {
				t.Fatal("add a case for this command to outputCases")
			}
			for _, c := range outputCases[name] {
				consoletest.CheckLayout(t, c.output(t, dir, cmp.Or(c.via, name)), c.begins, c.isListing)
			}
		})
	}
}

func allSubcommands(parent *cobra.Command) (all []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		all = append(append(all, cmd), allSubcommands(cmd)...)
	}
	return all
}

// output returns what the case prints to a pipe: its results, followed by its messages.
func (c outputCase) output(t *testing.T, dir, command string) string {
	var out, errOut strings.Builder
	cmd := newCLICommand(t.Context(), dir, strings.Fields(command+" "+c.args)...)
	cmd.Env = append(cmd.Env, "COLUMNS=", "GITHUB_ACTIONS=")
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := cmd.Run(); cmd.ProcessState == nil || (cmd.ProcessState.ExitCode() == console.ExitUsage) != c.isMistake {
		t.Fatalf("%s %s: %v\n%s", command, c.args, err, &errOut)
	}
	return out.String() + errOut.String()
}

// writeOutputFixtures returns a directory with a run of each verdict, a traced run, and the files of width.txtar.
func writeOutputFixtures(t *testing.T) string {
	const storedRuns = "../../internal/analysis/judge/testdata"
	dir := t.TempDir()
	archive, err := txtar.ParseFile("testdata/width.txtar")
	if err != nil {
		t.Fatal(err)
	}
	archive.Files = append(archive.Files, tracedRunFiles()...)
	err = errors.Join(
		os.CopyFS(dir, os.DirFS(storedRuns)),
		os.CopyFS(filepath.Join(dir, "runs/2026-01-02T03-04-05_slow-leader-disk_abcd"), os.DirFS(storedRuns+"/fail")),
		os.Mkdir(filepath.Join(dir, "new"), 0o755),
		txtar.Write(archive, dir),
	)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// tracedRunFiles returns a run with one traced read in its baseline and in each of six faults, which is more than fit
// side by side. Each read is slower than the one before.
func tracedRunFiles() []txtar.File {
	const second, millisecond = int64(1e9), int64(1e6)
	events := []byte(`{"t_ns":0,"type":"phase","phase":"baseline"}
{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":1}}
{"t_ns":1000000000,"type":"phase","phase":"fault"}
`)
	stages, _ := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: "n1", Members: []string{"n1"}})
	stages = append(stages, '\n')
	var operations []byte
	for i := range int64(7) {
		due, took := i*second+millisecond, (i+1)*10*millisecond
		if i > 0 {
			const event = `{"t_ns":%d,"type":"fault.%s","fault":"f%d","kind":"disk.delay"}` + "\n"
			events = fmt.Appendf(events, event, i*second, "fired", i)
			events = fmt.Appendf(events, event, i*second+second/2, "healed", i)
		}
		operations = fmt.Appendf(operations, `{"op":%d,"client":1,"key":"k","kind":"get","result":null,"outcome":"ok",`+
			`"due_ns":%d,"call_ns":%[2]d,"return_ns":%d,"node":"n1"}`+"\n", i+1, due, due+took+millisecond)
		record := stagefile.Record{Kind: stagefile.Request, A: stagefile.Hash("k", "")}
		for stage := range record.T {
			record.T[stage] = due + 1000*int64(stage+1)
			if stage >= 3 { // the fourth stage ends when the leadership is confirmed
				record.T[stage] += took
			}
		}
		stages = record.Append(stages)
	}
	return []txtar.File{
		{Name: "traced/" + run.EventsFile, Data: events},
		{Name: "traced/" + run.HistoryFile, Data: operations},
		{Name: "traced/" + run.ManifestFile, Data: []byte(`{"schema":"brownout.manifest/1"}`)},
		{Name: "traced/nodes/n1/notes/stages.bin", Data: stages},
	}
}
