package disk

import (
	"fmt"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An impactSamples value holds the counters that show whether a disk fault affected the nodes' own operations.
type impactSamples struct {
	Probe innerVerdict // the verdict on the probe's operations
	Kind  string
	Op    faultfs.Op
	Nodes []impactNode
}

// An impactNode holds one node's counters before and during the fault.
type impactNode struct {
	Node        string
	Before, Now nodeOpCounts
	HasDevice   bool           // whether the node has its own block device
	Misses      []faultfs.Miss // the node's calls, if the fault's file pattern selected none
}

// A nodeOpCounts holds the counters of the operations that a node's own processes did on its disk, by class of
// operation.
type nodeOpCounts map[faultfs.Op]faultfs.Own

// limitedIOKey is the key of a measured value that is true if a limit counted some of the nodes' own I/O.
const limitedIOKey = "own_io"

// minQueuedFraction is the part of a node's operations that must wait for a limit to count as reached. A few wait by
// chance, even far below it.
const minQueuedFraction = 0.02

// judgeImpact keeps the probe's verdict, unless that is yes and the fault met no operation, or spared all those of a
// node. Beside a node that met it, an idle one does not count.
func judgeImpact(s impactSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var affected, unaffected, unaffectedNodes []string
	var totalOps, totalHits uint64
	wasAnySpared := false
	values := s.Probe.copyValues()
	for _, n := range s.Nodes {
		ops, hits := n.Now.countSince(n.Before, s.Kind, s.Op, n.HasDevice)
		totalOps += ops
		totalHits += hits
		if isLimit(s.Kind) && float64(hits) > minQueuedFraction*float64(ops) {
			values[run.LimitReachedKey] = true
			delete(values, run.LimitUsageKey)
		}

		passedLimit := isLimit(s.Kind) && ops > 0 && values[limitedIOKey] == true
		if hits > 0 || passedLimit {
			affected = append(affected, fmt.Sprintf("%s: %d operations affected", n.Node, hits))
			continue
		}

		wasAnySpared = wasAnySpared || ops > 0
		unaffectedNodes = append(unaffectedNodes, n.Node)
		why := explainUnaffected(s.Kind, s.Op, ops, n.Now.classesSince(n.Before))
		if file := d.String("file"); file != "" {
			why = fmt.Sprintf("the fault reached no %s of a file like %s", opName(faultfs.Op(d.String("op"))), file)
			why += describeMisses(n.Misses, s.Op)
		}
		unaffected = append(unaffected, n.Node+" was not affected: "+why)
	}

	values["node_n"] = totalOps
	values["node_hits"] = totalHits
	switch {
	case !s.Probe.Answer.Yes:
		return fault.Reading{Values: values}, s.Probe.Answer, nil
	case affected != nil && !wasAnySpared:
		if unaffectedNodes != nil {
			values[run.UnaffectedKey] = strings.Join(unaffectedNodes, ", ")
		}
		return fault.AnswerYes(values, "%s; %s", s.Probe.Answer.Why, strings.Join(affected, ", "))
	}
	why := fmt.Sprintf("the fault was active (%s), but %s", s.Probe.Answer.Why, strings.Join(unaffected, "; "))
	return fault.Reading{Values: run.CauseNoAffectedCall.Mark(values), LacksOnlyLoad: true}, fault.Answer{Why: why}, nil
}

// allAffected reports whether the fault has affected an operation of every node.
func (s impactSamples) allAffected() bool {
	return !slices.ContainsFunc(s.Nodes, func(n impactNode) bool {
		_, hits := n.Now.countSince(n.Before, s.Kind, s.Op, n.HasDevice)
		return hits == 0
	})
}

func isLimit(kind string) bool { return kind == "disk.rate" || kind == "disk.iops" }

// countSince counts the operations since an earlier snapshot of the counters. ops is the number of new operations of
// the classes that the fault selects, and hits is how many of them the fault affected. If the node has its own block
// device, the fault may act below slowfs, so every operation that reaches the device counts as affected.
func (now nodeOpCounts) countSince(before nodeOpCounts, kind string, op faultfs.Op, device bool) (ops, hits uint64) {
	for _, class := range faultfs.Ops {
		if kind != "disk.full" && op != class && op != faultfs.All {
			continue
		}
		is := now[class]
		was := before[class]
		ops += is.N - was.N
		switch kind {
		case "disk.full":
			hits += is.NoSpace - was.NoSpace
		case "disk.error":
			hits += is.Failed - was.Failed
		case "disk.corrupt":
			hits += is.Flipped - was.Flipped
		case "disk.rate", "disk.iops":
			hits += is.Bound - was.Bound
		default:
			hits += is.Held - was.Held
			if device {
				hits += is.N - was.N
			}
		}
	}
	return ops, hits
}

// classesSince returns the classes of operations that a node has performed since an earlier snapshot of the counters.
// The classes are spelled as values of the parameter "op".
func (now nodeOpCounts) classesSince(before nodeOpCounts) []string {
	var out []string
	for _, class := range faultfs.Ops {
		if class != faultfs.Meta && now[class].N != before[class].N {
			out = append(out, string(class))
		}
	}
	return out
}

// explainUnaffected returns why a fault did not affect a node, and a remedy. ops is the number of selected operations
// that the node did, and classes lists the classes of all its operations.
func explainUnaffected(kind string, op faultfs.Op, ops uint64, classes []string) string {
	// A remedy names only the operations that this kind of fault accepts.
	spec, _ := plan.LookupKind(kind)
	classes = slices.DeleteFunc(slices.Clone(classes), func(class string) bool {
		return !slices.ContainsFunc(spec.Params, func(p plan.Param) bool {
			return p.Name == "op" && slices.Contains(p.Words, class)
		})
	})
	performed := fmt.Sprintf("it performed %s", formatOpCount(int(ops), op))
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
