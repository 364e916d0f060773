package diagnose

import (
	"testing"

	"brownout/internal/history"
)

func TestLatencyMetricsAreNamedAfterWorkloadOperations(t *testing.T) {
	for kind, want := range map[history.Kind]string{
		history.CAS: "p50(put)", history.Txn: "p50(put)", history.Get: "p50(get)", history.Inspect: "p50(inspect)",
		history.Publish: "p50(publish)", history.Enqueue: "p50(enqueue)", history.Transact: "p50(transact)",
		history.Query: "p50(query)", history.ToolRequest: "p50",
	} {
		var packer opPacker
		var o Observed
		for due := range int64(minQuantileOps) {
			o.ops = append(o.ops, packer.pack(&history.Op{Kind: kind, Due: due, Call: due, Return: due + 7}))
		}
		if got := o.metricsWithoutBaseline(span{0, minQuantileOps})[0]; got.What != want || got.Now != 7 {
			t.Errorf("%s: got %+v, want %s of 7 ns", kind, got, want)
		}
	}
}
