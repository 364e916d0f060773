package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"brownout/internal/analysis/trace"
	"brownout/internal/history"
	"brownout/internal/run"
)

func (t *tables) addPhases(r Run) error {
	rows, err := phasesOf(&r.Result)
	for _, row := range rows {
		err = errors.Join(err, t.runs.add(row))
	}
	return err
}

// phasesOf returns the rows of one run.
func phasesOf(res *run.Result) (rows []runRow, err error) {
	config, err := object(res.Target.Config)
	if err != nil {
		return nil, err
	}
	culprit := ""
	if s := res.Diagnosis.Suspects; len(s) > 0 {
		culprit = strings.TrimSuffix(s[0].Culprit+"@"+s[0].Role, "@")
	}
	timed := res.Load.Tool == nil || res.Load.Tool.Source != run.FromIntervals
	for _, p := range res.Phases {
		all, get, put := p.Ops["all"], p.Ops["get"].Response, p.Ops["put"].Response
		rows = append(rows, runRow{
			Run: res.Run, Scenario: res.Scenario, Seed: int64(res.Seed), Verdict: string(res.Verdict), Why: res.Why, Culprit: culprit,
			Target: res.Target.Kind, Version: res.Target.Version, Nodes: int64(res.Target.Nodes), Config: config, Host: res.Host.Noise,
			Phase: p.Name, Start: p.Start, End: p.End, OK: all.OK, Failed: all.Fail, Unknown: all.Unknown, Rate: all.Rate,
			ResponseP50: known(all.Response.P50, timed), ResponseP90: known(all.Response.P90, timed),
			ResponseP99: known(all.Response.P99, timed), ResponseMax: known(all.Response.Max, timed),
			GetP50: known(get.P50, get.N > 0), GetP99: known(get.P99, get.N > 0), PutP50: known(put.P50, put.N > 0), PutP99: known(put.P99, put.N > 0),
		})
	}
	return rows, nil
}

// known is a number, or null if it is not known.
func known(n int64, is bool) *int64 {
	if !is {
		return nil
	}
	return &n
}

// object is a map as JSON; empty if it is.
func object[V any](m map[string]V) (string, error) {
	if len(m) == 0 {
		return "", nil
	}
	b, err := json.Marshal(m)
	return string(b), err
}

func (t *tables) addOperations(r Run) error {
	ops, _, err := history.ReadFiles(r.Files, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return err
	}
	for i := range ops {
		o := &ops[i]
		phase := o.Phase
		if phase == "" {
			phase = phaseAt(r.Result.Phases, o.Due)
		}
		if err := t.operations.add(operationRow{
			Run: r.Result.Run, Op: o.ID, Client: int64(o.Client), Node: o.Node, Kind: string(o.Kind), Key: o.Key,
			Value: o.Value, Expect: o.Expect, Result: o.Result, Swapped: o.Swapped, Outcome: string(o.Outcome),
			Due: o.Due, Call: o.Call, Return: o.Return, Response: o.Return - o.Due,
			Phase: phase, Faults: faultsAt(r.Result.Faults, o.Due), Error: o.Error,
		}); err != nil {
			return err
		}
	}
	return nil
}

func phaseAt(phases []run.Phase, at int64) string {
	for _, p := range phases {
		if p.Start <= at && at < p.End {
			return p.Name
		}
	}
	return ""
}

func faultsAt(faults []run.Fault, at int64) string {
	var ids []string
	for _, f := range faults {
		if f.Provider != "" && f.Start <= at && (at < f.End || f.End == 0) { // without a provider, it never fired
			ids = append(ids, f.ID)
		}
	}
	return strings.Join(ids, " ")
}

// addStages leaves out runs whose nodes noted nothing, as those of other stores than kvserver.
func (t *tables) addStages(r Run) error {
	most := 0
	for _, p := range r.Result.Phases {
		all := p.Ops["all"]
		most += int(all.OK + all.Fail + all.Unknown)
	}
	pick := trace.Pick{Op: -1, Slowest: max(most, 1)} // all of them
	notes, err := trace.Read(r.Files, pick, false)
	if errors.Is(err, trace.ErrNoNotes) {
		return nil
	}
	if err != nil {
		return err
	}
	stories := notes.Select(pick)
	slices.SortFunc(stories, func(a, b *trace.Story) int { return int(a.Op.ID - b.Op.ID) })
	for _, s := range stories {
		for _, st := range s.Stages {
			if err := t.stages.add(stageRow{Run: r.Result.Run, Op: s.Op.ID, Stage: st.Name, Node: st.Node, Start: st.Start, End: st.End, Slow: s.Slow}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *tables) addTelemetry(r Run) error {
	for s, err := range run.Samples(r.Files) {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was not measured
		}
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(s.Values)) {
			m, _ := run.MetricNamed(s.Source, name) // what is not known has neither unit nor kind
			if err := t.telemetry.add(sampleRow{
				Run: r.Result.Run, T: s.T, Node: s.Node, Source: s.Source, Metric: name, Value: s.Values[name], Unit: string(m.Unit), Kind: string(m.Kind),
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *tables) addEvents(r Run) error {
	events, err := run.ReadEvents(r.Files)
	if err != nil {
		return err
	}
	for _, e := range events {
		var raw struct { // as events.jsonl has it
			Requested, Measured json.RawMessage
			Rest                json.RawMessage `json:"data"`
		}
		b, err := json.Marshal(e)
		if err == nil {
			err = json.Unmarshal(b, &raw)
		}
		if err != nil {
			return fmt.Errorf("event at %d ns: %w", e.T, err)
		}
		if err := t.events.add(eventRow{
			Run: r.Result.Run, T: e.T, Type: string(e.Type), Phase: e.Phase, Node: e.Node, Nodes: strings.Join(e.Nodes, " "),
			Fault: e.Fault, Fix: e.Fix, Kind: e.Kind, Text: e.Text,
			Requested: string(raw.Requested), Measured: string(raw.Measured), Data: string(raw.Rest),
		}); err != nil {
			return err
		}
	}
	return nil
}

func (t *tables) addFaults(r Run) error {
	for _, f := range r.Result.Faults {
		requested, err := object(f.Requested)
		if err != nil {
			return err
		}
		measured, err := object(f.Measured)
		if err != nil {
			return err
		}
		if err := t.faults.add(faultRow{
			Run: r.Result.Run, Fault: f.ID, Kind: f.Kind, Nodes: strings.Join(f.Nodes, " "), Provider: f.Provider, Start: f.Start, End: f.End,
			Bit: string(f.Bit), Healed: string(f.Healed), Recovery: known(f.Recovery, f.Recovery >= 0), Requested: requested, Measured: measured,
		}); err != nil {
			return err
		}
	}
	return nil
}
