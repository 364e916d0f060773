package story

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/periods"
)

const (
	// probeLag is how long after its election a leader may first be seen.
	probeLag = int64(300 * time.Millisecond)
	// recentTime is for how long a node counts as just restarted or resumed.
	recentTime = int64(2 * time.Second)
	// healLag is how long after a node has resumed the end of its pause may be recorded.
	healLag = int64(100 * time.Millisecond)
)

// A cluster knows the state of each node at each time of a run.
type cluster struct {
	rec    *record.Record
	res    *run.Result
	end    int64 // of the run
	faults []fault
	downs  []periods.Period // from the exit of a process to its next start
	reigns map[int][]reign  // by shard, ordered by their start

	positions map[string][]positionSample // by node; read on first use
}

// A fault is a period in which a fault or an action was active in one place.
type fault struct {
	run.Span
	*run.StoryFault
	result  run.Fault // zero for an action
	site    run.Site
	effects plan.Effects

	isAction  bool
	cutsLinks bool // no packet passed its links during the whole period
}

// A reign is a period in which a node was seen to lead.
type reign struct {
	run.Span
	node      string
	term      uint64
	isElected bool  // false for a cluster's first leader, and for one that had only missed some probes
	electedAt int64 // 0 for the cluster's first leader
}

func newCluster(rec *record.Record, res *run.Result) *cluster {
	events := rec.Index().SortedEvents
	c := &cluster{rec: rec, res: res, reigns: map[int][]reign{}}
	if len(events) > 0 {
		c.end = events[len(events)-1].T
	}

	downs := periods.Log{RunEnd: c.end}
	for _, e := range events {
		isShutdown := e.Type == run.NodeExited && e.T > rec.LoadEnd() && !record.IsUnexpectedExit(e)
		if e.Type == run.NodeExited && !isShutdown {
			downs.Begin(e.Node, e)
		} else if e.Type == run.NodeStarted {
			downs.End(e.Node, e.T)
		}
	}
	c.downs = downs.Periods

	for _, p := range periods.OfFaultsAndActions(events, c.end) {
		c.faults = append(c.faults, c.newFault(p))
	}
	c.addReigns()
	return c
}

func (c *cluster) newFault(p periods.Period) fault {
	e := p.Began
	f := fault{Span: p.Span, site: e.Site(), effects: record.EffectsOfEvent(e)}
	f.StoryFault = &run.StoryFault{ID: e.Fault + e.Fix, Kind: e.Kind, Nodes: e.Nodes, Requested: e.Requested, End: p.End}
	f.isAction = e.Type == run.ActionStarted
	f.IsCrash = !f.isAction && (plan.OnlyKills(e.Kind, e.Requested) || f.effects.Any(plan.LosesUnsyncedData))

	runsMostly := plan.Params(e.Requested).Has("every_ns") || plan.OnlyRestarts(e.Kind, e.Requested)
	f.IsOutage = experiment.StopsOrCuts(c.rec, f.ID, f.effects, f.Span) && !runsMostly

	if i := slices.IndexFunc(c.res.Actions, func(a run.Action) bool { return a.ID == f.ID }); i >= 0 {
		f.IsUnverified = c.res.Actions[i].Verified != run.EffectVerified
	}
	if i := slices.IndexFunc(c.res.Faults, func(r run.Fault) bool { return r.ID == f.ID }); i >= 0 {
		isPlannedCut := func(planned plan.Fault) bool { return planned.ID == f.ID && planned.CutsFixedLinks() }

		f.result = c.res.Faults[i]
		f.IsUnverified = f.result.Bit != run.EffectVerified
		f.cutsLinks = f.result.Bit != run.EffectAbsent && slices.ContainsFunc(c.rec.Plan.Faults, isPlannedCut)
		measured := plan.Params(f.result.Measured)
		f.LostFiles = cmp.Or(measured.String(run.UnsyncedFilesKey), measured.String(run.StrictOnlyKey))
		f.LostAge = int64(measured.Float(run.LostDataAgeKey))
	}
	return f
}

func (c *cluster) addReigns() {
	var tracker run.LeaderTracker
	for _, event := range c.rec.Testbed.Leaders {
		newLeaders, isFirst := tracker.Observe(event)
		leaders := event.AllLeaders
		if leaders == nil && event.Node != "" {
			leaders = []string{event.Node}
		}

		reigns := c.reigns[event.Shard]
		isReelection := newLeaders > 0 && event.AllLeaders == nil
		for i := range reigns {
			if r := &reigns[i]; r.End == c.end && (isReelection || !slices.Contains(leaders, r.node)) {
				r.End = event.At
			}
		}

		for _, node := range leaders {
			next := reign{Span: run.Span{Start: event.At, End: c.end}, node: node, term: event.Term}
			last := lastIndex(reigns, func(r reign) bool { return r.node == node })

			switch {
			case last >= 0 && reigns[last].End == c.end: // A new leader may first report the term before its own.
				reigns[last].term = event.Term
				continue
			case newLeaders > 0 && !isFirst && event.At > 0:
				next.isElected = true
				next.electedAt = event.At
			case last >= 0:
				next.electedAt = reigns[last].electedAt
			}
			reigns = append(reigns, next)
		}
		c.reigns[event.Shard] = reigns
	}

	// The probe notices only later that a leader has exited.
	for _, reigns := range c.reigns {
		for i := range reigns {
			for _, down := range c.downs {
				if down.Began.Node == reigns[i].node && reigns[i].Contains(down.Start) && reigns[i].End <= down.End {
					reigns[i].End = down.Start
				}
			}
		}
	}
}

func lastIndex[T any](list []T, matches func(T) bool) int {
	for i, element := range slices.Backward(list) {
		if matches(element) {
			return i
		}
	}
	return -1
}

// lanes returns the periods of each node that overlap a story.
func (c *cluster) lanes(s *subject) (lanes []run.StoryLane) {
	for _, node := range c.rec.Nodes.Names() {
		lane := run.StoryLane{Node: node}
		add := func(p run.StoryPeriod) {
			isSeenLate := p.Type == run.LeaderPeriod && s.span.Contains(p.Start-probeLag)
			if p.Touches(s.span) || isSeenLate {
				lane.Periods = append(lane.Periods, p)
			}
		}

		for _, r := range c.reigns[s.shard] {
			if r.node == node {
				add(run.StoryPeriod{Span: r.Span, Type: run.LeaderPeriod, Term: r.term})
			}
		}
		for _, down := range c.downs {
			if down.Began.Node == node {
				add(run.StoryPeriod{Span: down.Span, Type: run.DownPeriod})
			}
		}
		for _, f := range c.faults {
			if slices.Contains(f.nodes(), node) {
				add(run.StoryPeriod{Span: f.Span, Type: run.FaultPeriod, Fault: f.StoryFault})
			}
		}

		if len(lane.Periods) > maxPeriodsPerLane {
			lane.Periods = s.nearestPeriods(lane.Periods)
		}
		lanes = append(lanes, lane)
	}
	return lanes
}

// nodes returns the nodes that a fault is aimed at. Of the links of one node, that is only this node.
func (f fault) nodes() []string {
	if common := f.site.CommonEndpoints(); len(common) > 0 {
		return common
	}
	return f.site.Endpoints()
}
