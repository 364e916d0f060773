package export

import (
	"slices"
	"sort"
	"strings"

	"brownout/internal/run"
)

// An activityIndex records which faults, scheduled load changes and operator actions were active at each time of a run.
type activityIndex struct {
	times []int64  // ascending times at which the active set changes
	ids   []string // the IDs that are active from the corresponding time on, space-separated
}

func newActivityIndex(res *run.Result) activityIndex {
	type change struct {
		at    int64
		entry int
	}
	var changes []change
	var names []string
	add := func(id string, start, end int64) { // An end of 0 means that the entry never ended.
		if end == 0 || end > start {
			changes = append(changes, change{start, len(names)})
		}
		if end > start {
			changes = append(changes, change{end, len(names)})
		}
		names = append(names, id)
	}
	for _, f := range res.Faults {
		if f.Provider != "" { // Provider, the injection mechanism, is set only if the fault was injected.
			add(f.ID, f.Start, f.End)
		}
	}
	for _, e := range res.LoadEntries {
		add(e.ID, e.Start, e.End)
	}
	for _, a := range res.Actions {
		if a.Done > 0 {
			add(a.ID, a.Start, a.End)
		}
	}
	sort.SliceStable(changes, func(i, j int) bool { return changes[i].at < changes[j].at })
	var out activityIndex
	var active []int
	for _, c := range changes {
		if i, ends := slices.BinarySearch(active, c.entry); ends {
			active = slices.Delete(active, i, i+1)
		} else {
			active = slices.Insert(active, i, c.entry)
		}
		ids := make([]string, len(active))
		for i, entry := range active {
			ids[i] = names[entry]
		}
		out.times = append(out.times, c.at)
		out.ids = append(out.ids, strings.Join(ids, " "))
	}
	return out
}

// activeAt returns the space-separated IDs of the faults, load changes and actions that were active at time t.
func (a activityIndex) activeAt(t int64) string {
	if i := sort.Search(len(a.times), func(i int) bool { return a.times[i] > t }); i > 0 {
		return a.ids[i-1]
	}
	return ""
}

// A loadRow holds the request rates in one second of a scheduled load change (an entry of timeline.load).
type loadRow struct {
	Run       string  `parquet:"run" doc:"id of the run"`
	Entry     string  `parquet:"entry" doc:"id of the load entry"`
	Change    string  `parquet:"change" doc:"what the entry changes, as in rate 10x"`
	Verified  string  `parquet:"verified" doc:"whether the whole entry was offered as requested: yes, no or unmeasured"`
	Start     int64   `parquet:"start_ns" doc:"start of the second"`
	Requested float64 `parquet:"requested_per_s" doc:"rate that the plan requests"`
	Offered   float64 `parquet:"offered_per_s" doc:"rate at which the load generator had operations ready"`
	Sent      float64 `parquet:"sent_per_s" doc:"rate at which clients sent them, without retries"`
}

func (t *tableSet) addLoad(r Run) error {
	for _, e := range r.Result.LoadEntries {
		for _, s := range e.Seconds {
			if err := t.load.add(loadRow{
				r.Result.Run, e.ID, e.Requested, string(e.Verified), s.Start, s.RequestedPerS,
				s.OfferedPerS, s.SentPerS,
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

// An actionRow is one operator action.
type actionRow struct {
	Run       string `parquet:"run" doc:"id of the run"`
	Action    string `parquet:"action" doc:"id of the action"`
	Kind      string `parquet:"kind" doc:"kind of action, as in leader.move"`
	Nodes     string `parquet:"nodes" doc:"affected nodes, space-separated"`
	Start     int64  `parquet:"start_ns" doc:"time at which it started"`
	Done      *int64 `parquet:"done_ns" doc:"time at which it was verified or failed; null if neither"`
	Verified  string `parquet:"verified" doc:"whether it took effect: yes, no or unmeasured"`
	Rejected  string `parquet:"rejected" doc:"the store's message, if the store refused it"`
	Errors    int64  `parquet:"errors" doc:"operations due during the action that did not succeed in time"`
	Requested string `parquet:"requested" doc:"parameters, as a JSON object"`
	Measured  string `parquet:"measured" doc:"the verification's measurements, as a JSON object"`
}

func (t *tableSet) addActions(r Run) error {
	for _, a := range r.Result.Actions {
		requested, measured, err := jsonObjects(a.Requested, a.Measured)
		if err == nil {
			err = t.actions.add(actionRow{
				r.Result.Run, a.ID, a.Kind, strings.Join(a.Nodes, " "), a.Start, nullUnless(a.Done, a.Done > 0),
				string(a.Verified), a.Rejected, a.Errors, requested, measured,
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// A resourceRow is one resource limit or link delay.
type resourceRow struct {
	Run       string `parquet:"run" doc:"id of the run"`
	Resource  string `parquet:"resource" doc:"name, as in cpu, disk.iops or network.delay"`
	Nodes     string `parquet:"nodes" doc:"affected nodes, or links as in n1>n2, space-separated"`
	Verified  string `parquet:"verified" doc:"whether brownout verified it: yes, no or unmeasured"`
	Requested string `parquet:"requested" doc:"requested limit, as a JSON object"`
	Measured  string `parquet:"measured" doc:"measured limit, as a JSON object"`
}

func (t *tableSet) addResources(r Run) error {
	for _, x := range r.Result.Resources {
		requested, measured, err := jsonObjects(x.Requested, x.Measured)
		if err == nil {
			err = t.resources.add(resourceRow{
				r.Result.Run, x.Name, strings.Join(x.Nodes, " "), string(x.Verified), requested, measured,
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
