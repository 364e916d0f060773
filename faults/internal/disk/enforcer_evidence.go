package disk

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// minQueuedFraction is the part of a node's operations that must wait for a limit to count as reached. A few wait by
// chance, even far below it.
const minQueuedFraction = 0.02

// ownOpsKey is the key of a measured value that is true if the nodes' own operations decided, and not probes.
const ownOpsKey = "own_operations"

// ruleEvidence is what slowfs or the seccomp filter reports about one fault.
type ruleEvidence struct {
	Kind  string
	Op    faultfs.Op
	Delay faultfs.Delay
	Limit rateLimit
	Share float64 // the fraction of the selected calls that should be affected; 0 if the fault has no fixed one
	Nodes []nodeEvidence
}

// nodeEvidence holds the readings of one node.
type nodeEvidence struct {
	Node          string
	HasWrongRules bool
	Tallies       []faultfs.FaultTally // one for each time that the fault was set to its requested intensity
	Queue         lockQueue

	// These say what the node did, if it made no call that the fault selects.
	Classes []string
	Misses  []faultfs.Miss

	latest faultfs.Selection
}

func newRuleEvidence(kind string, rules faultfs.Rules, nodes []nodeEvidence) ruleEvidence {
	s := ruleEvidence{Kind: kind, Op: rules.Faults[0].Op, Share: 1, Nodes: nodes}
	if rules.Scoped != nil {
		s.Share, rules = cmp.Or(rules.Scoped[0].Share, 1), rules.Scoped[0].Rules
	}

	switch {
	case rules.Delay != nil:
		s.Delay = rules.Delay[s.Op][0]
	case rules.Limit != nil && rules.Limit[0].Bytes > 0:
		s.Limit, s.Share = rateLimit{Limit: rules.Limit[0].Bytes, Unit: "bytes"}, 0
	case rules.Limit != nil:
		s.Limit, s.Share = rateLimit{Limit: rules.Limit[0].Ops, Unit: "ops"}, 0
	case rules.Error != nil:
		s.Share = rules.Error[0].Share
	case rules.Corrupt != nil:
		s.Share = rules.Corrupt[0].Share
	case rules.Full != nil:
		s.Share = 0
	}
	return s
}

func (s ruleEvidence) isDelay() bool { return s.Delay.Add > 0 || s.Delay.Trace != nil }

func isLimit(kind string) bool { return kind == "disk.rate" || kind == "disk.iops" }

func (e *nodeEvidence) addTally(of faultfs.Selection, t faultfs.FaultTally) {
	if of == e.latest {
		e.Tallies = e.Tallies[:len(e.Tallies)-1]
	}
	e.Tallies, e.latest = append(e.Tallies, t), of
}

func (e *nodeEvidence) total() faultfs.FaultTally { return faultfs.SumTallies(e.Tallies) }

// countHits returns how many calls the fault has affected, out of those that it could have affected.
func (s ruleEvidence) countHits(t faultfs.FaultTally) (hits, of int) {
	switch {
	case s.isDelay():
		return t.Delayed, t.Calls
	case s.Kind == "disk.hang":
		return t.Hung, t.Calls
	case s.Kind == "disk.corrupt":
		return t.Flipped, t.Completed
	case s.Kind == "disk.rate":
		return t.Throttled, t.Transfers
	case s.Kind == "disk.iops":
		return t.Throttled, t.Calls
	}
	return t.Failed, t.Returned
}

// hasMet reports whether a call was affected, or has passed through a limit.
func (s ruleEvidence) hasMet(t faultfs.FaultTally) bool {
	hits, of := s.countHits(t)
	return hits > 0 || (isLimit(s.Kind) && of > 0)
}

// judgeRules answers two questions in turn: whether the fault was in place on every node, and whether any node met it.
func judgeRules(s ruleEvidence, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var met []faultfs.FaultTally
	var unmet []nodeEvidence
	for _, n := range s.Nodes {
		if why := s.deviationOf(n); why != "" {
			found.Mismatch("%s: %s", n.Node, why)
		}
		if t := n.total(); s.hasMet(t) {
			met = append(met, t)
		} else {
			unmet = append(unmet, n)
		}
	}

	all := faultfs.SumTallies(met)
	hits, of := s.countHits(all)
	values := map[string]any{"n": of, "hits": hits, "node_n": all.Calls, "node_hits": hits, ownOpsKey: true}
	if met == nil {
		if found.IsEmpty() {
			found.NoEffect(run.CauseNoAffectedCall, "the fault was in place, but %s was not affected: %s",
				unmet[0].Node, s.explainUnmet(unmet[0], d))
		}
		return found.Answer(values, "")
	}

	var names []string
	for _, n := range unmet {
		names = append(names, n.Node)
		values[run.UnaffectedKey] = strings.Join(names, ", ")
	}
	summary := s.summarize(&found, values, all, d)
	return found.Answer(values, summary)
}

// deviationOf describes why the fault was not in place on a node, or returns "".
func (s ruleEvidence) deviationOf(n nodeEvidence) string {
	t := n.total()
	hits, of := s.countHits(t)
	share := float64(hits) / float64(max(of, 1))
	isExact := s.isDelay() // the other effects may also come from another fault

	switch {
	case n.HasWrongRules:
		return "its disk enforces other rules than the faults have set"
	case n.Tallies == nil:
		return "its disk never had the requested setting"
	case (share < s.Share || isExact) && fault.ShareDeviates(share, s.Share, float64(of)):
		return fmt.Sprintf("%d of %s affected, expected %.4g%%", hits, formatOpCount(of, s.Op), 100*s.Share)
	case s.isDelay():
		held := fault.HeldDelays{Sample: t.Delays, Finished: float64(t.Timed) / float64(max(t.Delayed, 1))}
		if s.Delay.Trace != nil {
			held.Correlation = 1
		}
		return held.Deviation(s.Delay.Quantile)
	case s.Kind == "disk.hang" && s.Share == 1 && t.Returned > 0:
		return formatOpCount(t.Returned, s.Op) + " returned"
	case isLimit(s.Kind) && slices.ContainsFunc(n.Tallies, s.exceedsLimit):
		return fmt.Sprintf("it got %s, above the limit", s.Limit.formatRate(s.limitedIO(t).rate()))
	}
	return ""
}

func (s ruleEvidence) limitedIO(t faultfs.FaultTally) nodeIO {
	if s.Limit.Unit == "bytes" {
		return nodeIO{Amount: float64(t.Bytes), Time: t.Elapsed}
	}
	return nodeIO{Amount: float64(t.Returned), Time: t.Elapsed}
}

// exceedsLimit allows for what an idle disk lets through at once.
func (s ruleEvidence) exceedsLimit(t faultfs.FaultTally) bool {
	return s.limitedIO(t).Amount-1 > s.Limit.maxRate()*(t.Elapsed+faultfs.BandwidthCredit).Seconds()
}

// summarize describes the effect on the nodes that met the fault, and adds it to values.
func (s ruleEvidence) summarize(found *fault.Findings, values map[string]any, all faultfs.FaultTally, d fault.Dose) string {
	if isLimit(s.Kind) {
		return s.summarizeLimit(found, values)
	}

	hits, of := s.countHits(all)
	values["percent"] = 100 * float64(hits) / float64(max(of, hits))
	count := fmt.Sprintf("%d of %s", hits, formatOpCount(max(of, hits), s.Op))
	requested := ""
	isPartial := 0 < s.Share && s.Share < 1
	if isPartial {
		requested = fmt.Sprintf(" (requested %.4g%%)", 100*s.Share)
	}
	if isPartial || s.Kind == "disk.error" || s.Kind == "disk.corrupt" {
		values["sigma_percent"] = 100 * fault.ProportionStdErr(s.Share, of)
	}

	switch {
	case s.isDelay():
		return fmt.Sprintf("%s; %s delayed%s", s.summarizeDelay(values, all.Delays), count, requested)
	case s.Kind == "disk.hang":
		values["returned"], values["on_ns"] = all.Returned, int64(s.shortestHang())
		return count + " blocked" + requested
	case s.Kind == "disk.corrupt":
		return count + " returned flipped bits" + requested
	}
	return count + " failed with " + cmp.Or(d.String("errno"), "ENOSPC") + requested
}

// shortestHang returns the shortest time for which a node that met the fault was blocked.
func (s ruleEvidence) shortestHang() time.Duration {
	var hangs []time.Duration
	for _, n := range s.Nodes {
		if t := n.total(); t.Hung > 0 {
			hangs = append(hangs, t.HungFor)
		}
	}
	return stats.Quantile(hangs, 0)
}

func (s ruleEvidence) summarizeDelay(values map[string]any, delays []time.Duration) string {
	if delays == nil {
		values["p50_ns"], values[run.ReadBackKey] = int64(s.Delay.Quantile(0.5)), true
		return fmt.Sprintf("%s %s (read back)", opName(s.Op), describeDelay(s.Delay))
	}

	var queue lockQueue
	for _, n := range s.Nodes {
		queue = queue.orLonger(n.Queue)
	}
	p50, p99, lockWait := stats.Quantile(delays, 0.5), stats.Quantile(delays, 0.99), ""
	if queue.isEvident() {
		wait := queue.addValues(values, s.Delay)
		p50 += wait
		p99 += queue.maxWait(s.Delay)
		lockWait = fmt.Sprintf(" with %s of lock wait", fault.FormatDuration(wait))
	}

	values["p10_ns"], values["p50_ns"], values["p99_ns"] = int64(stats.Quantile(delays, 0.1)), int64(p50), int64(p99)
	return fmt.Sprintf("%s %s%s (requested %s); p99 %s",
		opName(s.Op), fault.FormatSigned(p50), lockWait, describeDelay(s.Delay), fault.FormatSigned(p99))
}

func (s ruleEvidence) summarizeLimit(found *fault.Findings, values map[string]any) string {
	var busiest float64
	var waited, all int
	for _, n := range s.Nodes {
		hits, of := s.countHits(n.total())
		io := s.limitedIO(n.total())
		found.RecordUsage(s.Limit.usageOf(n.Node, io, float64(hits) > minQueuedFraction*float64(of)))
		busiest, waited, all = max(busiest, io.rate()), waited+hits, all+of
	}

	key := s.Limit.Unit + "_per_s"
	values[key] = busiest
	if busiest < s.Limit.minRate() {
		values[key], values[run.ReadBackKey] = s.Limit.Limit, true
	}
	return fmt.Sprintf("rate %s (requested limit %s); %d of %s waited",
		s.Limit.formatRate(busiest), s.Limit.formatRate(s.Limit.Limit), waited, formatOpCount(all, s.Op))
}

func (s ruleEvidence) explainUnmet(n nodeEvidence, d fault.Dose) string {
	calls := n.total().Calls
	if file := d.String("file"); file != "" && calls == 0 {
		return fmt.Sprintf("the fault reached no %s of a file like %s%s",
			opName(faultfs.Op(d.String("op"))), file, describeMisses(n.Misses, s.Op))
	}
	return explainUnaffected(s.Kind, s.Op, calls, n.Classes)
}

// classesBetween returns the classes of the operations that a node has performed between two readings. They are
// spelled as values of the parameter "op".
func classesBetween(before, now faultfs.Stats) (classes []string) {
	for _, class := range faultfs.Ops {
		if class != faultfs.Meta && now.Ops[class].Total.N != before.Ops[class].Total.N {
			classes = append(classes, string(class))
		}
	}
	return classes
}

// explainUnaffected returns why a fault did not affect a node, and a remedy. ops is the number of selected operations
// that the node did, and classes lists the classes of all its operations.
func explainUnaffected(kind string, op faultfs.Op, ops int, classes []string) string {
	// A remedy names only the operations that this kind of fault accepts.
	spec, _ := plan.LookupKind(kind)
	classes = slices.DeleteFunc(slices.Clone(classes), func(class string) bool {
		return !slices.ContainsFunc(spec.Params, func(p plan.Param) bool {
			return p.Name == "op" && slices.Contains(p.Words, class)
		})
	})
	performed := fmt.Sprintf("it performed %s", formatOpCount(ops, op))
	switch {
	case kind == "disk.full":
		return "the node wrote nothing, or only into space that it had allocated before; send it more writes, " +
			"or make the files of its log smaller (for kvserver, target.config.segment_bytes: 1MiB)"
	case kind == "disk.corrupt" && ops == 0:
		return "the node read nothing from its disk, perhaps because it keeps all data in memory; " +
			"add a process.restart during the fault, which makes it read"
	case ops == 0 && op == faultfs.Fsync:
		return "the target performed no fsync during the fault; it needs writes, and a setting that syncs each of them"
	case ops == 0 && len(classes) > 0 && op != faultfs.All:
		return fmt.Sprintf("the target performed no %s during the fault, only other operations (op: %s); it opens, "+
			"reads and renames files when it starts (process.restart)", opName(op), strings.Join(classes, ", "))
	case ops == 0:
		return "the target performed no such operation during the fault; send it writes, or make the fault longer"
	case isLimit(kind):
		return performed + ", but the limit counted none of them"
	}
	return performed + ", and the fault affected none of them; make the fault longer, or raise its percentage"
}
