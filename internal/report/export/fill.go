package export

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"brownout/internal/analysis/trace"
	"brownout/internal/history"
	"brownout/internal/run"
)

func (t *tableSet) addPhases(r Run) error {
	rows, err := phaseRows(&r.Result)
	for _, row := range rows {
		err = errors.Join(err, t.runs.add(row))
	}
	return err
}

// phaseRows returns a run's rows of the runs table, one for each phase.
func phaseRows(res *run.Result) (rows []runRow, err error) {
	config, err := jsonObject(res.Target.Config)
	if err != nil {
		return nil, err
	}
	culprit := ""
	if s := res.Diagnosis.Suspects; len(s) > 0 {
		culprit = strings.TrimSuffix(s[0].Culprit+"@"+s[0].Role, "@")
	}
	for _, p := range res.Phases {
		all := p.Ops["all"]
		get := p.Ops["get"].Response
		put := p.Ops["put"].Response
		row := runRow{
			Run: res.Run, Scenario: res.Scenario, Seed: int64(res.Seed), Verdict: string(res.Verdict), Why: res.Why,
			Culprit: culprit,
			Target:  res.Target.Kind, Version: res.Target.Version, Nodes: int64(res.Target.Nodes), Config: config,
			Host:  res.Host.Noise,
			Phase: p.Name, Start: p.Start, End: p.End, OK: all.OK, Failed: all.Fail, Unknown: all.Unknown,
			Aborted:     all.Aborts,
			Late:        all.Late,
			NotMeasured: all.NotMeasured,
			Refused:     all.Response.Refused,
		}
		if !all.IsTooShort {
			row.Rate = &all.Rate
		}
		if res.Load.PerRequest() {
			row.setLatencies(all.Response, get, put)
		}
		if r := res.Recovery; r != nil {
			row.Recovery = string(r.Class)
			row.Amplification = &r.Amplification
			row.RecoveryTime = nullUnless(r.Time, r.Class == run.Recovered || r.Class == run.Draining)
		}
		if o := res.Overhead; o != nil && o.Ratio > 0 {
			row.Overhead = &o.Ratio
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// setLatencies fills the latency columns, and lists those that are lower bounds.
func (row *runRow) setLatencies(all, get, put run.Quantiles) {
	var bounds []string
	column := func(name string, q run.Quantiles, ns int64) *int64 {
		if q.IsLowerBound(ns) {
			bounds = append(bounds, name)
		}
		return nullUnless(ns, q.N > 0)
	}

	row.ResponseP50 = column("response_p50_ns", all, all.P50)
	row.ResponseP90 = column("response_p90_ns", all, all.P90)
	row.ResponseP99 = column("response_p99_ns", all, all.P99)
	row.ResponseMax = column("response_max_ns", all, all.Max)
	row.GetP50 = column("get_p50_ns", get, get.P50)
	row.GetP99 = column("get_p99_ns", get, get.P99)
	row.PutP50 = column("put_p50_ns", put, put.P50)
	row.PutP99 = column("put_p99_ns", put, put.P99)
	row.LowerBounds = strings.Join(bounds, " ")
}

// nullUnless returns a pointer to n if valid is true, and otherwise nil, which is written as null.
func nullUnless(n int64, valid bool) *int64 {
	if !valid {
		return nil
	}
	return &n
}

// jsonObject returns a map as JSON, or "" if the map is empty.
func jsonObject[V any](m map[string]V) (string, error) {
	if len(m) == 0 {
		return "", nil
	}
	b, err := json.Marshal(m)
	return string(b), err
}

// jsonObjects applies [jsonObject] to two maps.
func jsonObjects(requested, measured map[string]any) (a, b string, err error) {
	if a, err = jsonObject(requested); err == nil {
		b, err = jsonObject(measured)
	}
	return a, b, err
}

// eachOp calls visit for each operation of a run's history until visit fails. visit may keep a copy of the operation.
func eachOp(fsys fs.FS, visit func(*history.Op) error) (visitErr error) {
	name := run.HistoryFile
	if _, err := fs.Stat(fsys, name); err != nil {
		if _, err := fs.Stat(fsys, run.SpoolFile); err == nil {
			name = run.SpoolFile
		}
	}
	err := history.EachInFile(fsys, name, func(op *history.Op) {
		if visitErr == nil {
			visitErr = visit(op)
		}
	})
	return cmp.Or(visitErr, err)
}

func (t *tableSet) addOperations(r Run) error {
	active := newActivityIndex(&r.Result)
	return eachOp(r.Files, func(o *history.Op) error {
		sends := int64(1)
		if o.Resent != nil {
			sends = int64(o.Resent.Sends)
		}
		return t.operations.add(operationRow{
			Run: r.Result.Run, Op: o.ID, Client: int64(o.Client), Node: o.Node, Kind: string(o.Kind), Key: o.Key,
			Value: o.Value, Expect: o.Expect, Result: o.Result, Swapped: o.Swapped, Outcome: string(o.Outcome),
			Due: o.Due, Call: o.Call, Return: o.Return, Response: o.Return - o.Due,
			Phase: cmp.Or(o.Phase, phaseAt(r.Result.Phases, o.Due)), Faults: active.activeAt(o.Due), Error: o.Error,
			Sends: sends, FirstAnswer: o.FirstAnswer(),
		})
	})
}

func phaseAt(phases []run.Phase, at int64) string {
	for _, p := range phases {
		if p.Start <= at && at < p.End {
			return p.Name
		}
	}
	return ""
}

// addStages writes the stages of a run's traced operations. It skips runs without trace records, such as those of
// stores other than kvserver.
func (t *tableSet) addStages(r Run) error {
	err := trace.ForEachRequest(r.Files, func(s *trace.RequestTrace) error {
		for _, st := range s.Stages {
			row := stageRow{r.Result.Run, s.Op.ID, st.Name, st.Node, st.Start, st.End, s.RecordedAsSlow}
			if err := t.stages.add(row); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, trace.ErrNoRecords) {
		return nil
	}
	return err
}

// eachTelemetryValue streams a run's telemetry, if it has any.
func eachTelemetryValue(fsys fs.FS, visit func(run.Value)) error {
	err := run.EachFilledValue(fsys, func(string, string) bool { return true }, visit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (t *tableSet) addTelemetry(r Run) (addErr error) {
	err := eachTelemetryValue(r.Files, func(v run.Value) {
		if addErr == nil {
			m, _ := run.LookupMetric(v.Source, v.Name) // An unknown metric gets an empty unit and kind.
			addErr = t.telemetry.add(
				sampleRow{r.Result.Run, v.T, v.Node, v.Source, v.Name, v.V, string(m.Unit), string(m.Kind)})
		}
	})
	return cmp.Or(addErr, err)
}

func (t *tableSet) addEvents(r Run) error {
	events, err := run.ReadEvents(r.Files)
	if err != nil {
		return err
	}
	for _, e := range events {
		var raw struct { // These fields keep the JSON form that they have in events.jsonl.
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
			Run: r.Result.Run, T: e.T, Type: string(e.Type), Phase: e.Phase, Node: e.Node, Nodes: strings.Join(e.Nodes,
				" "),
			Fault: e.Fault, Fix: e.Fix, Kind: e.Kind, Text: e.Text,
			Requested: string(raw.Requested), Measured: string(raw.Measured), Data: string(raw.Rest),
		}); err != nil {
			return err
		}
	}
	return nil
}

func (t *tableSet) addFaults(r Run) error {
	for _, f := range r.Result.Faults {
		requested, measured, err := jsonObjects(f.Requested, f.Measured)
		if err != nil {
			return err
		}
		if err := t.faults.add(faultRow{
			Run: r.Result.Run, Fault: f.ID, Kind: f.Kind, Nodes: strings.Join(f.Nodes, " "), Provider: f.Provider,
			Start: f.Start, End: f.End, Name: f.Name,
			Bit: string(f.Bit), Healed: string(f.Healed), Recovery: nullUnless(f.Recovery,
				f.Recovery >= 0), Requested: requested, Measured: measured,
		}); err != nil {
			return err
		}
	}
	return nil
}
