package trigger

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// A fileTrigger waits for a file operation in the node's fault-injecting file system, slowfs.
type fileTrigger struct {
	node            *cluster.Node
	spec            *plan.Trigger
	countsWhenArmed []faultfs.Tally // the node's file operation counts when the trigger was armed
	release         func(context.Context) int
	matchCount      int
}

func armFileTrigger(
	ctx context.Context, n *cluster.Node, want *plan.Trigger, fire func(string),
) (_ fault.ArmedTrigger, err error) {
	t := &fileTrigger{node: n, spec: want}
	t.release, err = n.HoldFileOp(ctx, faultfs.Trigger{
		Filter:   faultfs.Filter{Name: want.Op, File: want.File},
		Previous: want.Previous, Nth: want.Nth, After: want.Hold == plan.HoldAfter, Tearable: want.Tearable,
	}, func(c faultfs.Call) { fire(want.Hold + " " + describeCall(c.Name, c.File, c.To)) })
	if err != nil {
		return nil, err
	}
	if !fault.IsFastMode(ctx) {
		t.countsWhenArmed, _ = n.FileOps(ctx) // after an error, Similar treats all calls as made after the trigger was armed
	}
	return t, nil
}

func describeCall(op, file, to string) string {
	if to != "" {
		return fmt.Sprintf("%s of %s to %s", op, file, to)
	}
	return op + " of " + file
}

func (t *fileTrigger) Release(ctx context.Context) { t.matchCount = t.release(ctx) }

func (t *fileTrigger) Similar(ctx context.Context) []string {
	if fault.IsFastMode(ctx) {
		return describeTooFew(t.matchCount, t.spec.Nth)
	}
	now, _ := t.node.FileOps(ctx) // the error is ignored, because an unresponsive sandbox is reported elsewhere
	return append(describeTooFew(t.matchCount, t.spec.Nth), describeSimilarCalls(t.spec, t.countsWhenArmed, now)...)
}

// describeSimilarCalls describes the kinds of file operation that are counted in now, ordered by their similarity to
// want, most similar first. before holds the counts from when the trigger was armed.
func describeSimilarCalls(want *plan.Trigger, before, now []faultfs.Tally) (out []string) {
	count := map[faultfs.Kind]int64{}
	var kinds []faultfs.Kind
	kindOf := func(t faultfs.Tally) faultfs.Kind {
		t.Start = 0
		if want.Previous == "" {
			t.Previous = ""
		}
		return t.Kind
	}
	for _, t := range now {
		if count[kindOf(t)] == 0 && t.Name != faultfs.MissingFile {
			kinds = append(kinds, kindOf(t))
		}
		count[kindOf(t)] += t.Count
	}
	for _, t := range before {
		count[kindOf(t)] -= t.Count
	}
	name := strings.Trim(path.Base(want.File), "*")
	sortByScore(kinds, func(k faultfs.Kind) float64 {
		score := 1.5 * max(nearest.Similarity(name, path.Base(k.File)), nearest.Similarity(name, path.Base(k.To)))
		if slices.Contains([]string{"", k.Name}, want.Op) {
			score++
		}
		return score + 0.25*float64(min(count[k], 1))
	})
	for _, k := range kinds {
		text := describeCall(k.Name, k.File, k.To)
		if k.Previous != "" {
			text += " (previous: " + k.Previous + ")"
		}
		if count[k] > 0 {
			out = append(out, text+", "+quantity.Plural(int(count[k]), "time"))
		} else {
			out = append(out, text+", only before the trigger was armed")
		}
	}
	return out
}
