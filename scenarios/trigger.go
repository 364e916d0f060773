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
	"brownout/scenarios/internal/yamldoc"
)

const (
	// defaultTriggerTimeout is how long a fault waits for its trigger event by default, counted from the start of the
	// timeline's last entry.
	defaultTriggerTimeout = 30 * time.Second
	// defaultDowntime is how long a node stays down after a triggered crash that has neither a restart field nor a for
	// field.
	defaultDowntime = time.Second
	// maxGlobBytes limits the length of a file pattern. The probe that verifies a fault creates a file whose name
	// contains the encoded pattern, so the pattern must fit in a file name.
	maxGlobBytes = 100

	// triggerMargin is added to the fault phase if a fault has a trigger. The phase does not end until pending triggers
	// have fired, and the margin keeps the phase's end from coinciding with the end of the last timeline entry.
	triggerMargin = time.Millisecond
)

// triggerSpec returns the spec that decodes a fault's when field: the event, such as a file operation or a log line, at
// which the fault is injected.
func triggerSpec(when **plan.Trigger) *spec {
	t := &plan.Trigger{}
	ops := append(slices.Clone(plan.FileOps), "all")
	return &spec{
		doc: "makes the fault wait for an event in a node, instead of starting at a fixed time. The event is a " +
			"file operation, a log line or a function call",
		beforeDecode: func(*yamldoc.Node) { *when = t }, fields: []field{
			{"on", true, selectorSpec("the nodes to watch. The fault is injected as soon as the event occurs "+
				"on one of them", "leader", &t.On)},
			{"op", false, textSpec("the file operation that is the event. By default, any operation counts. "+
				"`open` includes `create`", "rename", &t.Op, ops...)},
			{"file", false, textSpec("a pattern for the name of the file whose operation is the event, such as "+
				"`*.snap`. A pattern with a slash is matched against the path in the data directory",
				`"*.snap"`, &t.File)},
			{"previous", false, textSpec("the operation that must come directly before the event on the same "+
				"file. For example, `op: fsync` with `previous: write` waits for an fsync that follows a write. "+
				"With `none`, the event must be the first operation on the file since the node started",
				"write", &t.Previous, append(slices.Clone(plan.FileOps), plan.NoPreviousOp)...)},
			{"hold", false, textSpec("the point at which brownout blocks the file operation while it injects the "+
				"fault. With `before`, the default, the operation has not taken effect yet. With `after`, it has "+
				"taken effect, but the call has not returned to the program", plan.HoldAfter, &t.Hold,
				plan.HoldBefore, plan.HoldAfter)},
			{"log", false, textSpec("text or a regular expression. The event occurs when the node prints a "+
				"matching line to stdout or stderr", `"sending snapshot"`,
				&t.Log)},
			{"function", false, textSpec("the function of the node's program whose call is the event. The end of "+
				"its full name is enough, as in `backend.defragdb`",
				"backend.defragdb", &t.Function)},
			{"nth", false, intSpec("how many times the event must occur on one node before the fault is "+
				"injected (default 1)", "2", "nth %d", 1, 1<<30,
				func(n int) { t.Nth = n })},
			{"after", false, textSpec("the id of an earlier fault: `f1` for the first fault in the list, `f2` "+
				"for the second, and so on. brownout watches for the event only after that fault has been "+
				"injected", "f1",
				&t.After)},
			{"within", false, timeoutSpec("how long brownout watches for the event, counted from `at`. By "+
				"default, it watches until 30s after the last entry of the timeline starts", &t.Within)},
		},
	}
}

// validateTriggers validates the when field of each fault.
func (s *Scenario) validateTriggers() (out []problem) {
	for i, f := range s.Timeline.Faults {
		if f.When == nil {
			continue
		}
		t := f.When
		at := fmt.Sprintf("timeline.faults[%d].when", i)
		reject := func(field, hint, format string, a ...any) {
			out = append(out, problem{
				path: strings.TrimSuffix(at+"."+field, "."), msg: fmt.Sprintf(format, a...), hint: hint,
				dependsOn: []string{at, "target"},
			})
		}
		if err := selector.Parse(t.On).Check(s.selectorCluster()); err != nil {
			out = append(out, problemAt(at+".on", err, clusterFieldPaths...))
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
			out = append(out, problemAt(at+".file", err))
		}
		earlier := func(e timelineEntry) bool { return e.id == t.After }
		if t.After != "" && !slices.ContainsFunc(s.Timeline.entries()[:i], earlier) {
			reject("after", "faults are f1, f2, ...; to hold a call after its effect, write hold: after",
				"%q is not an earlier fault", t.After)
		}
		out = append(out, checkTimeRange(at+".within", t.Within, maxRunDuration)...)
	}
	return out
}

// checkGlob validates a pattern for files in a node's data directory.
func checkGlob(glob string) error {
	switch _, err := path.Match(glob, ""); {
	case err != nil:
		return &hintedError{
			fmt.Sprintf("%q is not a valid glob", glob),
			"use *, ? and [a-z], or a backslash before them",
		}
	case len(glob) > maxGlobBytes:
		return &hintedError{fmt.Sprintf("the glob has more than %d bytes", maxGlobBytes), "match the file's name alone"}
	case strings.HasPrefix(glob, "/") || slices.Contains(strings.Split(glob, "/"), ".."):
		return &hintedError{
			fmt.Sprintf("%q is not relative to the node's data directory", glob),
			fmt.Sprintf("write the name alone, as in %q", path.Base(glob)),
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
		if restart, ok := findParam(k, "restart"); ok && (f.When != nil || f.Kind == plan.DiskDamage) &&
			f.length() == 0 {
			t.Faults[i].Params = plan.Params{restart.Key(): int64(defaultDowntime)}
			maps.Copy(t.Faults[i].Params, f.Params)
		}
	}
	return t
}

// faultPhaseMargin returns the time that is added to the end of the fault phase: [triggerMargin] if any fault has a
// trigger, and 0 otherwise.
func (t Timeline) faultPhaseMargin() time.Duration {
	if slices.ContainsFunc(t.Faults, func(f Fault) bool { return f.When != nil }) {
		return triggerMargin
	}
	return 0
}

// resolveTrigger returns the trigger of a fault with its defaults, or nil if the fault has no trigger.
func (t Timeline) resolveTrigger(f Fault, shards plan.Slots) *plan.Trigger {
	if f.When == nil {
		return nil
	}
	timeout := defaultTriggerTimeout
	for _, e := range t.entries() {
		timeout = max(timeout, e.start-f.At+defaultTriggerTimeout)
	}
	if t.Repeat != nil {
		timeout = max(t.repeatInterval().Min()-f.length(), time.Second)
	}
	w := *f.When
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
