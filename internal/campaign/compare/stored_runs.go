package compare

import (
	"maps"
	"math"
	"path/filepath"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A StoredRun is a finished run, loaded for a comparison.
type StoredRun struct {
	Dir     string      `json:"dir"`
	Verdict run.Verdict `json:"verdict"`
	// Why is the reason for the verdict.
	Why      string       `json:"why"`
	Missing  []string     `json:"missing,omitempty"` // a message for each file that is missing or damaged
	Manifest run.Manifest `json:"-"`
	Plan     plan.Plan    `json:"-"`
	Result   run.Result   `json:"-"`
}

// LoadRun reads the manifest and plan of a run with a known result, and records what is missing.
func LoadRun(dir string, res run.Result) StoredRun {
	f := StoredRun{Dir: dir, Verdict: res.Verdict, Why: res.Why, Result: res}
	fsys := run.FS(dir)
	var err error
	if f.Manifest, err = run.ReadManifest(fsys); err != nil {
		f.Missing = append(f.Missing, "host and versions: "+err.Error())
	}
	if err := run.ReadJSON(fsys, run.PlanFile, &f.Plan); err != nil {
		f.Missing = append(f.Missing, "plan: "+err.Error())
	}
	return f
}

// A RunComparison shows two stored runs side by side. It has no verdict, because two single runs cannot show that a
// difference is significant.
type RunComparison struct {
	A           StoredRun    `json:"a"`
	B           StoredRun    `json:"b"`
	Differences []Difference `json:"differs"` // settings that differ
	Rows        []Row        `json:"rows"`
	// number of repeated runs from which [Row.NoiseFactor] was estimated; 0 for built-in estimates
	Repeats int `json:"repeats"`
}

// A Difference is a setting that has different values in two runs.
type Difference struct {
	Path string `json:"path"`
	A    string `json:"a"`
	B    string `json:"b"`
}

// A Row compares one metric between two stored runs. Times are in nanoseconds.
type Row struct {
	Phase string `json:"phase"`
	Op    string `json:"op"`
	// the metric: p50, p90, p99, throughput, or errors (in percent, and only if there were any)
	Name  string   `json:"name"`
	A     *float64 `json:"a"` // A and B are the values in the two runs. Each is nil if its run has no value.
	B     *float64 `json:"b"`
	Ratio *float64 `json:"ratio,omitempty"` // b divided by a
	// AAtLeast and BAtLeast are set if A or B is only a lower bound.
	AAtLeast bool `json:"a_at_least,omitempty"`
	BAtLeast bool `json:"b_at_least,omitempty"`
	// NoiseFactor is the run-to-run variation. Two runs of the same target differ by less than this factor in two of
	// three cases.
	NoiseFactor float64 `json:"usual"`
}

// defaultLogStdDevs holds the standard deviation of the logarithm of each metric, measured over ten runs of built-in
// scenarios on quiet hosts.
var defaultLogStdDevs = map[string]float64{"p50": 0.18, "p90": 0.5, "p99": 1.15, "throughput": 0.02}

var storedRunMetrics = []struct {
	name string
	of   func(run.Ops) float64
}{
	{"p50", func(o run.Ops) float64 { return float64(servedLatency(o).P50) }},
	{"p90", func(o run.Ops) float64 { return float64(servedLatency(o).P90) }},
	{"p99", func(o run.Ops) float64 { return float64(servedLatency(o).P99) }},
	{"throughput", run.Ops.Throughput},
}

// servedLatency returns the latency quantiles of operations. It returns zero quantiles if most operations were refused,
// because quick refusals would look like low latency.
func servedLatency(o run.Ops) run.Quantiles {
	if o.Fail > o.OK+o.Unknown {
		return run.Quantiles{}
	}
	return o.Response
}

// errorRow returns a row with the percentages of operations that did not succeed, and false if all succeeded.
func errorRow(a, b run.Result, phase, kind string) (Row, bool) {
	share := func(o run.Ops) float64 {
		return 100 * float64(o.Errors()) / float64(max(1, o.All()))
	}
	row := Row{Phase: phase, Op: kind, Name: "errors"}
	row.A, row.B = phaseValue(a, phase, kind, share), phaseValue(b, phase, kind, share)
	return row, row.A != nil || row.B != nil
}

// NewRunComparison compares two stored runs. repeats holds the results of repeated runs of each.
func NewRunComparison(a, b StoredRun, repeats [][]run.Result) RunComparison {
	out := RunComparison{A: a, B: b, Differences: settingDifferences(a, b), Rows: []Row{}}
	for _, group := range repeats {
		if len(group) > 2 {
			out.Repeats += len(group)
		}
	}
	phases := []string{}
	kinds := map[string]bool{}
	for _, res := range []run.Result{a.Result, b.Result} {
		for _, p := range res.Phases {
			if p.Name != "warmup" && !slices.Contains(phases, p.Name) {
				phases = append(phases, p.Name)
			}
			for kind := range p.Ops {
				kinds[kind] = kinds[kind] || kind != "all"
			}
		}
	}
	for _, phase := range phases {
		for _, kind := range slices.Sorted(maps.Keys(kinds)) {
			if !kinds[kind] {
				continue
			}
			for _, n := range storedRunMetrics {
				value := func(res run.Result) *float64 { return phaseValue(res, phase, kind, n.of) }
				row := Row{Phase: phase, Op: kind, Name: n.name, A: value(a.Result), B: value(b.Result)}
				row.AAtLeast, row.BAtLeast = row.isLowerBound(a.Result, row.A), row.isLowerBound(b.Result, row.B)
				if row.A != nil && row.B != nil {
					ratio := *row.B / *row.A
					row.Ratio = &ratio
				}
				row.NoiseFactor = math.Exp(math.Sqrt2 * pooledLogStdDev(repeats, value, defaultLogStdDevs[n.name]))
				out.Rows = append(out.Rows, row)
			}
			if row, hasErrors := errorRow(a.Result, b.Result, phase, kind); hasErrors {
				out.Rows = append(out.Rows, row)
			}
		}
	}
	return out
}

// isLowerBound reports whether the row's value in one of the runs depends on unanswered requests.
func (m Row) isLowerBound(res run.Result, value *float64) bool {
	return value != nil && m.Name != metric.Throughput && slices.ContainsFunc(res.Phases, func(p run.Phase) bool {
		return p.Name == m.Phase && p.Ops[m.Op].Response.IsLowerBound(int64(*value))
	})
}

// isOrderUnknown reports whether the lower of the row's two values is only a bound.
func (m Row) isOrderUnknown() bool {
	return m.Ratio != nil && ((m.AAtLeast && *m.Ratio >= 1) || (m.BAtLeast && *m.Ratio <= 1))
}

// phaseValue returns a metric of an operation kind in a phase, or nil if the phase is missing or the value is not
// positive.
func phaseValue(res run.Result, phase, kind string, of func(run.Ops) float64) *float64 {
	for _, p := range res.Phases {
		if v := of(p.Ops[kind]); p.Name == phase && v > 0 {
			return &v
		}
	}
	return nil
}

// pooledLogStdDev returns the standard deviation of a metric's logarithm, pooled over groups of repeated runs. It
// returns fallback if no group has enough runs.
func pooledLogStdDev(groups [][]run.Result, value func(run.Result) *float64, fallback float64) float64 {
	squares := 0.0
	freedom := 0
	for _, group := range groups {
		var values []float64
		for _, res := range group {
			if v := value(res); v != nil {
				values = append(values, *v)
			}
		}
		if len(values) > 2 {
			g := stats.NewGeometricMean(values)
			squares += g.SD * g.SD * float64(g.N-1)
			freedom += g.N - 1
		}
	}
	if freedom == 0 {
		return fallback
	}
	return math.Sqrt(squares / float64(freedom))
}

// FindRepeatedRuns returns the results of all runs in f's parent directory with f's scenario, target and version.
func FindRepeatedRuns(f StoredRun) (out []run.Result) {
	if f.Manifest.Hash == "" {
		return nil
	}
	parent := filepath.Dir(f.Dir)
	for _, id := range run.ListRunsInside(parent) {
		fsys := run.FS(filepath.Join(parent, id))
		m, err := run.ReadManifest(fsys)
		if err != nil || m.Hash != f.Manifest.Hash || m.Version != f.Manifest.Version ||
			m.Target.Version != f.Manifest.Target.Version {
			continue
		}
		if res, err := run.ReadResult(fsys); err == nil && !res.Interrupted {
			out = append(out, res)
		}
	}
	return out
}

// settingDifferences returns every setting of the plan, target and host that differs between two runs. If the runs have
// different scenarios, it omits the scenario's name, seed and timeline.
func settingDifferences(a, b StoredRun) []Difference {
	out := []Difference{}
	flat := func(f StoredRun) map[string]string {
		p := f.Plan
		m := f.Manifest
		if a.Result.Scenario != b.Result.Scenario {
			p.Scenario = ""
			p.Seed = 0
			p.Phases = nil
			p.Faults = nil
			p.Actions = nil
			p.Fixes = nil
		}
		p.File = ""
		p.SHA256 = ""
		p.Expect = nil
		p.ComparedFaults = nil
		p.Ops = plan.Ops{}
		p.Version = ""
		all := map[string]string{}
		run.Flatten(all, "", p)
		run.Flatten(all, "host", m.Host)
		run.Flatten(all, "target", m.Target)
		run.Flatten(all, "brownout", m.Version)
		return all
	}
	as := flat(a)
	bs := flat(b)
	both := maps.Clone(as)
	maps.Copy(both, bs)
	for _, path := range slices.Sorted(maps.Keys(both)) {
		if as[path] != bs[path] {
			out = append(out, Difference{path, as[path], bs[path]})
		}
	}
	return out
}
