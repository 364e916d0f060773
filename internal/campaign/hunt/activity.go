package hunt

import (
	"fmt"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// Activity counts what the stores of a hunt were seen to go through. A pass says nothing about the code for the rest.
type Activity struct {
	Clusters  int `json:"clusters"`
	Elections int `json:"elections"` // without each cluster's first
	Crashes   int `json:"crashes"`   // exits of a node under load
	// WithSnapshot counts the clusters on which a node has logged a snapshot, and WithAllLeaders those on which each
	// replica has led.
	WithSnapshot   int `json:"clusters_with_snapshot"`
	WithAllLeaders int `json:"clusters_with_all_leaders"`

	RareWork run.RareWork `json:"rare_work,omitzero"` // of all clusters together
}

func (a Activity) plus(other Activity) Activity {
	return Activity{
		Clusters:       a.Clusters + other.Clusters,
		Elections:      a.Elections + other.Elections,
		Crashes:        a.Crashes + other.Crashes,
		WithSnapshot:   a.WithSnapshot + other.WithSnapshot,
		WithAllLeaders: a.WithAllLeaders + other.WithAllLeaders,
		RareWork:       a.RareWork.Plus(other.RareWork),
	}
}

// readActivity returns the activity of one run.
func readActivity(events []run.Event, work run.RareWork, replicas []string) Activity {
	activity := Activity{Clusters: 1, Elections: len(electionsUnderLoad(events)), RareWork: work}
	neverLed := slices.Clone(replicas)

	for _, e := range events {
		if e.Type == run.LoadEnded {
			break
		}
		if e.Type == run.NodeExited && e.T > 0 {
			activity.Crashes++
		}
		if e.Type == run.LeaderChanged {
			neverLed = slices.DeleteFunc(neverLed, func(node string) bool { return node == e.Node })
		}
	}
	if len(neverLed) == 0 && len(replicas) > 1 {
		activity.WithAllLeaders = 1
	}
	if work.Snapshot == run.Seen {
		activity.WithSnapshot = 1
	}
	return activity
}

// electionsUnderLoad returns the elections that a hunt counts, as its activity and as a state that a plan has reached.
func electionsUnderLoad(events []run.Event) []run.LeaderEvent {
	if end := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.LoadEnded }); end >= 0 {
		events = events[:end]
	}
	return slices.DeleteFunc(run.LeadershipOf(events).Elections(), func(e run.LeaderEvent) bool { return e.At <= 0 })
}

// activityRows say what a store with a leader went through, what it did not, and how to reach that.
func (r Report) activityRows() []summary.Row {
	activity := r.Activity
	if r.Failovers == nil || activity.Clusters == 0 {
		return nil
	}

	seen := fmt.Sprintf("%s and %s; a snapshot on %d of %s, and each replica led on %d",
		quantity.Plural(activity.Elections, "election"), quantity.Plural(activity.Crashes, "crash"),
		activity.WithSnapshot, quantity.Plural(activity.Clusters, "cluster"), activity.WithAllLeaders)
	rows := []summary.Row{{Label: "Seen", Text: seen}}

	var gaps run.Gaps
	gaps.AddIf(activity.Elections == 0, "an election", "shorten the store's election timeout, or raise --for")
	gaps.AddIf(activity.Elections > 0 && activity.WithAllLeaders == 0, "each replica as the leader", "raise --for")
	gaps.AddIf(activity.Crashes == 0, "a crash", "allow process.kill or power.loss")
	work := activity.RareWork
	work.Snapshot = run.SightingOf(activity.WithSnapshot > 0) // An older report has only the count.
	gaps.AddRareWork(work)

	missing, remedies := gaps.Texts()
	if missing == "" {
		return rows
	}
	return append(rows, summary.Row{Label: "Not seen", Text: missing}, summary.Row{Label: "To reach", Text: remedies})
}
