package session

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

const (
	maxRefusalNotes = 20     // bounds the events about refused requests
	toolBinDir      = ".bin" // in the run directory, while the load tool runs
	// savePauseFactor limits the saving of the plan, which grows with each step, to 2 % of the time.
	savePauseFactor = 50
)

// A steering serves the control URL to a load tool, and records its requests in place of a planned timeline.
type steering struct {
	s           *session
	steps       *livecluster.Steps
	stopServing func()
	changed     chan struct{} // signals that a step has begun or ended
	refusals    atomic.Int64

	startedPhases int // the number of phases whose start is in the event log
}

// startSteering opens the control URL of a server, and passes it to the load tool.
func (s *session) startSteering(ctx context.Context, server *livecluster.Server) error {
	testbed.ArmDisks(ctx, s.cluster)
	s.faultInjector.PrepareForRequests(ctx)

	st := &steering{s: s, steps: server.Steps, changed: make(chan struct{}, 1)}
	st.steps.IsRun = true
	st.steps.OnRefusal = st.recordRefusal
	url, stop, err := server.ServeControl(ctx)
	if err != nil {
		return err
	}

	st.stopServing = stop
	s.steering = st
	s.commands.ToolEnv = []string{livecluster.ControlVariable + "=" + url}
	return s.putSelfOnPath()
}

// putSelfOnPath lets the load tool call this very brownout, whatever its file is called. sudo often resets the PATH.
func (s *session) putSelfOnPath() error {
	exe, _ := filepath.EvalSymlinks(s.Exe)
	info, err := buildinfo.ReadFile(exe)
	if isOtherProgram := err != nil || !strings.Contains(info.Path, "cmd/brownout"); isOtherProgram {
		return nil // it only uses brownout as a library
	}

	dir := s.path(toolBinDir)
	searchPath := cmp.Or(s.Plan.Load.Tool.Env["PATH"], os.Getenv("PATH"))
	s.commands.ToolEnv = append(s.commands.ToolEnv, "PATH="+dir+":"+searchPath)
	exe, err = filepath.Abs(exe)
	return cmp.Or(err, os.Mkdir(dir, 0o755), os.Symlink(exe, filepath.Join(dir, "brownout")))
}

func (st *steering) recordRefusal(err error) {
	if st.refusals.Add(1) <= maxRefusalNotes {
		st.s.emitNoteOfKind(run.RefusedStepNote, "brownout refused a request of the test: %.300s", run.FirstLine(err.Error()))
	}
}

func (st *steering) onEvent(e run.Event) {
	if !st.steps.RecordTime(e) {
		return
	}
	select {
	case st.changed <- struct{}{}:
	default:
	}
}

// run runs the load tool. However the tool ends, run then heals all faults and stores the steps.
func (st *steering) run(ctx context.Context) error {
	s := st.s
	toolCtx, markToolEnded := context.WithCancel(ctx)
	var saving sync.WaitGroup
	saving.Go(func() { st.saveEachChange(toolCtx) })

	loadErr := s.runLoad(ctx)
	end := s.clock.Now()
	markToolEnded()
	saving.Wait()

	// An action in progress may be waiting for a fault to end, and a request in progress may add another fault.
	healErr := s.faultInjector.RemoveAll()
	st.stopServing()
	healErr = errors.Join(healErr, s.faultInjector.RemoveAll())
	if isStoreError(healErr) { // the verdict reports a node that did not recover
		healErr = nil
	}
	return errors.Join(loadErr, healErr, st.savePlan(end), st.saveTimeline(), os.RemoveAll(s.path(toolBinDir)))
}

// saveEachChange keeps the stored plan current until ctx ends, so that even a killed run can be judged.
func (st *steering) saveEachChange(ctx context.Context) {
	for {
		began := time.Now()
		_ = st.savePlan(clock.Never) // the final call reports an error
		select {
		case <-ctx.Done():
		case <-time.After(min(savePauseFactor*time.Since(began), time.Second)):
		}

		select {
		case <-ctx.Done():
			return
		case <-st.changed:
		}
	}
}

// savePlan stores the plan with the steps so far, and records the start of each new phase. toolEnd is [clock.Never] while
// the tool runs.
func (st *steering) savePlan(toolEnd time.Duration) error {
	s := st.s
	p, _ := st.steps.Recorded()
	p.Phases = steeredPhases(p, toolEnd)
	s.actualPlan = p

	for ; st.startedPhases < len(p.Phases); st.startedPhases++ {
		phase := p.Phases[st.startedPhases]
		s.events.Emit(run.Event{T: max(int64(phase.Start), 1), Type: run.PhaseStarted, Phase: phase.Name})
	}
	return run.WriteFileDurably(s.path(run.PlanFile), plan.Encode(p))
}

func (st *steering) saveTimeline() error {
	s := st.s
	_, entries := st.steps.Recorded()
	scenario, err := s.Entries.FixedTimeline(s.Source, s.actualPlan, entries, s.Dir)
	if err != nil {
		s.emitNoteOfKind(run.WarningNote, "%s was not written: %v", run.TimelineFile, err)
		return nil
	}
	return run.WriteFileDurably(s.path(run.TimelineFile), scenario)
}

// steeredPhases returns the phases of a steered run. The fault phase lasts from the first step to the end of the last
// one. While the tool runs, another step may follow, so there is no recovery phase yet.
func steeredPhases(p *plan.Plan, toolEnd time.Duration) []plan.Phase {
	end := max(min(toolEnd, p.Load.Tool.TimeLimit), 1)
	first, last := end, time.Duration(0)
	include := func(start, end time.Duration) {
		if start > 0 { // otherwise the step has not begun
			first = min(first, start)
			last = max(last, end)
		}
	}
	for _, f := range p.Faults {
		include(f.Start, f.End)
	}
	for _, a := range p.Actions {
		include(a.At, a.At+a.For)
	}

	phases := []plan.Phase{{Name: "baseline", End: first}}
	if first == end {
		return phases
	}
	if toolEnd == clock.Never || last >= end {
		return append(phases, plan.Phase{Name: "fault", Start: first, End: end})
	}
	last = max(last, first+1) // a failed injection has no length
	return append(phases,
		plan.Phase{Name: "fault", Start: first, End: last},
		plan.Phase{Name: "recovery", Start: last, End: end})
}
