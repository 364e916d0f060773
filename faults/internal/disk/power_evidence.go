package disk

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// A powerSamples value holds what the nodes and their canary files lost in a power loss.
type powerSamples struct {
	Kill       innerVerdict // the verdict on the nodes' downtime; empty after the heal
	Torn       bool         // whether the fault tears the last write, instead of discarding all unsynced data
	TearOffset int64        // how many bytes of a canary's torn write should survive
	InRealRun  bool         // whether the nodes have a load, so that their own writes must be torn too
	Nodes      []powerNode
}

// A powerNode holds the effects of a power loss on one node.
type powerNode struct {
	Node    string
	OwnDisk bool // whether the node has its own ext4 file system instead of slowfs
	Canary  canaryResult
	Loss    storeLoss

	// The remaining fields are set only after the heal.
	Ready      bool
	WriteError string // the error of a synced write, if any
}

// A storeLoss is the store's own data that a power loss discarded. Its fields are those of faultfs.Loss, which exists
// only on Linux.
type storeLoss struct {
	Own, Default                          int
	WrittenBack                           uint64
	MaxAge                                time.Duration
	Unsynced, StrictOnly, Zeroed, Partial []string
}

// zeroesTail reports whether the fault parameters d have "tail: zeros". Files then keep their size after a power loss,
// and their lost end reads as zeros.
func zeroesTail(d fault.Dose) bool { return d.String("tail") == "zeros" }

// judgePowerLoss checks that the nodes were down, and that exactly the requested data survived.
func judgePowerLoss(s powerSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	values := s.canaryValues()
	for _, key := range []string{"down_ns", "syn_n", "syn_answered_n"} {
		values[key] = s.Kill.Values[key]
	}
	if cause := run.CauseOf(s.Kill.Values); cause != "" {
		cause.Mark(values)
	}
	summary := s.describeCanaries(values) + s.reportLoss(values, d)

	deviations := s.deviations()
	if len(deviations) == 1 && s.Kill.Values[run.OnlyRestartLateKey] == true {
		values[run.OnlyRestartLateKey] = true
	}
	if deviations != nil {
		return fault.AnswerNo(values, "%s", strings.Join(deviations, "; "))
	}
	return fault.AnswerYes(values, "%s; %s", summary, s.Kill.Answer.Why)
}

// deviations returns a message for each difference from the requested fault.
func (s powerSamples) deviations() (all []string) {
	for _, n := range s.Nodes {
		for _, why := range []string{n.Canary.TailMismatch, s.describeCanaryMismatch(n)} {
			if why != "" {
				all = append(all, n.Node+": "+why)
			}
		}
	}

	if !s.Kill.Answer.Yes {
		all = append(all, s.Kill.Answer.Why)
	}

	for _, n := range s.Nodes {
		if s.Torn && s.InRealRun && n.Loss.Own == 0 {
			all = append(all, n.Node+" was not affected: it was not writing when its power failed")
		}
	}
	return all
}

// describeCanaryMismatch returns how a node's canary differs from the requested fault, or "" if it does not.
func (s powerSamples) describeCanaryMismatch(n powerNode) string {
	switch c := n.Canary; {
	case !c.WritesFailed:
		return "its disk never stopped accepting writes"
	case c.SyncedLostBytes > 0:
		return fmt.Sprintf("%d fsynced bytes were lost", c.SyncedLostBytes)
	case s.Torn && !c.Torn:
		return "the last write was not torn"
	case s.Torn && c.KeptPrefixBytes != s.TearOffset:
		return fmt.Sprintf("%d bytes of the last write survived (requested %d)", c.KeptPrefixBytes, s.TearOffset)
	case !s.Torn && c.UnsyncedKeptBytes > 0 && !n.OwnDisk:
		// This is an error only on slowfs. On ext4, the kernel may write unsynced data back at any time.
		return fmt.Sprintf("%d unsynced bytes survived", c.UnsyncedKeptBytes)
	}
	return ""
}

// canaryValues returns the totals of all canaries, and the torn write of the last one.
func (s powerSamples) canaryValues() map[string]any {
	var all canaryResult
	for _, n := range s.Nodes {
		all.SyncedBytes += n.Canary.SyncedBytes
		all.SyncedLostBytes += n.Canary.SyncedLostBytes
		all.UnsyncedKeptBytes += n.Canary.UnsyncedKeptBytes
		all.KeptPrefixBytes = n.Canary.KeptPrefixBytes
	}

	values := map[string]any{"synced_bytes": all.SyncedBytes, "synced_lost_bytes": all.SyncedLostBytes}
	if s.Torn {
		values["percent"] = 100 * float64(all.KeptPrefixBytes) / canaryBlockBytes
		values["asked_percent"] = 100 * float64(s.TearOffset) / canaryBlockBytes
	} else {
		values["unsynced_kept_bytes"] = all.UnsyncedKeptBytes
	}
	return values
}

// describeCanaries summarizes the result of canaryValues, for canaries that lost no fsynced data.
func (s powerSamples) describeCanaries(values map[string]any) string {
	synced := fmt.Sprintf("canary files kept all %d fsynced bytes", values["synced_bytes"])
	if s.Torn {
		return fmt.Sprintf("%s and %.4g%% of the last write", synced, values["percent"])
	}
	return fmt.Sprintf("%s and %d unsynced bytes", synced, values["unsynced_kept_bytes"])
}

// reportLoss adds the nodes' own losses to values, and returns an addition to the summary.
func (s powerSamples) reportLoss(values map[string]any, d fault.Dose) (summary string) {
	all := s.totalLoss()
	values["node_lost_n"] = all.Own
	if !s.Torn {
		values["default_lost_n"] = all.Default
		values["strict_only_n"] = len(all.StrictOnly)
		if !s.Nodes[0].OwnDisk { // ext4 does not report what the nodes lost
			summary = fmt.Sprintf("; the nodes lost changes to %d files or names", all.Own)
		}
	}

	if len(all.StrictOnly) > 0 {
		values[run.StrictOnlyKey] = joinFirstFew(all.StrictOnly)
	}
	if all.MaxAge > 0 {
		values[run.LostDataAgeKey] = int64(all.MaxAge)
	}
	if len(all.Unsynced) > 0 {
		values[run.UnsyncedFilesKey] = joinFirstFew(all.Unsynced)
		summary += " (unsynced data of " + joinFirstFew(all.Unsynced) + ")"
	}

	if s.Torn {
		values[run.PartialWritesKey] = len(all.Partial)
		summary += "; " + describePartialWrites(all.Partial)
	}
	if zeroesTail(d) {
		values[run.ZeroedFilesKey] = len(all.Zeroed)
		files := cmp.Or(joinFirstFew(all.Zeroed), "a canary file only: no node lost an append")
		summary += "; zeros at the end of " + files
	}
	if all.WrittenBack > 0 {
		values["written_back_bytes"] = all.WrittenBack
		summary += fmt.Sprintf("; %d unsynced bytes survived because slowfs's journal was full", all.WrittenBack)
	}
	return summary
}

// totalLoss sums up the data that the nodes themselves lost.
func (s powerSamples) totalLoss() (all storeLoss) {
	for _, n := range s.Nodes {
		all.Own += n.Loss.Own
		all.Default += n.Loss.Default
		all.WrittenBack += n.Loss.WrittenBack
		all.MaxAge = max(all.MaxAge, n.Loss.MaxAge)
		all.Unsynced = append(all.Unsynced, n.qualify(n.Loss.Unsynced)...)
		all.StrictOnly = append(all.StrictOnly, n.qualify(n.Loss.StrictOnly)...)
		all.Zeroed = append(all.Zeroed, n.qualify(n.Loss.Zeroed)...)
		all.Partial = append(all.Partial, n.qualify(n.Loss.Partial)...)
	}
	return all
}

// qualify prefixes each path with the node's name.
func (n powerNode) qualify(paths []string) (qualified []string) {
	for _, path := range paths {
		qualified = append(qualified, n.Node+":"+path)
	}
	return qualified
}

func describePartialWrites(files []string) string {
	if len(files) == 0 {
		return "no node kept a part of a write"
	}
	return "a part of a write survived in " + joinFirstFew(files)
}

// judgePowerHeal checks that no fsynced canary data was lost, and that the nodes are ready and can write.
func judgePowerHeal(s powerSamples) (fault.Reading, fault.Answer, error) {
	values := s.canaryValues()
	var problems []string
	if lost := fault.Dose(values).Float("synced_lost_bytes"); lost > 0 {
		problems = append(problems, fmt.Sprintf("%.0f fsynced bytes were lost", lost))
	}
	for _, n := range s.Nodes {
		if !n.Ready {
			problems = append(problems, n.Node+" is not ready")
		}
		if n.WriteError != "" {
			problems = append(problems, n.Node+": write after the restart: "+n.WriteError)
		}
	}

	if problems != nil {
		return fault.AnswerNo(values, "%s", strings.Join(problems, "; "))
	}
	return fault.AnswerYes(values,
		"the nodes are ready, their disks accept writes, and no fsynced canary data was lost")
}
