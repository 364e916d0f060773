package judge

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestHistoryCheckDetectsWorkloadAndIsInconclusiveWithTooFewOperations(t *testing.T) {
	line := func(ms int, kind, key, rest string) string {
		return fmt.Sprintf(`{"op":%d,"client":0,"key":%q,"kind":%q,"outcome":"ok","due_ns":0,"call_ns":%[1]d000000,`+
			`"return_ns":%[1]d000001,"node":"n1",%[4]s}`+"\n", ms, key, kind, rest)
	}
	put := func(ms, revision int) string {
		return line(ms, "put", "k1", fmt.Sprintf(`"value":"v%d","data":{"reply":{"revision":%[1]d}}`, revision))
	}
	poll := func(ms, revision int) string {
		const events = `"data":{"reply":{"events":[{"key":"k1","value":"v%d","revision":%[1]d}]}}`
		return line(ms, "poll", "k", fmt.Sprintf(events, revision))
	}
	watched := put(2, 3) + put(1, 1) + line(3, "watch", "k", `"data":{"request":{"from":1}}`)
	held := line(1, "acquire", "k", `"data":{"request":{"holder":"a","ttl_ms":500},"reply":{"acquired":true}}`)
	for ms := 100; ms < 3000; ms += 100 {
		held += line(ms, "inspect", "k", `"data":{"reply":{"holder":"a"}}`)
	}
	for _, tt := range []struct {
		name, model, file string
		assume            Assumptions
		want              run.Verdict
	}{
		{"all events", "watch", watched + poll(4, 1) + poll(5, 3), Assumptions{}, run.Pass},
		{"a gap in the revisions", "watch", watched + poll(4, 1) + poll(5, 3), Assumptions{Consecutive: true}, run.Violation},
		{"a missing event", "watch", watched + poll(5, 3), Assumptions{}, run.Violation},
		{"no event", "watch", watched, Assumptions{}, run.Inconclusive},
		{"a late expiry", "lease", held, Assumptions{}, run.Inconclusive},
		{"a late expiry without faults", "lease", held, Assumptions{NoFaults: true}, run.Violation},
		{"a read of the write", "kv", put(1, 1) + line(2, "get", "k1", `"result":"v1"`), Assumptions{}, run.Pass},
		{"a read of another key", "kv", put(1, 1) + line(2, "get", "k2", `"result":null`), Assumptions{}, run.Inconclusive},
		{"a revision decreases", "kv", put(1, 2) + put(2, 1), Assumptions{}, run.Violation},
	} {
		c, err := History(t.Context(), strings.NewReader(tt.file), historyformat.Options{}, Options{Assume: tt.assume})
		if err != nil || c.Model != tt.model || ConsistencyVerdict(c) != tt.want {
			t.Errorf("%s: %+v, error %v; want %s in model %s", tt.name, c, err, tt.want, tt.model)
		}
	}
}

func TestEveryCheckIsKnownToExpectationParserAndDoesNotPassOnEmptyHistory(t *testing.T) {
	p := &plan.Plan{Load: plan.Load{Settings: map[string]string{"watchers": "1"}}}
	for workload, open := range Checkers {
		checks, err := runChecksAndClose(t.Context(), open(Run{Plan: p, Manifest: &run.Manifest{}}))
		if err != nil || worstCheck(checks).Verdict != run.Inconclusive {
			t.Errorf("an empty history of %s: %+v, error %v", workload, checks, err)
		}
		for _, c := range checks {
			if c.Verdict == run.Pass || !slices.Contains(expect.ChecksOf[workload], c.Name) {
				t.Errorf("%s: %+v passes on an empty history, or is not in expect.ChecksOf", workload, c)
			}
		}
	}
}
