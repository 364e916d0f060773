package sweep

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/seed"
	"brownout/internal/stats"
	"brownout/scenarios"
)

// A Setting is one combination of values (levels) for the scenario fields that a sweep varies (its factors). A control
// setting runs without faults, and has "" for the factors that are fields of faults.
type Setting struct {
	Levels  []string `json:"levels"`
	Control bool     `json:"control,omitempty"`
	// direction of the load ramp, "up" or "down", if the sweep file sets "stairs"
	RampDirection string `json:"way,omitempty"`
}

func (s Setting) equal(o Setting) bool {
	return s.Control == o.Control && s.RampDirection == o.RampDirection && slices.Equal(s.Levels, o.Levels)
}

// A Design is the plan of a sweep. It decides which settings run, in which order and how often.
type Design struct {
	Sweep             *scenarios.Sweep
	Metric            Metric  // the main metric, which the sweep reports for each setting
	TargetPrecision   float64 // target relative half-width of Metric's confidence interval; 0 for a fixed number of runs
	Limits            []Limit
	Dose              int // index of the varied field that is numeric and goes on the x axis; -1 if there is none
	Shard             Shard
	FindsStabilityMap bool // whether the sweep searches for the load above which the store fails metastably
	IsUnfinished      bool // whether the sweep was stopped before its last trial
	LacksShards       bool // whether [Merge] did not get all shards

	settings     []Setting
	controls     []Setting
	isFaultField []bool       // for each varied field, whether its path is under one of disturbancePaths
	sweptFormat  numberFormat // parses and formats the values of the swept factor

	mainOp string // see [chooseMainOp]

	metricScopes   []metric.Scope // the operations, phases and faults that metrics can refer to in the settings' scenarios
	loadedFromDisk bool           // whether the sweep was loaded from its directory; its metrics are then not validated

	// type of file operation that each fault affects, by fault index; see [Design.fileOpOfFault]
	faultFileOps map[int]string
	diskNeeds    diskNeeds
}

// faultsPath is the path of the list of faults in a scenario.
const faultsPath = "timeline.faults"

// disturbancePaths are the scenario fields that a fault-free control run leaves out.
var disturbancePaths = []string{faultsPath, "timeline.load", "timeline.actions", "timeline.repeat"}

// New returns the design of a sweep of at most maxRuns runs. Its errors carry file positions.
func New(s *scenarios.Sweep, shard Shard, maxRuns int) (*Design, error) {
	return newDesign(s, shard, maxRuns, false)
}

func newDesign(s *scenarios.Sweep, shard Shard, maxRuns int, stored bool) (*Design, error) {
	d := &Design{Sweep: s, Dose: -1, Shard: shard, loadedFromDisk: stored, faultFileOps: map[int]string{}}
	for i, f := range s.Factors {
		d.isFaultField = append(d.isFaultField, slices.ContainsFunc(disturbancePaths, func(path string) bool {
			return strings.HasPrefix(f.Path, path)
		}))
		if sc, ok := findNumberFormat(f.Levels); ok && d.Dose < 0 {
			d.Dose = i
			d.sweptFormat = sc
		}
	}
	if i := slices.IndexFunc(s.Limits, func(w scenarios.Words) bool { return requestsStabilityMap(w.Text) }); i >= 0 {
		if err := d.prepareStabilityMap(s.Limits[i]); err != nil {
			return nil, err
		}
	}
	if err := d.expandSettings(maxRuns); err != nil {
		return nil, err
	}
	if err := d.parseGoals(); err != nil {
		return nil, err
	}
	if problem, remedy := d.explainZeroValue(); s.Search && d.Dose < 0 && problem != "" {
		return nil, s.TooMuch("search needs a numeric field, and "+problem, remedy)
	}
	if s.Search && (d.Dose < 0 || (len(d.Limits) == 0 && !d.FindsStabilityMap)) {
		return nil, s.TooMuch("search needs a numeric field and at least one limit",
			"for example, limits: [throughput < 90% of baseline]")
	}
	if s.Search && shard.Count > len(d.listedCurves()) {
		return nil, s.TooMuch(fmt.Sprintf("a search cannot be split into %d shards: each curve is searched "+
			"sequentially, and there are %d curves", shard.Count, len(d.listedCurves())), "")
	}
	if err := d.prepareLoadRamp(); err != nil {
		return nil, err
	}
	return d, d.checkLongRunningCluster()
}

// Repeats returns the range of repetitions per setting. It is a single number unless the sweep file sets "until" or
// "search".
func (d *Design) Repeats() scenarios.Repeats {
	r := d.Sweep.Repeats
	if d.TargetPrecision == 0 && !d.Sweep.Search {
		r.Most = r.Least
	}
	return r
}

// expandSettings fills in d.settings and d.controls. It returns an error if the sweep may need more than maxRuns runs
// or has too many settings.
func (d *Design) expandSettings(maxRuns int) error {
	s := d.Sweep
	count := s.Settings()
	rows := s.Listed
	if runs := count * float64(d.Repeats().Most); runs > float64(maxRuns) || count > scenarios.MaxSettings {
		sc, _, err := s.Scenario(d.firstLevels())
		if err != nil {
			return err
		}
		limit := fmt.Sprintf("%d runs", maxRuns)
		hint := "list fewer values, set repeats: 3, or raise --max-runs"
		if count > scenarios.MaxSettings {
			limit = fmt.Sprintf("%d settings", scenarios.MaxSettings)
			hint = "list fewer values"
		}
		return s.TooMuch(fmt.Sprintf("%s settings, each repeated up to %d times, need %s runs and %s; the limit is %s",
			formatCount(count),
			d.Repeats().Most, formatCount(runs), FormatDuration(runs*float64(sc.Timeline.Length()+runOverhead)),
			limit), hint)
	}
	if rows == nil {
		rows = [][]string{{}}
		for _, f := range s.Factors {
			var more [][]string
			for _, row := range rows {
				for _, level := range f.Levels {
					more = append(more, append(slices.Clone(row), level))
				}
			}
			rows = more
		}
	}
	for _, row := range rows {
		sc, _, err := s.Scenario(row)
		if err != nil {
			return err
		}
		d.settings = append(d.settings, Setting{Levels: row})
		d.recordFileOps(sc)
		d.diskNeeds.add(sc)
		d.recordMetricScope(sc)
		if sc.Timeline.Faulty() == 0 || d.FindsStabilityMap {
			continue
		}
		c := d.controlOf(row)
		if !slices.ContainsFunc(d.controls, c.equal) {
			d.controls = append(d.controls, c)
		}
	}
	d.mainOp = chooseMainOp(d.metricScopes)
	return nil
}

// controlOf returns the fault-free setting that the setting with these field values is compared with.
func (d *Design) controlOf(levels []string) Setting {
	c := Setting{Levels: slices.Clone(levels), Control: true}
	for i := range c.Levels {
		if d.isFaultField[i] {
			c.Levels[i] = ""
		}
	}
	return c
}

// firstLevels returns the field values of the first setting: the first value of each varied field.
func (d *Design) firstLevels() []string {
	if d.Sweep.Listed != nil {
		return d.Sweep.Listed[0]
	}
	out := make([]string, len(d.Sweep.Factors))
	for i, f := range d.Sweep.Factors {
		out[i] = f.Levels[0]
	}
	return out
}

// completeLevels returns a setting's field values. Those that a fault-free control leaves empty are taken from the
// first setting, so that a scenario can be built from them.
func (d *Design) completeLevels(s Setting) []string {
	out := slices.Clone(s.Levels)
	for i, first := range d.firstLevels() {
		out[i] = cmp.Or(out[i], first)
	}
	return out
}

// Next returns the missing trials of the current block, in order, or none if the sweep is complete. A block runs each
// fault-free control and each setting that needs more trials once. Its order is random but seeded, so that drift of the
// host affects all settings equally.
func (d *Design) Next(done []Trial) []Trial {
	first := max(0, d.Shard.Index-1)
	step := max(1, d.Shard.Count)
	if d.Sweep.Search {
		first = 0
		step = 1
	}
	for block := first; ; block += step {
		var before []Trial
		for _, v := range done {
			if v.Block < block {
				before = append(before, v)
			}
		}
		pending := d.pendingSettings(before)
		if len(pending) == 0 {
			return nil
		}
		if missing := d.missingTrials(block, pending, before, done); len(missing) > 0 {
			return missing
		}
	}
}

// missingTrials returns the trials that still have to run in a block (one repetition of the sweep): one for each
// pending setting, and one for its fault-free control. before holds the trials of earlier blocks, and done holds all
// finished trials.
func (d *Design) missingTrials(block int, pending []Setting, before, done []Trial) (out []Trial) {
	all := slices.Clone(pending)
	for _, s := range pending {
		c := d.controlOf(s.Levels)
		if d.Sweep.Standing && countTrialsOf(c, before).valid >= d.Sweep.Repeats.Most {
			continue // No more controls are needed: each trial is compared with the fault-free period before it.
		}
		if slices.ContainsFunc(d.controls, c.equal) && !slices.ContainsFunc(all, c.equal) {
			all = append(all, c)
		}
	}
	seed.Stream(d.Sweep.Seed, fmt.Sprintf("block %d of a sweep", block)).Shuffle(len(all),
		func(i, k int) { all[i], all[k] = all[k], all[i] })
	for _, s := range all {
		t := countTrialsOf(s, done)
		if !slices.Contains(t.blocks, block) && t.invalid <= d.Sweep.Retries {
			out = append(out, Trial{Setting: s, Block: block, Attempt: t.attemptsByBlock[block] + 1})
		}
	}
	// Retries of inconclusive trials come last, which gives a busy host time to become idle.
	slices.SortStableFunc(out, func(a, b Trial) int { return cmp.Compare(a.Attempt, b.Attempt) })
	return out
}

// A trialCounts counts the valid and invalid trials of one setting.
type trialCounts struct {
	valid, invalid int
	// indexes of the blocks (repetitions of the sweep) in which the setting has a valid trial
	blocks          []int
	attemptsByBlock map[int]int // number of attempts in each block, by block index
}

func countTrialsOf(s Setting, trials []Trial) trialCounts {
	t := trialCounts{attemptsByBlock: map[int]int{}}
	for _, v := range trials {
		if !v.equal(s) {
			continue
		}
		t.attemptsByBlock[v.Block]++
		if v.Excluded != "" {
			t.invalid++
			continue
		}
		t.valid++
		t.blocks = append(t.blocks, v.Block)
	}
	return t
}

// pendingSettings returns the settings that need another trial after the trials in before.
func (d *Design) pendingSettings(before []Trial) (out []Setting) {
	if d.Sweep.Search {
		return d.nextSearchSettings(before)
	}
	minRepeats := d.Shard.MaxItems(d.Sweep.Repeats.Least)
	maxRepeats := d.Shard.MaxItems(d.Sweep.Repeats.Most)
	for _, s := range d.settings {
		t := countTrialsOf(s, before)
		if t.invalid > d.Sweep.Retries || t.valid >= maxRepeats ||
			(t.valid >= minRepeats && d.isPreciseEnough(s, before)) {
			continue
		}
		out = append(out, s)
	}
	return out
}

// isPreciseEnough reports whether the main metric's confidence interval at a setting is as narrow as requested. A shard
// assumes that the other shards contribute as many trials as it does.
func (d *Design) isPreciseEnough(s Setting, trials []Trial) bool {
	if d.TargetPrecision == 0 {
		return true
	}
	p := NewPoint(d.Metric, s, trials)
	if p.N < 2 {
		return false
	}
	shards := math.Sqrt(float64(max(1, d.Shard.Count)))
	if d.Metric.MayBeZero() || p.Low <= 0 {
		return stats.NewMean(p.Values).HalfWidth(p.N, confidence)/shards <= d.TargetPrecision*math.Abs(p.Mid)
	}
	return math.Log(p.High/p.Low)/2/shards <= math.Log1p(d.TargetPrecision)
}

// Runs returns the minimum and maximum number of remaining trials.
func (d *Design) Runs(done []Trial) (minRuns, maxRuns int) {
	count := func(repeats int) (n int) {
		for _, s := range append(slices.Clone(d.settings), d.controls...) {
			t := countTrialsOf(s, done)
			n += max(0, d.Shard.MaxItems(repeats)-t.valid)
		}
		return n
	}
	if len(d.Next(done)) == 0 {
		return 0, 0
	}
	minRuns, maxRuns = count(d.Repeats().Least), count(d.Repeats().Most)
	// A search for the stability map runs each listed load only once.
	if d.FindsStabilityMap && d.Sweep.Search && len(d.Limits) == 0 {
		minRuns, maxRuns = count(1), count(1)+len(d.listedCurves())*(maxBisections+2*d.Repeats().Least-2)
	}
	return max(minRuns, 1), max(maxRuns, 1)
}
