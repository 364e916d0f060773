package sweep

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"brownout/internal/analysis/judge"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A store that refuses operations at once would seem faster than one that serves them. So the latency
// of a trial counts an operation that did not succeed as at least as slow as the clients' timeout.

// chargeFailures sets Charged of the trials of one run that have failures and lack it.
func chargeFailures(fsys fs.FS, trials []Trial) error {
	open := func(v Trial) bool {
		return v.Charged == nil &&
			slices.ContainsFunc(v.Phases, func(p run.Phase) bool { return failed(p.Ops["all"]) > 0 })
	}
	if !slices.ContainsFunc(trials, open) {
		return nil
	}
	ops, err := chargedOps(fsys)
	if err != nil {
		return err
	}
	for i, v := range trials {
		if !open(v) {
			continue
		}
		trials[i].Charged = map[string]map[string]run.Ops{}
		for _, phase := range v.Phases {
			if failed(phase.Ops["all"]) > 0 {
				trials[i].Charged[phase.Name], _ = judge.Numbers(ops, judge.NewDeadline(ops, 0), 1, phase.Start, phase.End)
			}
		}
	}
	return ops.Close()
}

func failed(o run.Ops) int64 { return o.Fail + o.Unknown }

// latency returns the quantiles of a kind of operation in a phase; false if they are not known.
func (v Trial) latency(p run.Phase, kind string, service bool) (run.Quantiles, bool) {
	o, charged := v.Charged[p.Name][kind]
	if !charged {
		o = p.Ops[kind]
	}
	if all, ok := p.Ops["all"]; ok && all == (run.Ops{}) && v.Offered == nil && p.End > p.Start {
		d := p.End - p.Start // every client of a closed loop waited through the whole phase
		return run.Quantiles{P50: d, P90: d, P99: d, P999: d, Max: d}, true
	}
	q := o.Response
	if service {
		q = o.Service
	}
	return q, q.N > 0 && (charged || o.Fail <= o.OK+o.Unknown) // without its history, refusals cannot be charged
}

// failedShare returns the percentage of a figure's operations that did not succeed at a setting.
func failedShare(f Metric, s Setting, trials []Trial) float64 {
	var bad, all int64
	for _, v := range trials {
		if p, ok := f.phase(v); ok && v.Excluded == "" && v.equal(s) {
			o := p.Ops[f.kind()]
			bad, all = bad+o.Errors(), all+failed(o)+o.OK
		}
	}
	return 100 * float64(bad) / float64(max(1, all))
}

// chargedOps returns the operations of a run's load, with each failure lasting at least the timeout.
func chargedOps(fsys fs.FS) (*history.Table, error) {
	var p plan.Plan
	if err := run.ReadJSON(fsys, run.PlanFile, &p); err != nil {
		return nil, err
	}
	ops := &history.Table{}
	_, err := history.Scan(fsys, func(o *history.Op) {
		if o.Outcome != history.OK {
			o.Return = max(o.Return, o.Call+int64(p.Load.Timeout))
		}
		if o.Phase == "" {
			ops.Add(o)
		}
	}, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return nil, errors.Join(err, ops.Close())
	}
	return ops, nil
}

// errorMetrics returns the metrics of the design and its limits that count errors.
func (d *Design) errorMetrics() []Metric {
	all := []Metric{d.Metric}
	for _, l := range d.Limits {
		all = append(all, l.Metric)
	}
	return slices.DeleteFunc(all, func(m Metric) bool { return m.Name != "errors" })
}

// fewClients says that most errors in one of a trial's metrics come from brownout's lack of clients; empty if not.
func fewClients(v Trial, metrics []Metric) string {
	for _, m := range metrics {
		p, _ := m.phase(v)
		if o := p.Ops[m.kind()]; 2*o.Queued > o.Errors() {
			return fmt.Sprintf("%d of %d errors are operations that waited for a free client: raise workload.load.clients",
				o.Queued, o.Errors())
		}
	}
	return ""
}
