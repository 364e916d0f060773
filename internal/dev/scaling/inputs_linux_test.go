package scaling

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// An input is a kind of working directory that can be generated in any size.
type input struct {
	name       string
	usual      int // the usual size
	unit       string
	write      func(g *generator, size int)
	mistake    string // part of the error that an invalid input must cause
	isRecorded bool   // whether it holds real runs
}

var (
	validFaults  = &input{name: "faults", usual: 50, unit: "faults", write: writeFaults}
	repeatedTypo = &input{
		name:    "typo",
		usual:   100,
		unit:    "faults with the same mistake",
		write:   writeRepeatedTypo,
		mistake: "process.kill: {on: n",
	}
	misspelledFields = &input{
		name:    "misspelled",
		usual:   50,
		unit:    "faults with a misspelled field",
		write:   writeMisspelledFields,
		mistake: `did you mean "for"?`,
	}
	delayTable    = &input{name: "table", usual: 1000, unit: "rows of times and delays", write: writeDelayTable}
	pingOutput    = &input{name: "ping", usual: 1000, unit: "lines of ping", write: writePingOutput}
	scenarioFiles = &input{name: "suite", usual: 30, unit: "scenarios", write: writeScenarioFiles}
	sweepSettings = &input{name: "sweep", usual: 30, unit: "settings", write: writeSweep}
	clusterNodes  = &input{name: "nodes", usual: 2, unit: "nodes", write: writeCluster}

	keysAsJSON   = &input{name: "keys", usual: 100_000, unit: "operations on 1000 keys", write: writeKeysAsJSON}
	keysAsEDN    = &input{name: "edn", usual: 100_000, unit: "operations on 1000 keys", write: writeKeysAsEDN}
	oneRegister  = &input{name: "register", usual: 10_000, unit: "operations on one register", write: writeRegister}
	transactions = &input{name: "txn", usual: 10_000, unit: "transactions", write: writeTransactions}

	longRun      = &input{name: "run", usual: 6, unit: "s of load", write: recordLongRun, isRecorded: true}
	shardedSuite = &input{name: "shards", usual: 2, unit: "runs in two shards", write: recordShards, isRecorded: true}
	manyRuns     = &input{name: "runs", usual: 20, unit: "short runs", write: recordManyRuns, isRecorded: true}
)

// An inputStore generates each input once, when a row first needs it.
type inputStore struct {
	root  string
	costs map[string]cost // the cost of recording each directory that is complete; zero for most inputs
}

func (s *inputStore) dirOf(b *testing.B, in *input, size int) string {
	if in.isRecorded {
		needs.Host(b, needs.Root)
	}
	dir := filepath.Join(s.root, fmt.Sprint(in.name, size))
	if _, exists := s.costs[dir]; exists {
		return dir
	}

	must(b, os.Mkdir(dir, 0o755))
	g := &generator{Rand: rand.New(rand.NewPCG(1, 0)), b: b, dir: dir}
	in.write(g, size)
	s.costs[dir] = g.recording
	return dir
}

// A generator writes one input into a directory.
type generator struct {
	*rand.Rand
	b         *testing.B
	dir       string
	recording cost
}

func (g *generator) stream(name string, write func(w io.Writer)) {
	f, err := os.Create(filepath.Join(g.dir, name))
	must(g.b, err)
	defer f.Close()

	w := bufio.NewWriter(f)
	write(w)
	must(g.b, w.Flush())
}

// lines writes a file of a header and count lines.
func (g *generator) lines(name, header string, count int, line func(i int) string) {
	g.stream(name, func(w io.Writer) {
		fmt.Fprint(w, header)
		for i := range count {
			fmt.Fprintln(w, line(i))
		}
	})
}

func (g *generator) file(name, text string) { g.lines(name, text, 0, nil) }

const (
	scenarioHeader = "version: 1\nname: generated\nseed: 1\n"
	faultsHeader   = scenarioHeader + "timeline:\n  baseline: 2s\n  faults:\n"
)

// fault returns a random item of timeline.faults, which begins after i others.
func (g *generator) fault(i int) string {
	kinds := []string{
		"disk.delay: {on: n%d, add: %dms}",
		"net.delay: {from: n%d, add: %dms}",
		"net.loss: {from: n%d, percent: %d%%}",
		"cpu.quota: {on: n%d, percent: %d%%}",
		"process.pause: {on: n%d, length: %d0ms}",
	}
	fault := fmt.Sprintf(kinds[g.IntN(len(kinds))], 1+g.IntN(3), 10+g.IntN(40))
	return fmt.Sprintf("  - {at: %ds, for: 2s, %s}", 3*i, fault)
}

func writeFaults(g *generator, size int) { g.lines("s.yaml", faultsHeader, size, g.fault) }

func writeRepeatedTypo(g *generator, size int) {
	g.lines("s.yaml", faultsHeader, size, func(i int) string {
		return fmt.Sprintf("  - {at: %ds, process.kill: n%d}", 5*i, 1+g.IntN(3))
	})
}

func writeMisspelledFields(g *generator, size int) {
	g.lines("s.yaml", faultsHeader, size, func(i int) string { return strings.Replace(g.fault(i), "for:", "fro:", 1) })
}

func writeDelayTable(g *generator, size int) {
	writeReplay(g, size)
	g.lines("trace.txt", "time_s,delay_ms\n", size, func(i int) string {
		return fmt.Sprintf("%.1f,%.2f", float64(i)/5, 20+5*g.ExpFloat64())
	})
}

func writePingOutput(g *generator, size int) {
	writeReplay(g, size)
	g.lines("trace.txt", "PING 192.0.2.1 (192.0.2.1) 56(84) bytes of data.\n", size, func(i int) string {
		return fmt.Sprintf("[%.6f] 64 bytes from 192.0.2.1: icmp_seq=%d ttl=57 time=%.1f ms",
			1.7e9+float64(i)/5, i+1, 20+5*g.ExpFloat64())
	})
}

// writeReplay writes a scenario that replays the whole of a trace with five samples a second.
func writeReplay(g *generator, samples int) {
	const fault = `  - {at: 0s, for: %ds, net.delay: {from: n1, trace: "@trace.txt"}}`
	g.file("s.yaml", faultsHeader+fmt.Sprintf(fault, samples/5))
}

func writeScenarioFiles(g *generator, size int) {
	for i := range size {
		name := fmt.Sprint("s", i)
		g.lines(name+".yaml", strings.Replace(faultsHeader, "generated", name, 1), 5, g.fault)
	}
}

func writeSweep(g *generator, size int) {
	const sweep = "  - {at: 0s, for: 2s, disk.delay: {on: leader, add: 1ms}}\nrepeats: 3\nvary:\n" +
		"  timeline.faults[0].disk.delay.on: [n1, n2, n3, leader, all]\n  timeline.faults[0].disk.delay.add:\n"
	g.lines("s.yaml", faultsHeader+sweep, size/5, func(i int) string { return fmt.Sprintf("  - %dms", i+1) })
}

func writeCluster(g *generator, size int) {
	g.file("s.yaml", scenarioHeader+fmt.Sprintf("target: {nodes: %d}\ntimeline: {baseline: 5s}\n", size))
}

const recordRun = "run s.yaml --out runs/a"

// record runs a command that starts clusters.
func (g *generator) record(args string) cost {
	return row{input: &input{isRecorded: true}, args: args}.measure(g.b, g.dir)
}

// copyRun copies runs/a. The copy gets an id of its own, because commands skip a run that they have seen.
func (g *generator) copyRun(name string) {
	original, dir := os.DirFS(filepath.Join(g.dir, "runs", "a")), filepath.Join(g.dir, "runs", name)
	must(g.b, os.CopyFS(dir, original))
	manifest, err := run.ReadManifest(original)
	must(g.b, err)

	for _, file := range []string{run.ManifestFile, run.ResultFile} {
		text, err := fs.ReadFile(original, file)
		must(g.b, err)
		g.file(filepath.Join("runs", name, file), strings.ReplaceAll(string(text), manifest.Run, manifest.Run+name))
	}
}

// recordLongRun records runs/a, with a fault for every 6 s, and copies it to runs/b.
func recordLongRun(g *generator, seconds int) {
	header := scenarioHeader + "workload: {load: {rate: 1000/s}}\nexpect: [linearizable]\n" +
		fmt.Sprintf("timeline:\n  baseline: %ds\n  recovery: 1s\n  faults:\n", seconds/2)
	g.lines("s.yaml", header, seconds/6, func(i int) string {
		return fmt.Sprintf("  - {at: %ds, for: 2s, disk.delay: {on: leader, add: %dms}}", 3*i, 5+g.IntN(20))
	})

	g.recording = g.record(recordRun)
	g.recording.cpu = testbedCPU(g.b, filepath.Join(g.dir, "runs", "a"))
	g.copyRun("b")
}

const shortScenario = "version: 1\nname: s%d\nseed: 1\ntimeline: {baseline: 500ms}\n"

func recordShards(g *generator, size int) {
	for i := range size {
		g.file(fmt.Sprintf("s%d.yaml", i), fmt.Sprintf(shortScenario, i))
	}
	g.record("test . --shard 1/2 --out shards/1")
	g.record("test . --shard 2/2 --out shards/2")
}

func recordManyRuns(g *generator, size int) {
	g.file("s.yaml", fmt.Sprintf(shortScenario, 0))
	g.record(recordRun)
	for i := range size - 1 {
		g.copyRun(fmt.Sprint("copy", i))
	}
}
