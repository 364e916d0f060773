package factcheck

import (
	"regexp"
	"slices"
	"strings"
)

// faultRules verify faults, restarts and their effects on a node.
var faultRules = []rule{
	clause(`{name} {name} on {names} was active from {time} to {time}`,
		func(s *scope, id, kind string, site []string, from, to figure) bool {
			return s.findFault(id, kind, from) && isSameSet(site, s.fault.Site) && to.is(s.fault.End)
		}),
	clause(`{name} {name} on {names} was active from {time} on`,
		func(s *scope, id, kind string, site []string, from figure) bool {
			showsHeal := func(e event) bool { return e.Fault == id && e.Healed == "yes" }
			return s.findFault(id, kind, from) && isSameSet(site, s.fault.Site) &&
				!slices.ContainsFunc(s.events, showsHeal)
		}),
	clause(`{name} {name}(?: on {names})? until {time}`,
		func(s *scope, id, kind string, site []string, to figure) bool {
			return s.findFault(id, kind, s.at) && isSameSet(site, s.fault.Site) && to.is(s.fault.End)
		}),
	clause(`{name} {name} {names} ([↔→]) {names} until {time}`,
		func(s *scope, id, kind string, near []string, arrow string, far []string, to figure) bool {
			links := linksBetween(near, far)
			if arrow == "↔" {
				links = append(links, linksBetween(far, near)...)
			}
			return s.findFault(id, kind, s.at) && isSameSet(links, s.fault.Site) && to.is(s.fault.End)
		}),
	clause(`{name} {name} {n} links among {names} until {time}`,
		func(s *scope, id, kind string, count int, nodes []string, to figure) bool {
			isAmong := func(link string) bool { return slices.Contains(linksBetween(nodes, nodes), link) }
			hasAllLinks := func(node string) bool { // The summary would hide that one node is the target.
				return all(s.fault.Site, func(link string) bool { return slices.Contains(strings.Split(link, ">"), node) })
			}
			return s.findFault(id, kind, s.at) && len(s.fault.Site) == count && all(s.fault.Site, isAmong) &&
				!slices.ContainsFunc(nodes, hasAllLinks) && to.is(s.fault.End)
		}),
	clause(`\{([^}]*)\}`, (*scope).wasRequested),
	clause(`not verified`, func(s *scope) bool { return s.fault.ID != "" }), // The meters have tests of their own.

	clause(`discards unsynced (?:data|file names)(?: up to {time} old)?(?: in ([^;(]*[^;( ]))?`,
		func(s *scope, age figure, files string) bool {
			measured, _ := s.measured(s.fault)["lost_age_ns"].(float64)
			return age.is(int64(measured)) && s.hasDiscarded(s.fault, files)
		}),
	clause(`unsynced data was lost in ([^;]*)`, func(s *scope, files string) bool {
		return slices.ContainsFunc(s.faults(), func(f fault) bool {
			return s.hasDiscarded(f, files) && s.mayBeCause(f)
		})
	}),
	clause(`(?:only names: synced reverts|this requires names: synced, which reverted) ([^;]*?)(?:, but|;) `+
		`the default model[^;]*`, func(s *scope, files string) bool {
		return slices.ContainsFunc(s.faults(), func(f fault) bool { return s.hasDiscarded(f, files) })
	}),

	clause(`cut off from {names}`, func(s *scope, peers []string) bool {
		return all(peers, s.isUnreachable) && 2*len(slices.Compact(peers)) >= len(s.nodes())
	}),
	clause(`{names} unreachable`, func(s *scope, peers []string) bool { return all(peers, s.isUnreachable) }),
	clause(`under {name}`, func(s *scope, kind string) bool { return s.wasUnder(kind, 0) }),
	clause(`just resumed from {name}`, func(s *scope, kind string) bool { return s.wasUnder(kind, 2000*millisecond) }),
	clause(`restarted {time} before`, func(s *scope, age figure) bool {
		return s.hasEvent("node.started", func(e event) bool { return e.Node == s.node && s.at.minus(age).is(e.At) })
	}),
	clause(`exits: ([^;]*)`, func(s *scope, cause string) bool { return s.isExit(s.node, s.at, cause) }),
	clause(`starts again after {time}`, func(s *scope, down figure) bool {
		return s.at.plus(down).is(s.nextStart(s.node, s.at.min))
	}),
}

// A fault is the time from the injection of a fault, or the start of an action, to its end.
type fault struct {
	ID, Kind   string
	Site       []string // nodes, and links such as "n1>n2"
	Start, End int64
	Requested  map[string]any
}

func (r *rawRun) faults() (faults []fault) {
	for _, began := range r.eventsOf("fault.fired", "action.started") {
		f := fault{began.Fault + began.Fix, began.Kind, began.Nodes, began.At, last(r.events).At, began.Requested}
		for _, e := range slices.Backward(r.eventsOf("fault.healed", "action.ended")) {
			if e.Fault+e.Fix == f.ID && e.At >= f.Start {
				f.End = e.At
			}
		}
		faults = append(faults, f)
	}
	return faults
}

func (s *scope) findFault(id, kind string, start figure) bool {
	s.fault = last(filter(s.faults(), func(f fault) bool { return f.ID == id && f.Kind == kind && start.is(f.Start) }))
	return s.fault.ID != ""
}

var figures = regexp.MustCompile(figurePattern)

// wasRequested checks the durations among a fault's parameters.
func (s *scope) wasRequested(parameters string) bool {
	return all(figures.FindAllString(parameters, -1), func(printed string) bool {
		for _, requested := range s.fault.Requested {
			if ns, isNumber := requested.(float64); isNumber && parseFigure(printed).is(int64(ns)) {
				return true
			}
		}
		return false
	})
}

func (r *rawRun) measured(f fault) map[string]any {
	return last(filter(r.eventsOf("fault.measured"), func(e event) bool { return e.Fault == f.ID })).Measured
}

func (r *rawRun) hasDiscarded(f fault, files string) bool {
	unsynced, _ := r.measured(f)["unsynced_files"].(string)
	names, _ := r.measured(f)["strict_only"].(string)
	return isShortFor(files, unsynced) || isShortFor(files, names)
}

// mayBeCause reports whether a fault stopped a node after the missed write was sent, and after the last read that
// returned it before it was missed.
func (s *scope) mayBeCause(f fault) bool {
	write := s.missedWrite()
	stop := last(filter(s.eventsOf("node.exited"), func(e event) bool {
		return slices.Contains(f.Site, e.Node) && e.At <= f.End
	}))

	misses := s.readsThatMiss(write)
	isLaterProof := func(o *op) bool {
		return o.Call > stop.At && o.returns(write) && write.Value != nil && (misses == nil || o.Call < misses[0].Call)
	}
	return write.Call <= stop.At && !slices.ContainsFunc(s.opsOfKey[write.Key], isLaterProof)
}

// otherStops are the kinds that stop a node, apart from those of the family "process".
var otherStops = []string{"gc.pause", "power.loss", "disk.torn", "disk.damage"}

// isolates reports whether a fault stops a node or cuts it off from a majority, while a majority remains.
func (r *rawRun) isolates(f fault, node string) bool {
	if strings.HasPrefix(f.Kind, "process.") || slices.Contains(otherStops, f.Kind) {
		return slices.Contains(f.Site, node) && 2*len(f.Site) < len(r.nodes())
	}

	cut := filter(r.nodes(), func(peer string) bool { return f.cuts(node, peer) })
	return 2*len(cut) >= len(r.nodes())
}

func (f fault) cuts(a, b string) bool {
	dropsAll := f.Kind == "net.partition" || f.Requested["percent"] == 100.0
	return dropsAll && (slices.Contains(f.Site, a+">"+b) || slices.Contains(f.Site, b+">"+a))
}

func (s *scope) isUnreachable(peer string) bool {
	isCut := func(f fault) bool { return f.cuts(s.node, peer) && f.Start <= s.at.max && s.at.min <= f.End }
	return s.isDown(peer, s.at.min) || slices.ContainsFunc(s.faults(), isCut)
}

// wasUnder reports whether the row's node had a fault of a kind at the row's time, or at most maxAge before.
func (s *scope) wasUnder(kind string, maxAge int64) bool {
	return slices.ContainsFunc(s.faults(), func(f fault) bool {
		return f.Kind == kind && slices.Contains(f.Site, s.node) && f.Start <= s.at.max && s.at.min <= f.End+maxAge
	})
}

func (r *rawRun) exits(node string, from, to int64) bool {
	return r.hasEvent("node.exited", func(e event) bool { return e.Node == node && from <= e.At && e.At <= to })
}

func (r *rawRun) isDown(node string, at int64) bool {
	changes := filter(r.eventsOf("node.started", "node.exited"), func(e event) bool {
		return e.Node == node && e.At <= at
	})
	return last(changes).Type == "node.exited"
}

func (r *rawRun) nextStart(node string, after int64) int64 {
	for _, e := range r.eventsOf("node.started") {
		if e.Node == node && e.At > after {
			return e.At
		}
	}
	return last(r.events).At
}

func (r *rawRun) isExit(node string, at figure, cause string) bool {
	return r.hasEvent("node.exited", func(e event) bool {
		return e.Node == node && at.is(e.At) && strings.HasPrefix(e.Text, cause)
	})
}

func linksBetween(senders, receivers []string) (links []string) {
	for _, from := range senders {
		for _, to := range receivers {
			if from != to {
				links = append(links, from+">"+to)
			}
		}
	}
	return links
}

func isSameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Compact(slices.Sorted(slices.Values(b))))
}
