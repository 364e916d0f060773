package html

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"brownout/internal/analysis/judge"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A runData holds a run's result, manifest and events, as far as they can be read. A page is rendered even for a run
// that was cut short or that has a damaged file.
type runData struct {
	fsys fs.FS
	// result is reconstructed from the other files if result.json is unreadable. Its Schema is "" in that case.
	result   run.Result
	manifest run.Manifest
	load     plan.Load // zero if the plan is unreadable
	events   []run.Event
	gaps     missingContentList
}

// A MissingContent describes content that is missing from the page because a file could not be read.
type MissingContent struct {
	Lacks string // the missing content
	Why   string // the file and its error
}

// missingVerdict describes the content that is missing from the page of a run without a result file.
const missingVerdict = "the verdict and its reason; brownout check can compute them"

// A missingContentList collects what is missing from a page.
type missingContentList []MissingContent

// add records that content, a description of part of the page, is missing because of err. It does nothing if err is
// nil.
func (g *missingContentList) add(content string, err error) {
	if err == nil {
		return
	}
	why := err.Error()
	if path, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrNotExist) {
		why = path.Path + " is missing"
	}
	*g = append(*g, MissingContent{content, why})
}

// readRun reads the small files of a run. It fails only if fsys holds no run at all.
func readRun(fsys fs.FS) (*runData, error) {
	r := &runData{fsys: fsys}
	var err error
	if r.result, err = run.ReadResult(fsys); err != nil {
		r.result = run.Result{}
		r.gaps.add(missingVerdict, err)
	}
	allMissing := errors.Is(err, fs.ErrNotExist)
	if r.manifest, err = run.ReadManifest(fsys); err != nil {
		r.manifest = run.Manifest{}
		r.gaps.add("the host and version details", err)
	}
	allMissing = allMissing && errors.Is(err, fs.ErrNotExist)
	if r.events, err = readEvents(fsys); err != nil {
		r.gaps.add("some events", err)
	}
	if allMissing && errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no run: %s, %s and %s are all missing",
			run.ResultFile, run.ManifestFile, run.EventsFile)
	}
	if p := new(plan.Plan); run.ReadJSON(fsys, run.PlanFile, p) == nil {
		r.load = p.Load
	}
	if r.result.Schema == "" {
		r.result = r.reconstructResult()
	}
	judge.AddStory(fsys, &r.result)
	return r, nil
}

// readEvents reads a run's events. If the file is damaged, it returns the readable events together with the error.
func readEvents(fsys fs.FS) ([]run.Event, error) {
	events, readErr := run.ReadEvents(fsys)
	if readErr == nil || errors.Is(readErr, fs.ErrNotExist) {
		return events, readErr
	}
	f, err := fsys.Open(run.EventsFile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for in := bufio.NewReader(f); ; {
		line, err := in.ReadBytes('\n')
		var e run.Event
		if json.Unmarshal(line, &e) == nil {
			events = append(events, e)
		}
		if err == io.EOF {
			return events, readErr
		}
		if err != nil {
			return events, err
		}
	}
}

// reconstructResult builds a partial result from the manifest and the events, for a run that has no result file.
func (r *runData) reconstructResult() run.Result {
	m := r.manifest
	res := run.Result{Run: m.Run, Scenario: m.Scenario, Seed: m.Seed, Target: m.Target}
	faultIndex := map[string]int{} // index in res.Faults, by fault id
	for _, e := range r.events {
		switch e.Type {
		case run.PhaseStarted:
			if k := len(res.Phases); k > 0 {
				res.Phases[k-1].End = e.T
			}
			res.Phases = append(res.Phases, run.Phase{Name: e.Phase, Start: e.T, End: e.T})
		case run.FaultFired:
			faultIndex[e.Fault] = len(res.Faults)
			res.Faults = append(res.Faults, run.Fault{
				ID: e.Fault, Kind: e.Kind, Nodes: e.Nodes, Provider: e.Provider,
				Requested: e.Requested, Bit: run.EffectUnmeasured, Start: e.T, Healed: run.HealedNo, Recovery: -1,
			})
		case run.FaultMeasured, run.FaultHealed, run.FaultHealVerified:
			i, fired := faultIndex[e.Fault]
			if !fired {
				continue
			}
			f := &res.Faults[i]
			switch e.Type {
			case run.FaultHealed:
				f.End = e.T
			case run.FaultMeasured:
				f.Bit = e.Bit
				f.Measured = e.Measured
				f.Why = e.Text
			default:
				f.Healed = e.Healed
			}
		}
		if k := len(res.Phases); k > 0 && e.Type != run.PhaseStarted {
			res.Phases[k-1].End = max(res.Phases[k-1].End, e.T)
		}
	}
	for i := range res.Faults {
		if f := &res.Faults[i]; f.End == 0 && len(res.Phases) > 0 {
			f.End = res.Phases[len(res.Phases)-1].End
		}
	}
	return res
}

// failedNodes returns the failed nodes that the result names. If the result is missing, or blames a node exit without
// naming a node, it derives them from the events of unexpected exits, which include the end of each log.
func (r *runData) failedNodes() (nodes []run.FailedNode) {
	if len(r.result.FailedNodes) > 0 || (r.result.Verdict != "" && r.result.Reason != run.NodeEnded) {
		return r.result.FailedNodes
	}
	for _, e := range r.events {
		if isUnexpectedExit(e) && !slices.ContainsFunc(nodes, func(n run.FailedNode) bool { return n.Node == e.Node }) {
			nodes = append(nodes, run.FailedNode{Node: e.Node, State: "exited: " + e.Text, LogTail: e.Tail})
		}
	}
	return nodes
}

// forEachOp calls visit for every operation of the workload. If the history is damaged, it visits the operations before
// the damage and returns an error that names the position. It visits none if they are known to be wrong.
func (r *runData) forEachOp(visit func(*history.Op)) error {
	if r.result.Load.Tool.UnreliableCounts() != "" {
		return nil // a warning has the reason
	}

	numRead := 0
	workload := func(op *history.Op) {
		numRead++
		if op.Aborted() { // Count an aborted transaction as OK, as [history.Table] does.
			op = new(*op)
			op.Outcome = history.OK
		}
		if op.Phase == "" {
			visit(op)
		}
	}
	var firstErr error
	// Try the binary history file first, because it is five times faster to read.
	for _, name := range []string{run.SpoolFile, run.HistoryFile} {
		err := readHistory(r.fsys, name, workload)
		if err == nil {
			return nil
		}
		if firstErr == nil || errors.Is(firstErr, fs.ErrNotExist) {
			firstErr = err
		}
		if numRead > 0 {
			// Do not fall back to the other history file, which would repeat the operations that were already visited.
			break
		}
	}
	return firstErr
}

// readHistory reads one history file. If a binary history file was cut short, it reads the part that is complete.
func readHistory(fsys fs.FS, name string, visit func(*history.Op)) error {
	err := history.EachInFile(fsys, name, visit)
	if errors.Is(err, history.ErrTruncated) {
		f, fileErr := fsys.Open(name)
		if fileErr != nil {
			return err
		}
		defer f.Close()
		at, ok := f.(io.ReaderAt)
		st, fileErr := f.Stat()
		if !ok || fileErr != nil {
			return err
		}
		for op, readErr := range history.ReadSpool(at, st.Size()) {
			if readErr != nil {
				break
			}
			visit(&op)
		}
	}
	return err
}

// leaderChangeMarks returns a mark for each election that the result counts. With several shards, each mark names its
// shard.
func (r *runData) leaderChangeMarks() (marks []Mark) {
	record := run.LeadershipOf(r.events)
	hasShards := slices.ContainsFunc(record, func(e run.LeaderEvent) bool { return e.Shard > 0 })

	for _, e := range record.Elections() {
		mark := Mark{At: seconds(e.At), Text: e.Node + " is leader", Kind: "leader"}
		if hasShards {
			mark.Text += fmt.Sprint(" of shard ", e.Shard)
		}
		marks = append(marks, mark)
	}
	return slices.Compact(marks)
}

// marks returns the points in time that the charts mark: leader changes, fixes and node exits.
func (r *runData) marks() []Mark {
	marks := r.leaderChangeMarks()
	for _, e := range r.events {
		switch e.Type {
		case run.FixApplied:
			marks = append(marks, Mark{seconds(e.T), "fix: " + e.Kind, "fix"})
		case run.NodeExited:
			if len(r.result.Phases) > 0 && e.T < r.result.Phases[len(r.result.Phases)-1].End {
				marks = append(marks, Mark{seconds(e.T), strings.TrimSpace(e.Node + " exited"), "exit"})
			}
		}
	}
	return marks
}
