package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
)

const (
	// defaultTriggerTimeout is how long a trigger waits for its event by default, counted from the start of the
	// timeline's last entry.
	defaultTriggerTimeout = 30 * time.Second
	// defaultDowntime is how long a node stays down after a triggered crash that has neither a restart field nor a for
	// field.
	defaultDowntime = time.Second
	// maxGlobBytes limits the length of a file pattern. The probe that verifies a fault creates a file whose name
	// contains the encoded pattern, so the pattern must fit in a file name.
	maxGlobBytes = 100

	// triggerMargin is added to the fault phase if an entry has a trigger. The phase does not end until pending
	// triggers have fired, and the margin keeps the phase's end from coinciding with the end of the last entry.
	triggerMargin = time.Millisecond
)

// triggerSpec returns the spec that decodes a when field: the event, such as a file operation or a log line, at which a
// fault is injected or an action starts. noun is "fault" or "action".
func triggerSpec(when **plan.Trigger, noun string) *spec.Spec {
	t := &plan.Trigger{}
	ops := append(slices.Clone(plan.FileOps), "all")
	starts, while := "fault is injected", "it injects the fault"
	afterDoc := "the name or id of an earlier fault: `f1` for the first fault in the list, `f2` for the second, " +
		"and so on. brownout watches for the event only after that fault has been injected"
	if noun == "action" {
		starts, while = "action starts", "it runs the action"
		afterDoc = "the name or id of a fault, such as `f1`, or of an earlier action, such as `a1`. brownout " +
			"watches for the event only after that fault has been injected, or that action has ended"
	}
	sp := &spec.Spec{
		Doc: "makes the " + noun + " wait for an event in a node, instead of starting at a fixed time. The event " +
			"is a file operation, a log line or a function call",
		Fields: []spec.Field{
			spec.Required("on", spec.Selector("the nodes to watch. The "+starts+" as soon as the event occurs "+
				"on one of them", "leader", &t.On)),
			spec.Optional("op", spec.Text("the file operation that is the event. By default, any operation counts. "+
				"`open` includes `create`", "rename", &t.Op, ops...)),
			spec.Optional("file", spec.Text("a pattern for the name of the file whose operation is the event, such as "+
				"`*.snap`. A directory, such as `wal/`, selects everything below it",
				`"*.snap"`, &t.File)),
			spec.Optional("previous", spec.Text("the operation that must come directly before the event on the same "+
				"file. For example, `op: fsync` with `previous: write` waits for an fsync that follows a write. "+
				"With `none`, the event must be the first operation on the file since the node started. For a "+
				"directory, the last change of one of its entries counts too",
				"write", &t.Previous, append(slices.Clone(plan.FileOps), plan.NoPreviousOp)...)),
			spec.Optional("hold", spec.Text("the point at which brownout blocks the file operation while "+while+
				". With `before`, the default, the operation has not taken effect yet. With `after`, it has "+
				"taken effect, but the call has not returned to the program", plan.HoldAfter, &t.Hold,
				plan.HoldBefore, plan.HoldAfter)),
			spec.Optional("tearable", spec.Bool("if true, the event is a write that crosses the boundary of a "+
				"512-byte sector. `disk.torn` can keep a part of only such a write. It needs `op: write`",
				func(b bool) { t.Tearable = b })),
			spec.Optional("log", spec.Text("a regular expression. The event occurs when the node prints a matching "+
				"line to stdout or stderr", `"sending snapshot"`,
				&t.Log)),
			spec.Optional("function", spec.Text("the function of the node's program whose call is the event. The end "+
				"of its full name is enough, as in `backend.defragdb`",
				"backend.defragdb", &t.Function)),
			spec.Optional("nth", spec.Int("how many times the event must occur on one node before the "+starts+
				" (default 1)", "2", "nth %d", 1, 1<<30,
				func(n int) { t.Nth = n })),
			spec.Optional("after", spec.Text(afterDoc, "f1", &t.After)),
			spec.Optional("within", timeoutSpec("how long brownout watches for the event, counted from `at`. By "+
				"default, it watches until 30s after the last entry of the timeline starts. With `timeline.repeat`, "+
				"the default is the shortest time between two repetitions minus the entry's duration, but at least "+
				"1s", &t.Within)),
			spec.Optional("delay", spec.Duration("how long to wait after the event. The node is not blocked during "+
				"that time", "200ms", &t.Delay)),
		},
	}
	spec.DecodeCopy(sp, t, when)
	return sp
}

// validateTriggers validates the when field of each fault and action.
func (s *Scenario) validateTriggers() (out []spec.Problem) {
	var earlier []string // the ids that the after field of the next entry may name
	for i, f := range s.Timeline.Faults {
		out = append(out, s.validateTrigger(fmt.Sprintf("timeline.faults[%d].when", i), f.When, earlier,
			"an earlier fault", "faults are f1, f2, ...")...)
		earlier = append(earlier, faultID(i))
	}
	for i, a := range s.Timeline.Actions {
		out = append(out, s.validateTrigger(fmt.Sprintf("timeline.actions[%d].when", i), a.When, earlier,
			"a fault or an earlier action", "faults are f1, f2, ..., and actions a1, a2, ...")...)
		earlier = append(earlier, plan.ActionID(i))
	}
	for i, f := range s.Timeline.Fixes {
		if f.When != nil {
			out = append(out, spec.Problem{
				Path: fmt.Sprintf("timeline.fixes[%d]", i), Msg: "a fix cannot wait for an event",
				Hint: "write it in timeline.actions",
			})
		}
	}
	return out
}

// validateTrigger validates the trigger t, which may be nil, at the field path at. Its after field may name one of the
// ids in earlier; earlierNoun and idHint describe those ids in an error.
func (s *Scenario) validateTrigger(
	at string, t *plan.Trigger, earlier []string, earlierNoun, idHint string,
) (out []spec.Problem) {
	if t == nil {
		return nil
	}
	reject := func(field, hint, format string, a ...any) {
		out = append(out, spec.Problem{
			Path: strings.TrimSuffix(at+"."+field, "."), Msg: fmt.Sprintf(format, a...), Hint: hint,
			DependsOn: []string{at, "target"},
		})
	}
	if err := selector.Parse(t.On).Check(s.selectorCluster()); err != nil {
		out = append(out, spec.ProblemAt(at+".on", err, clusterFieldPaths...))
	}
	events := slices.DeleteFunc([]string{t.Op + t.File, t.Log, t.Function}, func(s string) bool { return s == "" })
	_, badLog := regexp.Compile(t.Log)
	switch {
	case len(events) == 0:
		reject("", "add op and file, log, or function", "when names no event")
	case len(events) > 1:
		reject("", "keep one of op and file, log, and function", "when names %d kinds of event", len(events))
	case !t.OnFile() && t.Hold+t.Previous != "":
		reject("", "remove them", "hold and previous apply only to file operations")
	case t.Tearable && t.Op != "write":
		reject("tearable", "add op: write, or remove tearable", "tearable applies only to writes")
	case badLog != nil:
		reject("log", `put a backslash before each of ( ) [ ] * + ?`, "%v", badLog)
	case t.OnFile() && s.Target.Disk == diskPlain:
		reject("", "target: {disk: "+diskSlowFS+"}",
			"a trigger on a file requires slowfs, but the target has disk: "+
				diskPlain)
	case t.Op != "" && t.Op != "all" && !slices.Contains(plan.FileOps, t.Op):
		reject("op", "", "%q is not one of %s", t.Op, strings.Join(plan.FileOps, ", "))
	}
	if err := checkGlob(t.File); err != nil {
		out = append(out, spec.ProblemAt(at+".file", err))
	}
	if t.After != "" && !slices.Contains(earlier, s.Timeline.entryID(t.After)) {
		reject("after", idHint+"; to hold a call after its effect, write hold: after",
			"%q is not %s", t.After, earlierNoun)
	}
	out = append(out, checkTimeRange(at+".delay", t.Delay, maxRunDuration)...)
	return append(out, checkTimeRange(at+".within", t.Within, maxRunDuration)...)
}

// checkGlob validates a pattern for files in a node's data directory.
func checkGlob(glob string) error {
	switch _, err := path.Match(glob, ""); {
	case err != nil:
		return &spec.HintedError{
			Msg:  fmt.Sprintf("%q is not a valid glob", glob),
			Hint: "use *, ? and [a-z], or a backslash before them",
		}
	case len(glob) > maxGlobBytes:
		return &spec.HintedError{
			Msg:  fmt.Sprintf("the glob has more than %d bytes", maxGlobBytes),
			Hint: "match the file's name alone",
		}
	case strings.HasPrefix(glob, "/") || slices.Contains(strings.Split(glob, "/"), ".."):
		return &spec.HintedError{
			Msg:  fmt.Sprintf("%q is not relative to the node's data directory", glob),
			Hint: fmt.Sprintf("write the name alone, as in %q", path.Base(glob)),
		}
	}
	return nil
}

// withDefaultDowntimes returns t with a default duration for the faults that stop a node and specify no duration. This
// applies to a crash that has a trigger, to disk.damage, and to a fault with restart: never.
func (t Timeline) withDefaultDowntimes() Timeline {
	t.Faults = slices.Clone(t.Faults)
	for i, f := range t.Faults {
		k, _ := plan.LookupKind(f.Kind)
		if f.Params.StaysDown() {
			t.Faults[i].For = cmp.Or(f.For, neverRestartFaultDuration)
			continue
		}
		if restart, ok := k.Param("restart"); ok && (f.When != nil || k.RestartsByDefault) &&
			f.length() == 0 {
			t.Faults[i].Params = plan.Params{restart.Key(): int64(defaultDowntime)}
			maps.Copy(t.Faults[i].Params, f.Params)
		}
	}
	return t
}

// faultPhaseMargin returns the time that is added to the end of the fault phase: [triggerMargin] if any fault or
// action has a trigger, and 0 otherwise.
func (t Timeline) faultPhaseMargin() time.Duration {
	if slices.ContainsFunc(t.Faults, func(f Fault) bool { return f.When != nil }) ||
		slices.ContainsFunc(t.Actions, func(a Action) bool { return a.When != nil }) {
		return triggerMargin
	}
	return 0
}

// resolveTrigger returns the trigger with its defaults, or nil if when is nil. at and length are the start and the
// duration of the fault or action that has the trigger.
func (t Timeline) resolveTrigger(when *plan.Trigger, at, length time.Duration, shards plan.Slots) *plan.Trigger {
	if when == nil {
		return nil
	}
	timeout := defaultTriggerTimeout
	for _, e := range t.entries() {
		timeout = max(timeout, e.start-at+defaultTriggerTimeout)
	}
	if t.Repeat != nil {
		timeout = max(t.repeatInterval().Min()-length, time.Second)
	}
	w := *when
	w.After = t.entryID(w.After)
	w.On = keysToShards(w.On, shards)
	w.Nth = max(w.Nth, 1)
	w.Within = cmp.Or(w.Within, timeout)
	if w.OnFile() {
		w.Hold = cmp.Or(w.Hold, plan.HoldBefore)
	}
	if w.Op == "all" {
		w.Op = ""
	}
	return &w
}
