package judge

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// lossesByNode groups the lost writes of the load by the node that acknowledged them.
func lossesByNode(rec *record.Record, lost []run.LostWrite) (out []run.Loss) {
	if len(lost) == 0 {
		return nil
	}
	ids := map[int64]bool{}
	for _, l := range lost {
		ids[l.Op] = true
	}
	for o := range record.ConcatOps(rec.MeasuredOps.All(), rec.BackgroundOps.All()) {
		if !ids[o.ID] || o.Outcome != history.OK {
			continue
		}
		i := slices.IndexFunc(out, func(l run.Loss) bool { return l.Node == o.Node })
		if i < 0 {
			i = len(out)
			out = append(out, run.Loss{Node: strings.Clone(o.Node), First: o.Return})
		}
		out[i].Writes++
		out[i].First = min(out[i].First, o.Return)
		out[i].Last = max(out[i].Last, o.Return)
	}
	slices.SortStableFunc(out, func(a, b run.Loss) int { return cmp.Compare(b.Writes, a.Writes) })
	return out
}
