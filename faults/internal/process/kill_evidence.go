package process

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// The tolerances of a downtime. A restart can be late because the goroutine that restarts a node has to be scheduled
// first, and may have to restore the node's data. In one of 20 runs on two busy CPUs, the restart was 107 ms late.
const (
	downtimeEarlyFraction     = 0.02
	minDowntimeEarlyTolerance = 10 * time.Millisecond
	downtimeLateFraction      = 0.15
	minDowntimeLateTolerance  = 200 * time.Millisecond
)

// maxPortOpenAfterExit is how long a node's port may still seem open after its exit: ten samples of the port.
const maxPortOpenAfterExit = 20 * time.Millisecond

// maxPromptExit is how long a killed node may take to exit before the report mentions that time.
const maxPromptExit = time.Second

// killSamples are the observations of a fault that takes nodes down.
type killSamples struct {
	RestartDelay time.Duration // the requested downtime; 0 if it lasts until the heal
	GracePeriod  time.Duration // time allowed for the exit after SIGTERM; 0 for other signals
	MustBeSilent bool          // true if the nodes must not reply on the network while they are down

	Nodes    []killedNode
	ProbeErr error `json:"-"` // the error of a network probe, which leaves the samples incomplete
}

type killedNode struct {
	Name         string
	OldProcesses int           // the number of processes before the fault
	AlivePIDs    []int         // the old processes that have not exited
	ShutdownTime time.Duration // from the signal to the exit of the last process

	Downtime            time.Duration // how long the node has been without a process so far
	DowntimeUncertainty time.Duration // how much longer than measured the downtime may have been
	Restarted           bool          // whether the downtime is over
	RestartHasBegun     bool          // whether brownout has started the node again, even if no new process was seen yet

	LongestOutage time.Duration // the longest time for which the node's port was closed
	SincePortOpen time.Duration // how long ago the port was last seen open

	SYNsSent, SYNsAnswered int           // connection attempts during the downtime, if the node must be silent
	Address                addressSample // set if the fault requests a new address
}

// wasKilled reports whether a process of the node has exited, or the node was already down.
func (n killedNode) wasKilled() bool { return n.OldProcesses == 0 || len(n.AlivePIDs) < n.OldProcesses }

// killFindings accumulate the results of the steps of [judgeKill].
type killFindings struct {
	values       map[string]any
	summary      []string
	problems     []string
	lateRestarts int // how many of the problems are late restarts
}

func (f *killFindings) addSummary(format string, args ...any) {
	f.summary = append(f.summary, fmt.Sprintf(format, args...))
}

func (f *killFindings) addProblem(n killedNode, format string, args ...any) {
	f.problems = append(f.problems, n.Name+": "+fmt.Sprintf(format, args...))
}

// judgeKill checks that all processes of the nodes exited, and that the nodes were down as requested.
func judgeKill(s killSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	f := killFindings{values: map[string]any{}}
	f.checkExits(s.Nodes)
	for _, n := range s.Nodes {
		if n.wasKilled() {
			f.checkExternalRestart(n)
			f.checkDowntime(n, s.RestartDelay)
		}
	}

	if s.GracePeriod > 0 {
		f.describeShutdown(s.Nodes, s.GracePeriod)
	} else {
		f.describeSlowExits(s.Nodes)
	}
	if s.MustBeSilent {
		f.checkSilence(s.Nodes)
	}
	if s.ProbeErr != nil {
		return fault.Reading{Values: f.values}, fault.Answer{}, s.ProbeErr
	}
	if d.NewAddress() {
		f.checkAddresses(s.Nodes)
	}

	if f.problems == nil {
		return fault.AnswerYes(f.values, "%s", strings.Join(f.summary, "; "))
	}
	if len(f.problems) == f.lateRestarts {
		f.values[run.OnlyRestartLateKey] = true
	}
	return fault.AnswerNo(f.values, "%s", strings.Join(f.problems, "; "))
}

func (f *killFindings) checkExits(nodes []killedNode) {
	var killed, processes int
	var downtime, outage time.Duration
	for _, n := range nodes {
		for _, pid := range n.AlivePIDs {
			f.addProblem(n, "process %d is still alive", pid)
		}
		if n.wasKilled() {
			killed++
		}
		processes += n.OldProcesses
		downtime = max(downtime, n.Downtime)
		outage = max(outage, n.LongestOutage)
	}

	f.values["n"] = killed
	f.values["processes"] = processes
	f.values["down_ns"] = int64(downtime)
	f.values["silent_ns"] = int64(outage)
	f.addSummary("%s of %s exited", quantity.Plural(processes, "process"), quantity.Plural(killed, "node"))
	f.addSummary("down for %s, not serving for %s so far", fault.FormatDuration(downtime), fault.FormatDuration(outage))
}

func (f *killFindings) checkExternalRestart(n killedNode) {
	shouldBeDown := !n.Restarted && !n.RestartHasBegun
	if openAfterExit := n.Downtime - n.SincePortOpen; shouldBeDown && openAfterExit > maxPortOpenAfterExit {
		run.CauseRemovedExternally.Mark(f.values)
		f.addProblem(n, "another program restarted the node: its port was open %s after its exit",
			fault.FormatDuration(openAfterExit))
	}
}

func (f *killFindings) checkDowntime(n killedNode, want time.Duration) {
	if want <= 0 {
		return
	}
	early := fault.Tolerance(want, downtimeEarlyFraction, minDowntimeEarlyTolerance) + n.DowntimeUncertainty
	late := fault.Tolerance(want, downtimeLateFraction, minDowntimeLateTolerance)

	// While a node is still down, its downtime can already be too long, but cannot yet be judged too short.
	tooShort := n.Restarted && n.Downtime < want-early
	tooLong := n.Downtime > want+late
	if tooShort || tooLong {
		f.addProblem(n, "down for %s (requested %s), tolerance -%s +%s", fault.FormatDuration(n.Downtime),
			fault.FormatDuration(want), fault.FormatDuration(early), fault.FormatDuration(late))
	}
	if tooLong {
		f.lateRestarts++
	}
}

// describeSlowExits reports the nodes that were stuck in the kernel when they were killed. Until such a node exits, its
// connections hang instead of being refused, and its downtime has not begun.
func (f *killFindings) describeSlowExits(nodes []killedNode) {
	for _, n := range nodes {
		if n.ShutdownTime > maxPromptExit {
			f.addSummary("%s took %s to exit", n.Name, fault.FormatDuration(n.ShutdownTime))
		}
	}
}

// describeShutdown reports the longest time from SIGTERM to a node's exit.
func (f *killFindings) describeShutdown(nodes []killedNode, gracePeriod time.Duration) {
	var longest time.Duration
	var forced []string
	for _, n := range nodes {
		longest = max(longest, n.ShutdownTime)
		if n.ShutdownTime >= gracePeriod {
			forced = append(forced, n.Name)
		}
	}

	f.values["shutdown_ns"] = int64(longest)
	if forced != nil {
		f.addSummary("%s did not exit within %s of SIGTERM and got SIGKILL (grace sets that time)",
			strings.Join(forced, ", "), fault.FormatDuration(gracePeriod))
	} else {
		f.addSummary("the shutdown took %s", fault.FormatDuration(longest))
	}
}

func (f *killFindings) checkSilence(nodes []killedNode) {
	var sent, answered int
	for _, n := range nodes {
		if n.SYNsAnswered > 0 {
			f.addProblem(n, "replied to %d of %d connection attempts while it had no power", n.SYNsAnswered, n.SYNsSent)
		}
		sent += n.SYNsSent
		answered += n.SYNsAnswered
	}

	f.values["syn_n"] = sent
	f.values["syn_answered_n"] = answered
	if sent == 0 {
		f.addSummary("the downtime was too short for a connection attempt")
	} else {
		f.addSummary("no reply to %d connection attempts", sent)
	}
}

func (f *killFindings) checkAddresses(nodes []killedNode) {
	changed := 0
	for _, n := range nodes {
		if deviation := n.Address.describeDeviation(); deviation != "" {
			f.addProblem(n, "%s", deviation)
			continue
		}
		changed++
		f.addSummary("%s now has %s, and %s is silent", n.Name, n.Address.New, n.Address.Old)
	}
	f.values["new_addresses_n"] = changed
}

// An addressSample holds a node's IP addresses before and after a fault.
type addressSample struct {
	Old, New                       netip.Addr
	OldIsReachable, NewIsReachable bool
}

// describeDeviation returns why the node has not moved to a new address, or "" if it has.
func (s addressSample) describeDeviation() string {
	switch {
	case s.New == s.Old:
		return fmt.Sprintf("still has the address %s", s.New)
	case !s.NewIsReachable:
		return fmt.Sprintf("no packet reached its new address %s", s.New)
	case s.OldIsReachable:
		return fmt.Sprintf("its old address %s is not silent", s.Old)
	}
	return ""
}

type killHealSamples struct {
	Liveness innerResult
	Nodes    []restartedNode
}

type restartedNode struct {
	Name                    string
	Processes               int
	AliveOldPIDs            []int
	WhyNotReady             string // "" if the node is ready
	Downtime, LongestOutage time.Duration
}

// judgeKillHeal checks that new processes have replaced the old ones, and that they serve.
func judgeKillHeal(s killHealSamples) (fault.Reading, fault.Answer, error) {
	var problems, survivors []string
	var downtime, outage time.Duration
	for _, n := range s.Nodes {
		if n.Processes == 0 {
			problems = append(problems, n.Name+" has no process")
		}
		if n.WhyNotReady != "" {
			problems = append(problems, n.Name+" is not ready: "+n.WhyNotReady)
		}
		for _, pid := range n.AliveOldPIDs {
			survivors = append(survivors, fmt.Sprintf("%s: its old process %d is still alive", n.Name, pid))
		}
		downtime = max(downtime, n.Downtime)
		outage = max(outage, n.LongestOutage)
	}
	problems = append(problems, survivors...)

	values := map[string]any{"down_ns": int64(downtime), "silent_ns": int64(outage)}
	maps.Copy(values, s.Liveness.Values)
	switch {
	case problems != nil:
		return fault.AnswerNo(values, "%s", strings.Join(problems, "; "))
	case !s.Liveness.Answer.Yes:
		return fault.AnswerNo(values, "%s", s.Liveness.Answer.Why)
	}
	return fault.AnswerYes(values, "new processes are ready; down for %s, not serving for %s; %s",
		fault.FormatDuration(downtime), fault.FormatDuration(outage), s.Liveness.Answer.Why)
}

// An abandonedNode is a node at the end of a fault with "restart: never".
type abandonedNode struct {
	Name       string
	Processes  int
	MarkedDown bool // false if an action has removed or added the node meanwhile
}

func judgeStillDown(nodes []abandonedNode) (fault.Reading, fault.Answer, error) {
	var names []string
	for _, n := range nodes {
		if n.Processes > 0 && n.MarkedDown {
			return fault.AnswerNo(nil, "%s runs again", n.Name)
		}
		names = append(names, n.Name)
	}
	return fault.AnswerYes(map[string]any{"n": len(nodes)}, "left down, as requested: %s", strings.Join(names, ", "))
}
