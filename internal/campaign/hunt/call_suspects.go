package hunt

import "brownout/internal/campaign/search"

// planNearest returns the index of the plan whose faults were active nearest to the time at. The session has plans.
//
// A later plan can be the cause of a violation: a request that is acknowledged just before a fault may lose an effect
// that the application produces in the background.
func (s Session) planNearest(at int64) int {
	i := max(len(s.PlansStartedBy(at))-1, 0)
	sinceEnd := at - int64(s.planStarts[i]+s.Plans[i].length())
	if i+1 < len(s.Plans) && int64(s.planStarts[i+1])-at < sinceEnd {
		return i + 1
	}
	return i
}

// callSuspects returns cases that may reproduce a failure at the time at, fastest first: the load alone, the nearest
// plan, each of its neighbours, and all plans up to the later neighbour.
func (s Session) callSuspects(at int64) []search.Case {
	cases := []search.Case{s.lastPlans(0)}
	if len(s.Plans) == 0 {
		return cases
	}
	nearest := s.planNearest(at)
	for _, i := range []int{nearest, nearest + 1, nearest - 1} {
		if i >= 0 && i < len(s.Plans) {
			cases = append(cases, newSessionAfter(s.Before, s.Case, s.Plans[i:i+1]).Case)
		}
	}
	if len(s.Plans) > 1 {
		cases = append(cases, newSessionAfter(s.Before, s.Case, s.Plans[:min(nearest+2, len(s.Plans))]).Case)
	}
	return cases
}
