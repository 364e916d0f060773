// Package process implements faults that pause, kill and restart processes, and the meters that verify that these
// faults take effect.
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
	Frozen       map[string]*fault.Ledger[string, bool]
	Downs        Downs
	stuckThreads sync.Map // maps a node's name to a description of the threads that its latest freeze did not stop

	gcPauseEmulated sync.Map // maps a node's name to whether its latest gc.pause was emulated by a freeze

	namedPauses fault.Ledger[string, string] // for each node, the names of the processes that faults have paused
	// stoppedPids holds, for each node, the pids of the processes that were paused by name. It is guarded by the mutex
	// of namedPauses.
	stoppedPids map[*cluster.Node][]int
}

// At returns the state of the process faults that is stored in b, and creates it on first use.
func At(b *fault.Bench) *Bench { return fault.Keep(b, newBench) }

func newBench(at *fault.Bench) *Bench {
	b := &Bench{Bench: at, Frozen: map[string]*fault.Ledger[string, bool]{}}
	b.Downs.bench = at
	b.namedPauses.Apply = fault.PerNode(at, b.stopNamed)
	b.stoppedPids = map[*cluster.Node][]int{}
	for _, provider := range pauseProviderNames {
		b.Frozen[provider] = &fault.Ledger[string, bool]{Apply: func(ctx context.Context, node string, requested []bool) error {
			return b.setFrozen(ctx, provider, node, len(requested) > 0)
		}}
	}
	return b
}

// Faults lists the kinds of process faults, each with its providers, its meter and its calibration settings.
var Faults = fault.Everywhere(At, []fault.Mechanism[Bench]{
	{
		Kind: "process.pause", Meter: newProcessPauseMeter,
		Sources: []fault.Source[Bench]{
			fault.By("freezer2", NewPause("freezer2")),
			fault.By("sigstop", NewPause("sigstop")),
			// The cgroup v1 freezer is the last choice, since a process that it has frozen ignores SIGKILL.
			fault.By("freezer1", NewPause("freezer1")),
		},
		Trial: fault.Trial[Bench]{Hold: 2 * time.Second, Doses: fault.Times("length", 20, 50, 100, 200, 500)},
	},
	{
		Kind: "process.kill", Meter: withNamedKillMeter(MeterKill),
		Sources: []fault.Source[Bench]{fault.By("signal", killProviderFor(syscall.SIGKILL))},
		Trial: fault.Trial[Bench]{Hold: 1500 * time.Millisecond, Doses: fault.Times("restart", 300, 400, 500, 750,
			1000), Print: fault.PrintDowntime},
	},
	{
		Kind: "process.term", Meter: withNamedKillMeter(newTermMeter),
		Sources: []fault.Source[Bench]{fault.By("signal", killProviderFor(syscall.SIGTERM))},
		Trial: fault.Trial[Bench]{Hold: 1500 * time.Millisecond, Doses: fault.Times("restart", 300, 400, 500, 750,
			1000), Print: fault.PrintDowntime},
	},
	{
		Kind: "process.restart", Meter: newRestartMeter,
		Sources: []fault.Source[Bench]{fault.Via("signal", nil, (*Bench).injectRestart, nil)},
		Trial: fault.Trial[Bench]{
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
		Sources: []fault.Source[Bench]{fault.Via("signal", nil, (*Bench).injectCrashloop, nil)},
		Trial: fault.Trial[Bench]{
			Hold: 3 * time.Second, Doses: fault.Times("every", 200, 300, 500, 750, 1000),
			Print: printCrashloop,
		},
	},
})

func printRestart(r *fault.Row, d, v fault.Dose) {
	r.Requested = fault.Short(d.Duration("down")) + " " + d.String("data")
	r.MeasuredP50 = fault.Short(v.Duration("down"))
	r.ErrorPct = fault.Off(v.Float("down_ns"), d.Float("down_ns"))
}

var printCrashloop = fault.Prints("every_ns", "every_ns", fault.Nanos)
