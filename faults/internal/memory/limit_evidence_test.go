package memory

import (
	"testing"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

const mib = 1 << 20

var yes = evidencetest.Want{Verdict: evidencetest.Yes}

func no(why string) evidencetest.Want { return evidencetest.Want{Verdict: evidencetest.No, Why: why} }

func notReached(why string) evidencetest.Want {
	return evidencetest.Want{Verdict: evidencetest.No, Cause: run.CauseLimitNotReached, Why: why}
}

func limitOf(bytes int64) fault.Dose { return fault.Dose{"limit_bytes": bytes} }

func TestPeakUsageVerifiesALimit(t *testing.T) {
	const yes, no = evidencetest.Yes, evidencetest.No

	for _, tt := range []struct {
		name        string
		limit, peak int64
		active      evidencetest.Verdict
	}{
		{"no effect", 100 * mib, 141 * mib, no},
		{"a stalled probe", 100 * mib, 0, no},
		{"5% above", 100 * mib, 105 * mib, yes},
		{"over 5% above", 100 * mib, 105*mib + 1, no},
		{"5% below", 100 * mib, 95 * mib, yes},
		{"over 5% below", 100 * mib, 95*mib - 1, no},
		{"1 MiB above", 10 * mib, 11 * mib, yes},
		{"over 1 MiB above", 10 * mib, 11*mib + 1, no},
		{"1 MiB below", 10 * mib, 9 * mib, yes},
		{"over 1 MiB below", 10 * mib, 9*mib - 1, no},
	} {
		t.Run(tt.name, func(t *testing.T) {
			want := evidencetest.Want{Verdict: tt.active, Values: map[string]any{"bytes": tt.peak}}
			reading, answer, err := judgeLimit([]limitSample{{KernelLimit: tt.peak, Hits: 1}}, limitOf(tt.limit))
			want.Check(t, reading, answer, err)

			fill := fillSample{Limit: tt.limit, Peak: tt.peak}
			reading, answer, err = judgeResourceLimit(fill, nil)
			want.Check(t, reading, answer, err)
		})
	}
}

func TestLimitSaysWhetherTheNodeReachedIt(t *testing.T) {
	for _, tt := range []struct {
		name string
		node limitSample
		want evidencetest.Want
	}{
		{"never reached", limitSample{BaselineUsage: 100 * mib}, evidencetest.Want{Verdict: evidencetest.Yes, Values: map[string]any{run.LimitReachedKey: false}}},
		{"the node used more before", limitSample{BaselineUsage: 100*mib + 1}, yes},
		{"the node exceeded it later", limitSample{Hits: 1, Peak: 105*mib + 1}, no("tolerance 5.0 MiB")},
		{"the node exceeded it by 5%", limitSample{Hits: 1, Peak: 105 * mib}, yes},
		{"its own limit is the same", limitSample{Hits: 1, OwnLimit: 100 * mib}, notReached("limit of 100.0 MiB")},
		{"its own limit is higher", limitSample{Hits: 1, OwnLimit: 100*mib + 1}, yes},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.node.KernelLimit = 100 * mib
			reading, answer, err := judgeLimit([]limitSample{tt.node}, limitOf(100*mib))
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestLimitReadingDescribesEachNode(t *testing.T) {
	nodes := []limitSample{
		{Node: "n1", KernelLimit: 100 * mib, Hits: 3},
		{Node: "n2", BaselineUsage: 20 * mib, KernelLimit: 99 * mib, Usage: 80 * mib, Hits: 7, OOMKills: 1},
	}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why: "3 times; n2: memory peaked at 99.0 MiB (requested limit 100.0 MiB); baseline usage 20.0 MiB; " +
			"the node hit the limit 7 times; n2: 1 OOM kills",
		Values: map[string]any{"n": 2, "used_bytes": int64(80 * mib), "hits": int64(7)},
	}

	reading, answer, err := judgeLimit(nodes, limitOf(100*mib))
	want.Check(t, reading, answer, err)
}

func TestLimitIsRevertedIfItIsHigherThanRequested(t *testing.T) {
	for _, tt := range []struct {
		name string
		now  int64
		want string
	}{
		{"lower", 0, ""},
		{"as requested", 64 * mib, ""},
		{"a byte higher", 64*mib + 1, "n1's memory limit is 64.0 MiB (requested 64.0 MiB)"},
		{"removed", -1, "n1's memory limit is unlimited (requested 64.0 MiB)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := limitRevertedReason(kernelLimit{"n1", tt.now}, limitOf(64*mib)); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRaisedLimitIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name           string
		requested, now int64
		want           evidencetest.Want
	}{
		{"removed", 100 * mib, -1, yes},
		{"5% below", 100 * mib, 95 * mib, yes},
		{"over 5% below", 100 * mib, 95*mib - 1, no("n1's memory limit is only 95.0 MiB")},
		{"1 MiB below", 10 * mib, 9 * mib, yes},
		{"over 1 MiB below", 10 * mib, 9*mib - 1, no("only 9.0 MiB")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.want.Values = map[string]any{"bytes": tt.now}
			reading, answer, err := judgeRaisedLimit([]kernelLimit{{"n1", tt.now}}, limitOf(tt.requested))
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestLimitIsHealedOnceTheKernelAllowsMore(t *testing.T) {
	for now, want := range map[int64]evidencetest.Want{-1: yes, 64*mib + 1: yes, 64 * mib: no("still 64.0 MiB")} {
		reading, answer, err := judgeLimitHeal(limitHealSamples{OldLimit: 64 * mib, Nodes: []kernelLimit{{"n1", now}}})
		want.Check(t, reading, answer, err)
	}
}
