package search

import "slices"

// A crash that damages the data can make any check fail. The circumstances of that crash then tell more about the cause
// than the symptom does.

// sharesCrashWith reports whether the finding and a failure are both wrong data after a crash in the same particular
// circumstances: in an operator action, or on a cluster that a hunt has reduced to one node. c is the failure's case.
func (f *Finding) sharesCrashWith(failure Finding, c Case) bool {
	isMissing := func(kind string) bool {
		return !slices.ContainsFunc(c.Faults, func(entry Fault) bool { return entry.Kind == kind })
	}

	switch actions := f.Cause.neededActions(); {
	case f.Property != Safety, failure.Property != Safety:
		return false
	case !f.Cause.needsCrash(), !slices.ContainsFunc(c.Faults, Fault.RestartsNode):
		return false
	case actions != nil:
		return !slices.ContainsFunc(actions, isMissing)
	}
	return f.Cause.IsSingleNode && c.IsSingleNode
}

// NeedsCrashOfSingleNode reports whether the cause needs a crash and no action, and is known only on a single node.
func (c Cause) NeedsCrashOfSingleNode() bool {
	return c.IsSingleNode && c.needsCrash() && c.neededActions() == nil
}

func (c Cause) needsCrash() bool {
	return slices.ContainsFunc(c.Needs, func(kind string) bool { return Fault{Kind: kind}.RestartsNode() })
}

// neededActions leaves out the actions that restart a node, since any crash can stand in for them.
func (c Cause) neededActions() (kinds []string) {
	for _, kind := range c.Needs {
		if f := (Fault{Kind: kind}); f.IsAction() && !f.RestartsNode() {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}
