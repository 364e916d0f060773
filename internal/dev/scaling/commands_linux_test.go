package scaling

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/run"
)

// A row is a command with the input that it finds in its working directory.
type row struct {
	input *input
	args  string
	page  string // for serve: the path to request
}

var rows = []row{
	{validFaults, "run -n s.yaml", ""},
	{repeatedTypo, "run -n s.yaml", ""},
	{misspelledFields, "run -n s.yaml", ""},
	{delayTable, "run -n s.yaml", ""},
	{pingOutput, "run -n s.yaml", ""},
	{scenarioFiles, "test -n", ""},
	{sweepSettings, "sweep -n s.yaml", ""},
	{clusterNodes, "hunt -n --seed 1 s.yaml", ""},
	{clusterNodes, "crashtest -n s.yaml", ""},
	{clusterNodes, "compare -n --b target.config.codec=json s.yaml", ""},
	{keysAsJSON, "check history.jsonl", ""},
	{keysAsEDN, "check history.edn", ""},
	{oneRegister, "check history.edn", ""},
	{transactions, "check history.edn", ""},
	{longRun, recordRun, ""},
	{longRun, "check runs/a", ""},
	{longRun, "show -v runs/a", ""},
	{longRun, "report runs/a", ""},
	{longRun, "diagnose runs/a", ""},
	{longRun, "trace runs/a", ""},
	{longRun, "compare runs/a runs/b", ""},
	{longRun, "export runs/a --out out", ""},
	{longRun, "export runs/a --out out --format csv", ""},
	{longRun, "export runs/a --out out --format edn", ""},
	{longRun, "export runs/a --out out --format openmetrics", ""},
	{longRun, "serve", "runs/a/report.html"},
	{longRun, "serve", "beside.json?run=a&run=b"},
	{shardedSuite, "merge shards --out out", ""},
	{manyRuns, "ls", ""},
	{manyRuns, "show runs", ""},
	{manyRuns, "report runs", ""},
	{manyRuns, "export runs --out out", ""},
	{manyRuns, "serve", "runs.json"},
}

// A cost is the CPU time and the peak memory of a command.
type cost struct {
	cpu       time.Duration
	megabytes float64
}

const tableHeader = `
| command | usual and large input | CPU time, s | ratio | peak memory, MB |
|---|---|--:|--:|--:|
`

// BenchmarkCommands measures each row, and prints a table in Markdown. Each cost is that of the median round.
func BenchmarkCommands(b *testing.B) {
	inputs := &inputStore{root: b.TempDir(), costs: map[string]cost{}}
	lines := make([]string, len(rows))

	for i, r := range rows {
		command := strings.TrimSpace(r.args + " " + r.page)
		b.Run(r.input.name+"/"+strings.ReplaceAll(command, "/", "_"), func(b *testing.B) {
			usual, large := r.measureBoth(b, inputs)
			ratio := large.cpu.Seconds() / usual.cpu.Seconds()

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(large.cpu.Seconds(), "large-cpu-s")
			b.ReportMetric(large.megabytes, "large-MB")
			b.ReportMetric(ratio, "ratio")
			lines[i] = fmt.Sprintf("| `%s` | %d and %d %s | %.2f, %.2f | %.1f | %.0f, %.0f |\n",
				command, r.input.usual, 10*r.input.usual, r.input.unit,
				usual.cpu.Seconds(), large.cpu.Seconds(), ratio, usual.megabytes, large.megabytes)
		})
	}
	fmt.Println(tableHeader + strings.Join(lines, ""))
}

func (r row) measureBoth(b *testing.B, inputs *inputStore) (usual, large cost) {
	usualDir := inputs.dirOf(b, r.input, r.input.usual)
	largeDir := inputs.dirOf(b, r.input, 10*r.input.usual)
	if r.args == recordRun {
		return inputs.costs[usualDir], inputs.costs[largeDir]
	}

	var usualRounds, largeRounds []cost
	for b.Loop() {
		usualRounds = append(usualRounds, r.measure(b, usualDir))
		largeRounds = append(largeRounds, r.measure(b, largeDir))
	}
	return median(usualRounds), median(largeRounds)
}

func median(rounds []cost) cost {
	slices.SortFunc(rounds, func(a, b cost) int { return cmp.Compare(a.cpu, b.cpu) })
	return rounds[len(rounds)/2]
}

// measure runs the command once, and fails unless it has done its job.
func (r row) measure(b *testing.B, dir string) cost {
	must(b, os.RemoveAll(filepath.Join(dir, "out")))
	if r.page != "" {
		return measurePage(b, dir, r.page)
	}

	const exitInconclusive = 4 // a busy host can cause it
	cmd := newCommand(b, dir, r.args)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	err := cmd.Run()

	switch {
	case r.input.mistake != "":
		if !strings.Contains(stderr.String(), r.input.mistake) {
			b.Fatalf("%s does not report %q:\n%s", r.args, r.input.mistake, &stderr)
		}
	case r.input.isRecorded && cmd.ProcessState.ExitCode() == exitInconclusive:
	case err != nil:
		b.Fatalf("%s: %v\n%s", r.args, err, &stderr)
	}
	return costOf(cmd.ProcessState)
}

// measurePage returns the cost of a server that starts, serves one page and stops.
func measurePage(b *testing.B, dir, page string) cost {
	cmd := newCommand(b, dir, "serve --addr 127.0.0.1:0")
	stdout, err := cmd.StdoutPipe()
	must(b, err)
	must(b, cmd.Start())
	line, err := bufio.NewReader(stdout).ReadString('\n')
	must(b, err)

	response, err := http.Get(regexp.MustCompile(`http://[\d.:]+`).FindString(line) + "/" + page)
	must(b, err)
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
		b.Fatalf("%s: %s, %v", page, response.Status, err)
	}

	must(b, cmd.Process.Signal(os.Interrupt))
	_ = cmd.Wait() // The exit code only reports the interrupt.
	return costOf(cmd.ProcessState)
}

func newCommand(b *testing.B, dir, args string) *exec.Cmd {
	binary, err := filepath.Abs(cmp.Or(os.Getenv("BROWNOUT"), "../../../bin/brownout"))
	must(b, err)
	cmd := exec.CommandContext(b.Context(), binary, strings.Fields(args)...)
	cmd.Dir = dir
	return cmd
}

// costOf returns the cost of a process that has exited. Linux counts its peak memory from before the exec, so the
// benchmark itself must stay small.
func costOf(state *os.ProcessState) cost {
	kibibytes := state.SysUsage().(*syscall.Rusage).Maxrss
	return cost{state.UserTime() + state.SystemTime(), float64(kibibytes) * 1024 / 1e6}
}

// testbedCPU returns the CPU time that brownout, without the nodes, used during the load of the run in dir.
func testbedCPU(b *testing.B, dir string) time.Duration {
	text, err := os.ReadFile(filepath.Join(dir, run.ResultFile))
	must(b, err)
	var result struct{ Overhead run.Overhead }
	must(b, json.Unmarshal(text, &result))
	return time.Duration(result.Overhead.Testbed)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
