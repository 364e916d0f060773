package crashtest

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// ReportFile is the name of the report in a crashtest's directory.
const ReportFile = "crashtest.json"

// A Report holds a crashtest's coverage and findings.
type Report struct {
	Campaign shard.Identity `json:"campaign"`
	Seed     uint64         `json:"seed"`
	// search time in nanoseconds, excluding the time for reproducing and shrinking failures
	SearchTime int64 `json:"took_ns"`
	Runs       int   `json:"runs"`
	// number of attempts at crash points that passed or failed, including repetitions
	PointsTested  int `json:"points_tested"`
	PointsPerHour int `json:"points_per_hour"`
	// time that the store gets to recover after each crash in a finding's scenario
	RecoveryTime time.Duration `json:"settle_ns"`
	// FirstStart records whether a run can repeat the nodes' first start: "repeatable", the reason why not, or "" if
	// unknown.
	FirstStart string `json:"first_start,omitempty"`
	// InitTime is the time that the scenario's init command adds to a node's first start.
	InitTime time.Duration `json:"init_ns,omitempty"`
	// whether the recording run is unfinished, so that kinds of file operation may be missing
	RecordingUnfinished bool             `json:"recording,omitempty"`
	Coverage            Coverage         `json:"coverage"`
	Time                search.TimeSplit `json:"time,omitzero"` // wall time breakdown, summed over all runs
	search.Findings
	Files     []FileCoverage `json:"files"`
	NeverSeen NeverSeen      `json:"never_seen"`
	// MaxRequests and MaxWrites are the most requests that one cluster has served, and the most writes that one has
	// acknowledged. MaxWrites is 0 for a load that does not record its writes.
	MaxRequests int `json:"max_requests,omitempty"`
	MaxWrites   int `json:"max_writes,omitempty"`
	// LongRecording is the length of the longest recording at a high rate, or 0 if there has been none.
	LongRecording time.Duration `json:"long_recording_ns,omitempty"`
	FilePatterns  []string      `json:"file_patterns,omitempty"` // patterns that stand for many similar files
	// LookedUpFiles has the files that the store has looked for when they did not exist, and whether they ever did.
	LookedUpFiles map[string]bool `json:"looked_up,omitempty"`
	Kinds         []*Kind         `json:"kinds"`
}

// Coverage counts kinds of file operation and their crash points.
type Coverage struct {
	KindsSeen int `json:"kinds_seen"`
	// number of kinds of file operation with at least one crash point that passed or failed
	KindsTried      int `json:"kinds_tried"`
	KindsNeverFired int `json:"kinds_never_fired"` // number of kinds of file operation whose triggers all expired
	// KindsWithoutPoints is the number of kinds in a first start that cannot be repeated, or in other shards.
	KindsWithoutPoints int `json:"kinds_without_points"`
	Points             int `json:"points"`
	PointsTried        int `json:"points_tried"`
	// PointsUnverified is the number of crash points whose trigger fired but whose fault was never verified.
	PointsUnverified int `json:"points_unverified"`
	// PointsIdentical is the number of tried crash points that needed no run, because another point left the same disk
	// contents.
	PointsIdentical int `json:"points_identical"`
}

// Read returns the report in a crashtest's directory, with paths that are valid from the working directory.
func Read(dir string) (r Report, _ shard.Identity, err error) {
	if err := run.ReadJSON(run.FS(dir), ReportFile, &r); err != nil {
		return r, r.Campaign, fmt.Errorf("%s: %w", dir, err)
	}
	if slices.ContainsFunc(r.Kinds, func(k *Kind) bool {
		return k == nil || k.Points == nil || len(k.Nodes) == 0 || k.Calls < 1 ||
			(len(k.Setup) == 0 && (k.Phase == PhaseRecovery || k.Phase == PhaseAction))
	}) {
		return r, r.Campaign, fmt.Errorf("%s: a kind is incomplete; remove the directory",
			filepath.Join(dir, ReportFile))
	}
	r.MoveTo(dir)
	r.RestoreTimelines()
	return r, r.Campaign, nil
}

// Merge returns the report of all shards, and copies their scenario files to dir.
func Merge(set shard.Set[Report], dir string) (all Report, err error) {
	all.Campaign = set.Parts[0].State.Campaign
	all.Seed = set.Parts[0].State.Seed
	all.Campaign.Shard = shard.Shard{}
	all.LookedUpFiles = map[string]bool{}
	var parts []search.Findings
	for _, p := range set.Parts {
		r := p.State
		all.SearchTime += r.SearchTime
		all.Time = all.Time.Plus(r.Time)
		all.Runs += r.Runs
		all.RecoveryTime = max(all.RecoveryTime, r.RecoveryTime)
		all.InitTime = max(all.InitTime, r.InitTime)
		all.FirstStart = cmp.Or(all.FirstStart, r.FirstStart)
		all.MaxRequests = max(all.MaxRequests, r.MaxRequests)
		all.MaxWrites = max(all.MaxWrites, r.MaxWrites)
		all.LongRecording = max(all.LongRecording, r.LongRecording)
		for file, existed := range r.LookedUpFiles {
			all.LookedUpFiles[file] = all.LookedUpFiles[file] || existed
		}
		parts = append(parts, r.Findings)
		for _, k := range r.Kinds {
			sum := all.addKind(*k)
			for name, c := range k.Points {
				sum.Points[name] = sum.Points[name].plus(c)
			}
		}
	}
	all.updateTotals()
	if all.Findings, err = search.MergeFindings(parts, set.Missing, dir); err != nil {
		return all, err
	}
	return all, run.WriteDocument(filepath.Join(dir, ReportFile), all)
}

// Verdict returns the overall verdict. It is a pass only if some crash point was tested and the store recovered from
// every one.
func (r Report) Verdict() run.Verdict { return r.VerdictOf(r.Runs, r.PointsTested) }

// failedPoints lists the crash points after which a run failed. There can be more of them than findings, because one
// finding covers all points with the same symptom.
func (r Report) failedPoints() (failed []string) {
	for _, k := range r.Kinds {
		for _, v := range faultVariants {
			if k.Points[v.name].Failed > 0 {
				failed = append(failed, crashPoint{k, v}.String())
			}
		}
	}
	return failed
}

func (c Coverage) String() string {
	kinds := quantity.Plural(c.KindsSeen, "kind") + " of file operation"
	if c.Points == 0 {
		return kinds + ", no crash points"
	}
	text := fmt.Sprintf("%d of %s, %d of %s", c.KindsTried, kinds, c.PointsTried,
		quantity.Plural(c.Points, "crash point"))
	if c.KindsNeverFired > 0 {
		text += "; " + quantity.Plural(c.KindsNeverFired, "kind") + " never fired"
	}
	if c.KindsWithoutPoints > 0 {
		text += "; " + quantity.Plural(c.KindsWithoutPoints, "kind") + " without a crash point"
	}
	return text
}

func (k *Kind) neverFired() bool {
	all := k.totalCount()
	return all.TriggerExpired > 0 && all.TriggerExpired == all.attempts()
}

func coverageOf(kinds []*Kind) Coverage {
	c := Coverage{KindsSeen: len(kinds)}
	for _, k := range kinds {
		c.KindsTried += min(k.totalCount().withVerdict(), 1)
		if k.neverFired() {
			c.KindsNeverFired++
		}
		if len(k.Points) == 0 {
			c.KindsWithoutPoints++
		}
		for _, p := range k.Points {
			c.Points++
			if p.Identical > 0 && p.Identical == p.withVerdict() {
				c.PointsIdentical++
			}
			if p.withVerdict() > 0 {
				c.PointsTried++
			} else if p.Unverified > 0 {
				c.PointsUnverified++
			}
		}
	}
	return c
}

// updateTotals recomputes the report's coverage and totals from the results of its crash points.
func (r *Report) updateTotals() {
	r.Kinds, r.Coverage, r.PointsTested = append([]*Kind{}, r.Kinds...), coverageOf(r.Kinds), 0
	for _, k := range r.Kinds {
		r.PointsTested += k.totalCount().withVerdict()
	}
	r.Files = coverageByFile(r.Kinds)
	r.NeverSeen = r.findNeverSeen()
	r.PointsPerHour = int(float64(r.PointsTested) / time.Duration(max(r.SearchTime, 1)).Hours())
}

func (r *Report) findKind(key Key) *Kind {
	if i := slices.IndexFunc(r.Kinds, func(k *Kind) bool { return k.Key == key }); i >= 0 {
		return r.Kinds[i]
	}
	return nil
}

// addKind merges an observed kind of file operation into the report, and returns the report's entry for its key. A new
// entry has no crash points. An existing entry gains the nodes that performed the observed operation.
func (r *Report) addKind(observed Kind) *Kind {
	k := r.findKind(observed.Key)
	if k == nil {
		k = new(observed)
		k.Points, r.Kinds = map[string]AttemptCounts{}, append(r.Kinds, k)
	}
	switch { // If both replicas and other nodes perform an operation, only the replicas are tested.
	case observed.NonReplica && !k.NonReplica:
		return k
	case k.NonReplica && !observed.NonReplica:
		observed.Points = k.Points
		*k = observed
	}
	k.TearableShare = cmp.Or(k.TearableShare, observed.TearableShare)
	k.Appends = k.Appends || observed.Appends
	k.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(k.Nodes, observed.Nodes))))
	return k
}
