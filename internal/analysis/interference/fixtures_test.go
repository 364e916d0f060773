package interference

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/history"
	"brownout/internal/run"
)

const ms = 1e6

// spanOf returns a span whose ends are given in ms.
func spanOf(start, end int64) run.Span { return run.Span{Start: start * ms, End: end * ms} }

func stallOf(source Source, start, end int64) Loss {
	return NewStall(source, spanOf(start, end), "it stalled")
}

// steady returns contention that lasts for the whole run.
func steady(cost Cost) Loss {
	return Loss{Span: spanOf(0, 100_000), Source: OtherPrograms, Cost: cost, What: "it was busy"}
}

// put returns a successful put. Both times are in ms.
func put(due, latency float64) history.Op {
	at := int64(due * ms)
	return history.Op{Kind: history.Put, Outcome: history.OK, Due: at, Call: at, Return: at + int64(latency*ms)}
}

// puts returns a put every 10 ms in [from, to).
func puts(from, to, latency float64) (ops []history.Op) {
	for due := from; due < to; due += 10 {
		ops = append(ops, put(due, latency))
	}
	return ops
}

// openLoop returns a load of 10 s with a timeout of 1 s.
func openLoop(ops ...[]history.Op) Load {
	return Load{Ops: history.NewTable(slices.Concat(ops...)).During, End: 10_000 * ms, Timeout: 1000 * ms, MayQueue: true}
}

func closedLoop(ops ...[]history.Op) Load {
	load := openLoop(ops...)
	load.ClosedLoop, load.MayQueue = true, false
	return load
}

func describeAll(losses []Loss) string {
	var texts []string
	for _, l := range losses {
		texts = append(texts, l.String())
	}
	return strings.Join(texts, "; ")
}

func assertEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty(), cmpopts.EquateApprox(1e-4, 1e-9)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}
