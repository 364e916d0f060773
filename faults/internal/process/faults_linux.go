package process

import (
	"context"
	"sync"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
)

// A Bench holds the state of process faults on one cluster.
type Bench struct {
	*fault.Bench
	// the active freezes of nodes, by provider name; each requested value is true
	Frozen       map[string]*fault.RequestLedger[string, bool]
	Downs        DownNodes
	stuckThreads sync.Map // maps a node's name to a description of the threads that its latest freeze did not stop

	gcPauseEmulated sync.Map // maps a node's name to whether its latest gc.pause was emulated by a freeze

	namedPauses fault.RequestLedger[string, string] // for each node, the names of the processes that faults have paused
	// stoppedPids holds, for each node, the pids of the processes that were paused by name. It is guarded by the mutex
	// of namedPauses.
	stoppedPids map[*cluster.Node][]int
}

// BenchOf returns the state of the process faults that is stored in b, and creates it on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(at *fault.Bench) *Bench {
	b := &Bench{Bench: at, Frozen: map[string]*fault.RequestLedger[string, bool]{}}
	b.Downs.bench = at
	b.namedPauses.Apply = fault.ApplyPerNode(at, b.stopNamed)
	b.stoppedPids = map[*cluster.Node][]int{}
	for _, provider := range pauseProviderNames {
		b.Frozen[provider] = &fault.RequestLedger[string, bool]{Apply: func(ctx context.Context, node string, requested []bool) error {
			return b.setFrozen(ctx, provider, node, len(requested) > 0)
		}}
	}
	return b
}

// Mechanisms lists the kinds of process faults, each with its providers, its meter and its calibration settings.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "process.pause", Meter: newProcessPauseMeter,
		Providers: []fault.ProviderSpec[Bench]{
			fault.NewProviderSpec("freezer2", PauseProviderFor("freezer2")),
			fault.NewProviderSpec("sigstop", PauseProviderFor("sigstop")),
			// The cgroup v1 freezer is the last choice, since a process that it has frozen ignores SIGKILL.
			fault.NewProviderSpec("freezer1", PauseProviderFor("freezer1")),
		},
		Calibration: fault.Calibration[Bench]{
			Hold:  2 * time.Second,
			Doses: fault.DurationParamSets("length", 20, 50, 100, 200, 500),
		},
	},
	{
		Kind: "process.kill", Meter: withNamedKillMeter(NewKillMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("signal", killProviderFor(syscall.SIGKILL))},
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond,
			Doses: fault.DurationParamSets("restart", 300, 400, 500, 750,
				1000), Print: fault.PrintDowntime,
		},
	},
	{
		Kind: "process.term", Meter: withNamedKillMeter(newTermMeter),
		Providers: []fault.ProviderSpec[Bench]{fault.NewProviderSpec("signal", killProviderFor(syscall.SIGTERM))},
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond,
			Doses: fault.DurationParamSets("restart", 300, 400, 500, 750,
				1000), Print: fault.PrintDowntime,
		},
	},
	{
		Kind: "process.restart", Meter: newRestartMeter,
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("signal", nil, (*Bench).injectRestart, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 2500 * time.Millisecond, Print: printRestart,
			Doses: []fault.Dose{
				{"data": "same", "down_ns": int64(300 * time.Millisecond)},
				{"data": "same", "down_ns": int64(500 * time.Millisecond)},
				{"data": "lost", "down_ns": int64(500 * time.Millisecond)},
				{"data": "older", "age_ns": int64(200 * time.Millisecond), "down_ns": int64(500 * time.Millisecond)},
				{"data": "same", "down_ns": int64(time.Second)},
			},
		},
	},
	{
		Kind: "process.crashloop", Meter: newCrashLoopMeter,
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("signal", nil, (*Bench).injectCrashloop, nil)},
		Calibration: fault.Calibration[Bench]{
			Hold: 3 * time.Second, Doses: fault.DurationParamSets("every", 200, 300, 500, 750, 1000),
			Print: printCrashloop,
		},
	},
})

func printRestart(r *fault.Row, d, v fault.Dose) {
	r.Requested = fault.FormatDuration(d.Duration("down")) + " " + d.String("data")
	r.MeasuredP50 = fault.FormatDuration(v.Duration("down"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("down_ns"), d.Float("down_ns"))
}

var printCrashloop = fault.NewRowPrinter("every_ns", "every_ns", fault.FormatNanos)
