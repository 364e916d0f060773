package host

import (
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/consoletest"
	"brownout/faults"
	"brownout/internal/livecluster"
)

var exampleRows = []faults.Row{
	{
		Kind: "process.crashloop", Provider: "blkio.throttle", Verdict: faults.RowOK, Requested: "100Mbit/s",
		MeasuredP50: "99.87Mbit/s", MeasuredP99: "100.2Mbit/s", Sigma: "1.2Mbit/s", N: 1000,
		Why: consoletest.LongSentence,
	},
	{Kind: "net.delay", Verdict: faults.RowUnavailable, Why: consoletest.LongSentence, Cure: consoletest.LongSentence},
}

func printExampleTry(o *console.Output) {
	steps := []livecluster.Step{{At: 250e6, Kind: "ready", Node: "n1", Interpretation: "not ready: " +
		consoletest.LongSentence}}
	tried := livecluster.TryResult{Error: "n1 is not ready: " +
		consoletest.LongSentence, Remedy: consoletest.LongSentence}
	printTryResult(o.Out, tried, steps, o.Term.Width)
}

func printExampleCluster(o *console.Output) {
	printClusterNodes(o, livecluster.Info{
		ID: "abcd", Dir: "/var/lib/brownout/clusters/2026-01-02T03-04-05_slow-leader-disk_abcd",
		Nodes: []livecluster.NodeInfo{{Name: "n1", Role: "leader", Client: "10.0.0.1:6379"}},
	})
}

func printExamplePath(o *console.Output) {
	path := faults.Path{From: "n1", To: "n2", Sent: 1000, Min: 1234567, P50: 1234567, P90: 1234567, P99: 1234567}
	printPaths(o, []faults.Path{path}, probeOptions{tcpDuration: 1e9})
}

func TestReportsOnTheHostFitAndBeginWithTheirAnswer(t *testing.T) {
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleTry), `failed: n1 is not ready`, false)
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleCluster), `n1 +leader`, false)
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExamplePath), `n1 to n2 +one way`, false)

	doctor := consoletest.PrintedBy(func(o *console.Output) { printFaultSupport(o, exampleRows, 1) })
	consoletest.CheckLayout(t, doctor, `1 of 2 faults`, true)
	calibration := consoletest.PrintedBy(func(o *console.Output) { printCalibration(o.WrappedOut(), exampleRows) })
	consoletest.CheckLayout(t, calibration, `1 of 2 fault`, false)
}
