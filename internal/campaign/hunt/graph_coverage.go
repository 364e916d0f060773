package hunt

import (
	"cmp"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// GraphCoverage holds what a hunt has seen in each of its link graphs.
type GraphCoverage struct {
	Runs   int           `json:"runs"` // number of runs for graphs, which [Report.Runs] includes
	Graphs []GraphResult `json:"graphs"`
}

// A GraphResult counts the outcomes of one [Graph].
type GraphResult struct {
	Name string `json:"name"`
	// Outcome is the most telling outcome so far, or "" if the graph was never injected. It is a stall only if a long
	// run has confirmed it.
	Outcome run.PartitionOutcome `json:"outcome"`
	Why     string               `json:"why,omitempty"` // the reason if Outcome is unknown or not checked
	// Tries counts the injections, including those that were not verified. LongTries counts the ones among them that
	// were to confirm a stall.
	Tries     int `json:"tries"`
	LongTries int `json:"long_tries,omitempty"`
	// Progressed and NoProgress count the tries in which the majority did and did not acknowledge writes at the end.
	Progressed int `json:"progress"`
	NoProgress int `json:"no_progress"`
	// LongestGap is the longest time without an acknowledged write in a try with progress, in nanoseconds.
	LongestGap int64 `json:"longest_gap_ns,omitempty"`
	// Suspected is set from a try without progress until a long run has confirmed or refuted the stall.
	Suspected bool `json:"suspected,omitempty"`
}

// A Stall is a link graph in which a connected majority made no progress, or a function at which clients stalled. It is
// not a violation, and does not change a hunt's verdict.
type Stall struct {
	Graph    string     `json:"graph"`  // the graph's name
	Faults   []string   `json:"faults"` // the faults of the scenario File, each as a YAML mapping
	Cut      string     `json:"cut"`    // the cut links in Run
	Majority []string   `json:"majority"`
	Length   int64      `json:"length_ns"` // the time without an acknowledged write, up to the end of the partition
	Leaders  run.Reigns `json:"leaders"`   // empty if the store's roles are unknown
	Why      string     `json:"why"`
	Run      string     `json:"run"`  // the directory of the run that confirmed the stall
	File     string     `json:"file"` // the scenario that reproduces the stall

	// These are set for a function, in place of Graph, Cut and Majority; see [Hold]. Length is then the time for which
	// the operations failed.
	Function     string   `json:"function,omitempty"`
	Role         string   `json:"role,omitempty"`
	Loop         string   `json:"loop,omitempty"`
	Node         string   `json:"node,omitempty"` // the node that was held in Run
	Operations   []string `json:"operations,omitempty"`
	Clients      string   `json:"clients,omitempty"`     // whose operations stalled: all, or those of the leader
	FailoverTime int64    `json:"failover_ns,omitempty"` // the time that the store was allowed

	Timeline *search.Timeline `json:"timeline,omitempty"` // of Run; older reports lack it
}

// outcomesByWeight orders the outcomes of a graph. A later one replaces an earlier one.
var outcomesByWeight = []run.PartitionOutcome{
	"", run.ProgressUnknown, run.ProgressNotChecked, run.NoMajority, run.MajorityProgressed, run.MajorityStalled,
}

func (g *GraphResult) raiseOutcome(o run.PartitionOutcome, why string) {
	if slices.Index(outcomesByWeight, o) < slices.Index(outcomesByWeight, g.Outcome) {
		return
	}
	g.Outcome = o
	g.Why = ""
	if o == run.ProgressUnknown || o == run.ProgressNotChecked {
		g.Why = why
	}
}

// addTry counts one injection of the graph. isLong is set if it lasted long enough to confirm a stall.
func (g *GraphResult) addTry(p run.Partition, isLong bool) {
	g.Tries++
	if isLong {
		g.LongTries++
	}
	lacksProgress := p.Outcome == run.MajorityStalled ||
		(p.Outcome == run.ProgressUnknown && p.Reason != run.FaultUnmeasured)
	switch {
	case p.Outcome == run.MajorityProgressed:
		g.Progressed++
		g.LongestGap = max(g.LongestGap, p.LongestGap)
		g.Suspected = g.Suspected && !isLong
	case lacksProgress && isLong:
		g.NoProgress++
		g.Suspected = p.Outcome != run.MajorityStalled
	case lacksProgress:
		g.NoProgress++
		g.Suspected = g.Outcome != run.MajorityStalled
		p.Outcome = run.ProgressUnknown
		p.Why = "no progress in a short run, and no long run has confirmed it"
	}
	g.raiseOutcome(p.Outcome, p.Why)
}

// isCovered reports whether the graph was verified in a run that checked the store's safety.
func (g *GraphResult) isCovered() bool {
	return g.NoProgress > 0 || (g.Outcome != "" && g.Outcome != run.ProgressUnknown)
}

func (c *GraphCoverage) numRuns() int {
	if c == nil {
		return 0
	}
	return c.Runs
}

// count returns how many graphs are covered, out of how many.
func (c *GraphCoverage) count() (covered, graphs int) {
	if c == nil {
		return 0, 0
	}
	for _, g := range c.Graphs {
		if g.isCovered() {
			covered++
		}
	}
	return covered, len(c.Graphs)
}

// find returns the result of the named graph, which it adds if it is missing. The next call may move the result.
func (c *GraphCoverage) find(name string) *GraphResult {
	i := slices.IndexFunc(c.Graphs, func(g GraphResult) bool { return g.Name == name })
	if i < 0 {
		i = len(c.Graphs)
		c.Graphs = append(c.Graphs, GraphResult{Name: name})
	}
	return &c.Graphs[i]
}

// plus adds the coverage of another shard to c, and returns the sum. Either may be nil.
func (c *GraphCoverage) plus(other *GraphCoverage) *GraphCoverage {
	if other == nil {
		return c
	}
	c = cmp.Or(c, &GraphCoverage{})
	c.Runs += other.Runs
	for _, g := range other.Graphs {
		sum := c.find(g.Name)
		sum.Tries += g.Tries
		sum.LongTries += g.LongTries
		sum.Progressed += g.Progressed
		sum.NoProgress += g.NoProgress
		sum.LongestGap = max(sum.LongestGap, g.LongestGap)
		sum.raiseOutcome(g.Outcome, g.Why)
		sum.Suspected = (sum.Suspected || g.Suspected) && sum.Outcome != run.MajorityStalled
	}
	return c
}

// restoreTimeline reads the stall's timeline from its run, unless the stall has one.
func (s *Stall) restoreTimeline() {
	if s.Timeline != nil {
		return
	}

	s.Timeline = search.ReadTimeline(s.Run, func(res run.Result, _ []run.Event) search.Outcome {
		for _, p := range res.Partitions {
			if p.Cut == s.Cut && p.FinalGap == s.Length {
				return search.Outcome{At: p.End}
			}
		}
		return search.Outcome{At: search.AtEnd}
	})
}

// moveTo rewrites the stall's paths as [search.Findings.MoveTo] does.
func (s *Stall) moveTo(dir string) {
	if _, err := fs.Stat(run.FS(dir), filepath.Base(s.Run)); err == nil {
		s.Run = filepath.Join(dir, filepath.Base(s.Run))
	}
	s.File = filepath.Join(dir, filepath.Base(s.File))
}

// copyStallFiles copies the scenario files of the shards' stalls to dir. A file that cannot be read keeps its path.
func copyStallFiles(stalls []Stall, dir string) error {
	for i := range stalls {
		s := &stalls[i]
		source, err := search.ScenarioForDir(s.File, dir)
		if err != nil {
			continue
		}
		s.File = filepath.Join(dir, fmt.Sprintf("stall-%d.yaml", i+1))
		if err := run.WriteFile(s.File, source); err != nil {
			return err
		}
	}
	return nil
}
