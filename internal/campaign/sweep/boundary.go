package sweep

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/scenarios"
)

// targetLoadRatio is the precision at which the bisection for the highest safe load ends: the ratio of the lowest load
// at which the store does not recover to the highest load at which it does.
const targetLoadRatio = 1.08

// requestsStabilityMap reports whether an entry of the sweep's limits asks for the load at which the store stops
// recovering and fails metastably.
func requestsStabilityMap(limit string) bool {
	return slices.Contains([]string{"recovers", "metastable", "recovery is metastable"},
		strings.ToLower(strings.Join(strings.Fields(limit), " ")))
}

// prepareStabilityMap makes the load the x axis of a sweep that searches for the highest load at which the store
// recovers. It returns an error if the sweep does not allow that.
func (d *Design) prepareStabilityMap(limit scenarios.Words) error {
	s := d.Sweep
	i := slices.IndexFunc(s.Factors, func(f scenarios.Factor) bool { return f.Path == loadPath })
	if i < 0 {
		return s.Mistake(limit, "the highest safe load needs a range of loads", "vary "+loadPath+": [100/s, 2000/s]")
	}
	sc, ok := findNumberFormat(s.Factors[i].Levels)
	if !ok {
		return s.Mistake(limit, "the values of "+loadPath+" have different units", "write each like 500/s")
	}
	if s.Standing || s.Stairs > 0 {
		return s.Mistake(limit, "a metastable failure would affect the later trials on the same cluster",
			"remove standing and stairs")
	}
	first, _, err := s.Scenario(d.firstLevels())
	if err != nil {
		return err
	}
	if t := first.Timeline; t.Faulty() == 0 || t.Baseline == 0 || t.Recovery == 0 {
		return s.Mistake(limit, "recovery is measured after a trigger and compared with a baseline",
			"give the timeline a baseline, a fault or load entry, and a recovery of about 10s")
	}
	d.FindsStabilityMap = true
	d.Dose = i
	d.sweptFormat = sc
	return nil
}

// whyRecoveryUnclassified returns why a run's recovery class, such as "recovered" or "metastable", cannot be used in a
// stability map, or "" if it can. A collapsed store often makes the run as a whole inconclusive, but its recovery class
// is still valid.
func whyRecoveryUnclassified(r run.Result) string {
	switch {
	case r.Recovery == nil:
		return r.Why
	case r.Recovery.Class == run.RecoveryUnknown:
		return "recovery unknown: " + r.Recovery.Why
	}
	return ""
}

// A LoadResult is one point of a stability map. It counts the valid trials at one load by their recovery class, such as
// "recovered" or "metastable".
type LoadResult struct {
	Setting Setting                   `json:"-"`
	Load    float64                   `json:"load"`
	Classes map[run.RecoveryClass]int `json:"classes"`

	safe, unsafe int
}

// A Boundary is the highest load at which the store recovers from one triggering fault. [Boundary.HighestSafeLoad] is 0
// if the store recovered at no tested load, and [Boundary.LowestUnsafeLoad] is 0 if it recovered at all of them.
type Boundary struct {
	Curve            string  `json:"curve,omitempty"`
	Legend           string  `json:"-"` // readable form of Curve
	HighestSafeLoad  float64 `json:"highest_safe_load"`
	LowestUnsafeLoad float64 `json:"lowest_unsafe_load"`
	// UnsafeClass is the most frequent recovery result, such as "metastable", at LowestUnsafeLoad.
	UnsafeClass       run.RecoveryClass `json:"class_beyond,omitempty"`
	Runs              int               `json:"runs"`
	ContradictingRuns int               `json:"contradicting_runs"` // number of trials whose result contradicts the boundary
	Cells             []LoadResult      `json:"cells"`              // the tested loads and their results, in ascending order

	firstUnsafeIndex int // index in Cells of the lowest unsafe load
}

// A StabilityMap holds, for each fault of a sweep, the highest load at which the store recovers from that fault. Loads
// are in the unit in which the sweep file gives them.
type StabilityMap struct {
	// highest load at which the store recovers from every fault; 0 if there is none
	HighestSafeLoad float64    `json:"highest_safe_load"`
	Boundaries      []Boundary `json:"boundaries"`
}

// findBoundary splits a curve's loads into safe and unsafe so that the fewest trials are on the wrong side. If several
// splits are equally good, it chooses the one at the lowest load.
func (d *Design) findBoundary(c Curve, trials []Trial) Boundary {
	b := Boundary{Curve: d.Label(c.Setting), Legend: d.Legend(c.Setting), Cells: []LoadResult{}}
	for _, s := range d.sortedBySweptValue(c) {
		cell := LoadResult{
			Setting: s, Load: d.sweptFormat.parseValue(s.Levels[d.Dose]),
			Classes: map[run.RecoveryClass]int{},
		}
		for _, v := range trials {
			if v.Excluded != "" || !v.equal(s) {
				continue
			}
			cell.Classes[v.Recovery]++
			if v.Recovery == run.Recovered || v.Recovery == run.Draining {
				cell.safe++
			} else {
				cell.unsafe++
			}
		}
		if n := cell.safe + cell.unsafe; n > 0 {
			b.Cells = append(b.Cells, cell)
			b.Runs += n
			b.ContradictingRuns += cell.safe
		}
	}
	wrong := b.ContradictingRuns
	for i, cell := range b.Cells {
		wrong += cell.unsafe - cell.safe
		if wrong < b.ContradictingRuns {
			b.ContradictingRuns = wrong
			b.firstUnsafeIndex = i + 1
		}
	}
	if b.firstUnsafeIndex > 0 {
		b.HighestSafeLoad = b.Cells[b.firstUnsafeIndex-1].Load
	}
	if b.firstUnsafeIndex < len(b.Cells) {
		cell := b.Cells[b.firstUnsafeIndex]
		b.LowestUnsafeLoad = cell.Load
		b.UnsafeClass = slices.MaxFunc([]run.RecoveryClass{run.Metastable, run.Stuck, run.Overloaded, run.Unavailable},
			func(x, y run.RecoveryClass) int { return cmp.Compare(cell.Classes[x], cell.Classes[y]) })
	}
	return b
}

// stabilityMap returns the highest safe load of each curve, or nil if the sweep does not ask for a stability map.
func (d *Design) stabilityMap(trials []Trial) *StabilityMap {
	if !d.FindsStabilityMap {
		return nil
	}
	m := &StabilityMap{HighestSafeLoad: math.Inf(1)}
	for _, c := range d.Curves(trials) {
		b := d.findBoundary(c, trials)
		m.Boundaries = append(m.Boundaries, b)
		m.HighestSafeLoad = min(m.HighestSafeLoad, b.HighestSafeLoad)
	}
	return m
}

// nextBoundarySettings returns the settings to run next in the search for a curve's highest safe load: the listed loads
// once, then a bisection, and then repeats on both sides of the boundary. A repeat that contradicts the first trial
// moves the boundary, and the bisection resumes.
func (d *Design) nextBoundarySettings(c Curve, before []Trial) []Setting {
	needingTrials := func(trials int, settings ...Setting) []Setting {
		return slices.DeleteFunc(slices.Clone(settings), func(s Setting) bool {
			t := countTrialsOf(s, before)
			return t.valid >= trials || t.invalid > d.Sweep.Retries
		})
	}
	if pending := needingTrials(1, c.Settings...); len(pending) > 0 {
		return pending
	}
	b := d.findBoundary(c, before)
	if b.Runs >= 3*d.Sweep.Repeats.Most+len(d.Sweep.Factors[d.Dose].Levels)+maxBisections {
		return nil // Give up: the outcome is random over a wide range of loads near the boundary.
	}
	if b.HighestSafeLoad > 0 && b.LowestUnsafeLoad > targetLoadRatio*b.HighestSafeLoad {
		// The midpoint may have no valid trial, so also try the thirds.
		for _, part := range []float64{1.0 / 2, 1.0 / 3, 2.0 / 3} {
			s, load := d.withSweptValue(b.Cells[0].Setting,
				b.HighestSafeLoad*math.Pow(b.LowestUnsafeLoad/b.HighestSafeLoad, part))
			if pending := needingTrials(1, s); len(pending) > 0 && b.HighestSafeLoad < load &&
				load < b.LowestUnsafeLoad {
				return pending
			}
		}
	}
	var sides []Setting
	for _, cell := range b.Cells[max(b.firstUnsafeIndex-1, 0):min(b.firstUnsafeIndex+1, len(b.Cells))] {
		sides = append(sides, cell.Setting)
	}
	return needingTrials(d.Sweep.Repeats.Least, sides...)
}

// maxBisections is the number of bisections that narrow a load ratio of 1000 down to [targetLoadRatio].
const maxBisections = 7

// DescribeStabilityMap describes a stability map in sentences, the highest safe load last.
func (d *Design) DescribeStabilityMap(m *StabilityMap) (out []string) {
	if m == nil {
		return nil
	}
	bounded := false
	for _, b := range m.Boundaries {
		var text string
		switch {
		case b.Runs == 0:
			text = "no valid trial"
		case b.LowestUnsafeLoad == 0:
			text = "recovers at every tested load, up to " + d.FormatSweptValue(b.HighestSafeLoad)
		case b.HighestSafeLoad == 0:
			text = fmt.Sprintf("%s even at the lowest load, %s", b.UnsafeClass, d.FormatSweptValue(b.LowestUnsafeLoad))
		default:
			text = fmt.Sprintf("recovers up to %s, %s from %s", d.FormatSweptValue(b.HighestSafeLoad), b.UnsafeClass,
				d.FormatSweptValue(b.LowestUnsafeLoad))
		}
		text += fmt.Sprintf("; n=%d", b.Runs)
		if b.ContradictingRuns > 0 {
			text += fmt.Sprintf(", %d on the other side", b.ContradictingRuns)
		}
		if !d.Sweep.Search && b.HighestSafeLoad > 0 && b.LowestUnsafeLoad > targetLoadRatio*b.HighestSafeLoad {
			text += "; add search: true to narrow the range"
		}
		if b.Legend != "" {
			text = b.Legend + ": " + text
		}
		out = append(out, text)
		bounded = bounded || b.LowestUnsafeLoad > 0
	}
	switch {
	case m.HighestSafeLoad == 0:
		return append(out, "highest safe load: unknown; no tested load was safe for every trigger")
	case !bounded:
		return append(out, "highest safe load: at least "+d.FormatSweptValue(m.HighestSafeLoad)+
			"; list a higher load to find it")
	}
	return append(out, "highest safe load: "+d.FormatSweptValue(m.HighestSafeLoad))
}
