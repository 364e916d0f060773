package judge

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// isPolicyRestart reports whether an event is a node exit during the load after which a restart policy restarted the
// node.
func isPolicyRestart(e run.Event) bool { return e.T > 0 && wasRestarted(e) }

func wasRestarted(e run.Event) bool {
	if e.Type != run.NodeExited {
		return false
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && d.Restarted
}

// countRestarts returns the number of restarts by a restart policy during the load.
func countRestarts(rec *record.Record) (total int) {
	for _, e := range rec.Events {
		if isPolicyRestart(e) {
			total++
		}
	}
	return total
}

// restartWarnings counts the exits that a restart policy has handled, also before the load.
func restartWarnings(rec *record.Record) (warnings []string) {
	counts := map[string]int{}
	for _, e := range rec.Events {
		if wasRestarted(e) {
			counts[e.Node]++
		}
	}

	for _, node := range slices.Sorted(maps.Keys(counts)) {
		times := "once"
		if counts[node] > 1 {
			times = fmt.Sprintf("%d times", counts[node])
		}
		warnings = append(warnings, node+" exited "+times+", and its restart policy started it again")
	}
	return warnings
}

// restartedAfterOOMKill reports whether the exit that followed an OOM kill was expected, and a restart policy restarted
// the node.
func restartedAfterOOMKill(rec *record.Record, kill run.Event) bool {
	return slices.ContainsFunc(rec.Events, func(e run.Event) bool {
		return e.Node == kill.Node && e.T >= kill.T && e.T-kill.T < record.LateEffectNanos && isPolicyRestart(e) &&
			!record.IsUnexpectedExit(e)
	})
}

// refusedConnection matches the operating system's error in a node's log.
var refusedConnection = regexp.MustCompile(`(?i)connection refused|ECONNREFUSED`)

// restartHint suggests target.restart if a node without a restart policy exited during a disk or memory fault, or
// for lack of a peer when it was started again.
func (j *judgement) restartHint(e run.Event) string {
	t := j.rec.Plan.Target
	lastLogLine := strings.Join(e.Tail[max(len(e.Tail)-1, 0):], "")
	i := slices.IndexFunc(j.res.Faults, func(f run.Fault) bool {
		wasActive := f.Start-record.FaultTimeSlackNanos <= e.T && e.T <= f.End+record.LateEffectNanos
		// A node may give up on a peer that is still starting after the same power loss.
		missedPeer := record.EffectsOf(f).Any(plan.EndsProcess) && refusedConnection.MatchString(lastLogLine)
		return wasActive && slices.Contains(f.Site().Nodes, e.Node) && (mayCrashWithoutRestart(f) || missedPeer)
	})
	if i < 0 || t.Restart != nil || isPolicyRestart(e) {
		return ""
	}
	return fmt.Sprintf("; if a supervisor would restart it under %s, write target.restart: on-failure",
		j.res.Faults[i].Kind)
}

// mayCrashWithoutRestart reports whether a fault may make a process exit, and does not start it again.
func mayCrashWithoutRestart(f run.Fault) bool {
	subsystem := plan.SubsystemOf(f.Kind)
	return (subsystem == plan.SubsystemDisk || subsystem == plan.SubsystemMemory) &&
		!record.EffectsOf(f).Any(plan.EndsProcess)
}

// findNodesLeftDown returns a reason not to blame a store that did not recover, if the policy "restart: never" left
// so many nodes down that the store may have lost its quorum or a whole shard.
func findNodesLeftDown(rec *record.Record) findings.Finding {
	t := rec.Plan.Target
	var down []string
	for _, e := range rec.Events {
		if e.Type == run.MemberChanged && e.Kind == run.MemberDown && !slices.Contains(down, e.Node) {
			down = append(down, e.Node)
		}
	}
	tolerated := (t.Nodes - 1) / 2
	switch {
	case t.Shards() > 1 && t.Kind != "kvserver":
		// Each node holds one shard, and only the primaries vote in a failover.
		tolerated = min(t.Nodes/t.Shards()-1, (t.Shards()-1)/2)
	case t.Program != nil || len(t.Groups) > 0: // the program is not known to fail over by itself
		tolerated = 0
	}
	if len(down) <= max(tolerated, 0) {
		return findings.Finding{}
	}
	return findings.Finding{
		Reason: run.TooLittleData,
		Why: fmt.Sprintf("restart: never left %s down, which the other nodes may depend on",
			strings.Join(down, ", ")),
	}
}
