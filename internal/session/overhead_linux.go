package session

import (
	"context"
	"sync/atomic"
	"time"

	"brownout/internal/run"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/cost"
)

// numRunsUnderLoad counts the runs of this process that are currently under load. The process's CPU time is divided
// equally among them.
var numRunsUnderLoad atomic.Int64

// An overheadTracker attributes CPU time to the nodes and to the components of brownout itself. It is not safe for
// concurrent use: until finish is called, only its telemetry source may read it.
type overheadTracker struct {
	s               *session
	startTime       time.Time
	atStart         run.Overhead
	lastReading     run.Overhead      // cumulative CPU times at the last reading
	lastProcessCPU  run.OverheadParts // CPU times of this whole process at the last reading
	processCPUShare run.OverheadParts // this run's share of the process's CPU times so far
}

func (s *session) newOverheadTracker() *overheadTracker {
	numRunsUnderLoad.Add(1)
	m := &overheadTracker{s: s, startTime: time.Now()}
	m.atStart = m.readCPUTimes()
	return m
}

// telemetrySource returns a telemetry source that samples, once a second, the CPU time used since the tracker was
// created.
func (t *overheadTracker) telemetrySource() telemetry.Source {
	read := func(context.Context) (map[string]float64, error) {
		return t.readCPUTimes().Sub(t.atStart).Values(), nil
	}
	return telemetry.Source{Node: "host", Name: run.OverheadSource, SkipTicks: 9, Read: read}
}

// finish records the CPU time used since the tracker was created.
func (t *overheadTracker) finish() {
	t.s.events.Emit(run.Event{Type: run.OverheadReport, Data: run.Pack(t.readCPUTimes().Sub(t.atStart))})
	numRunsUnderLoad.Add(-1)
}

// readCPUTimes returns the cumulative CPU times of the nodes and of brownout's components.
func (t *overheadTracker) readCPUTimes() run.Overhead {
	c := t.s.cluster
	o := run.Overhead{For: int64(time.Since(t.startTime)), Parts: t.shareOfProcessCPU()}
	for _, n := range c.Boxes() {
		// the usage is 0 without CPU accounting, in which case the result has no overhead ratio
		used, _ := n.Group().CPUUsage()
		o.Nodes += int64(used)
		o.Parts.Probes += int64(n.ProbeCPU())
		if init := int64(telemetry.CPUTime(n.InitPid())); n.Slowable() {
			o.Parts.SlowFS += init
		} else {
			o.Parts.Supervisor += init
		}
	}
	if all, err := c.Group().CPUUsage(); err == nil {
		o.Faults = int64(all) - o.Nodes
	}
	for _, n := range c.Boxes() {
		if n.TracerPid() > 0 {
			o.Faults += int64(telemetry.CPUTime(n.TracerPid()))
		}
	}
	if pid := c.Switch().WirePID(); pid > 0 {
		o.Parts.Wire = int64(telemetry.CPUTime(pid))
	}
	if t.s.load != nil {
		p := t.s.load.Progress()
		o.Parts.History = int64(p.HistoryCPU)
		o.Parts.Checker = int64(p.CheckerCPU)
	}
	o.Parts.Load = int64(t.s.loadCPU()) - o.Parts.History - o.Parts.Checker
	last := t.lastReading.Parts.All()
	for i, p := range o.Parts.All() {
		*p.CPU = max(*p.CPU, *last[i].CPU) // keep the last value for a process that has exited
	}
	t.lastReading = o
	return o
}

// shareOfProcessCPU returns this run's share of the CPU time of brownout's main process.
func (t *overheadTracker) shareOfProcessCPU() run.OverheadParts {
	now := run.OverheadParts{
		Telemetry: int64(cost.Telemetry.Total()), Stacks: int64(cost.Stacks.Total()),
		Probes: int64(cost.Probes.Total()), Supervisor: int64(cost.UnchargedCPU()),
	}
	runs := numRunsUnderLoad.Load()
	last := t.lastProcessCPU.All()
	share := t.processCPUShare.All()
	for i, p := range now.All() {
		*share[i].CPU += (*p.CPU - *last[i].CPU) / runs
	}
	t.lastProcessCPU = now
	return t.processCPUShare
}
