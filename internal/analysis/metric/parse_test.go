package metric

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"brownout/internal/plan"
)

func TestQueryOnOperationsIsParsedAndPrintedInCanonicalForm(t *testing.T) {
	during := func(name string) Period { return Period{DuringFault, name} }
	p99 := Metric{Name: "p99", Op: AllOps}
	for _, tt := range []struct {
		text, printed string
		metric        Metric
		period        Period
	}{
		{"P99(ALL)", "p99", p99, Period{}},
		{"median(put)", "p50(put)", Metric{Name: "p50", Op: "put"}, Period{}},
		{"avg", "mean", Metric{Name: Mean, Op: AllOps}, Period{}},
		{"p100", "max", Metric{Name: Max, Op: AllOps}, Period{}},
		{"p99.9", "p999", Metric{Name: "p999", Op: AllOps}, Period{}},
		{"p9999", "p99.99", Metric{Name: "p99.99", Op: AllOps}, Period{}},
		{"p07.123456", "p7.123456", Metric{Name: "p7.123456", Op: AllOps}, Period{}},
		{"service p99", "service p99", Metric{Name: "p99", Op: AllOps, Service: true}, Period{}},
		{"p99 of service", "service p99", Metric{Name: "p99", Op: AllOps, Service: true}, Period{}},
		{"response p99", "p99", p99, Period{}},
		{"p99 of response", "p99", p99, Period{}},
		{"first_answer p99", "first_answer p99", Metric{Name: "p99", Op: AllOps, Service: true, Answer: true}, Period{}},
		{
			"p99 of shard 0 of service", "service p99 of shard 0",
			Metric{Name: "p99", Op: AllOps, Service: true, Shard: "0"},
			Period{},
		},
		{"leader_changes of shard 2", "leader_changes of shard 2", Metric{Name: LeaderChanges, Shard: "2"}, Period{}},
		{"time_to_recover(fault f1)", "time_to_recover(f1)", Metric{Name: TimeToRecover, Fault: "f1"}, Period{}},
		{"p99 in fault", "p99", p99, Period{}},
		{"p99 during fault", "p99", p99, Period{}},
		{"p99 during recovery", "p99 in recovery", p99, Period{InPhase, "recovery"}},
		{"p99 during fault f2", "p99 during f2", p99, during("f2")},
		{"p99 during load l1", "p99 during l1", p99, during("l1")},
		{"p99 during action a1", "p99 during a1", p99, during("a1")},
		{"p99 during load", "p99 during load", p99, during("load")},
		{"p99 during disk.delay", "p99 during disk.delay", p99, during("disk.delay")},
		{"p99 during " + plan.LeaderMove, "p99 during " + plan.LeaderMove, p99, during(plan.LeaderMove)},
		{"p99 during my-burst_2", "p99 during my-burst_2", p99, during("my-burst_2")},
	} {
		got, err := Parse(tt.text)
		want := Query{Metric: tt.metric, Period: tt.period}
		if err != nil || got != want || got.String() != tt.printed {
			t.Errorf("%s: %#v, %v; want %#v, printed as %s", tt.text, got, err, want, tt.printed)
		}
	}
}

func TestInvalidQueryOnOperationsIsReportedAtTheOffendingWord(t *testing.T) {
	const (
		percentileHint = "a percentile is above p0 and at most p100"
		aShard         = "; expected a shard, as in of shard 1"
		aNumber        = "; expected a shard's number, as in of shard 1"
		theEnd         = "; expected the end of the metric"
	)
	checkSyntaxErrors(t, Parse, []syntaxCase{
		{"", "$", "the metric is incomplete; expected p50, p95…", ""},
		{"erors", "erors", `unexpected "erors"; expected p50, p95…`, `did you mean "errors"?`},
		{"p0", "p0", `unexpected "p0"; expected p50…`, percentileHint},
		{"p100.5", "p100.5", `unexpected "p100.5"; expected p50…`, percentileHint},
		{"p", "p", `unexpected "p"; expected p50…`, ""},
		{"fsync", "fsync", "a series needs a statistic, as in max(fsync)", ""},
		{"lag", "lag", "a series needs a statistic, as in max(lag)", ""},
		{"a_b_c_d_e", "a_b_c_d_e", "a series needs a statistic, as in max(a_b_c_d_e)", ""},
		{"a_b_c_d", "a_b_c_d", `unexpected "a_b_c_d"; expected p50…`, ""},
		{
			"service errors", "errors",
			`unexpected "errors"; expected p50, p95, p99, p99.9, median, mean, trimmed_mean or max`, "",
		},
		{"p99(putt)", "putt", `unexpected "putt"; expected get, put, cas…`, "did you mean p99(put)?"},
		{"p99(write)", "write", `unexpected "write"; expected get, put, cas…`, "did you mean p99(put)?"},
		{"p99(zzz)", "zzz", `unexpected "zzz"; expected get, put, cas…`, ""},
		{"trimmed_mean(memory)", "memory", `unexpected "memory"; expected get, put, cas…`, ""},
		{"errors(memory)", "memory", `unexpected "memory"; expected get, put, cas…`, ""},
		{"p99(", "$", "the metric is incomplete; expected get, put, cas…", ""},
		{"p99(put  ", "$", "the metric is incomplete; expected )", ""},
		{"p99 of shard x", "x", `unexpected "x"` + aNumber, ""},
		{"p99 of shard -1", "-1", `unexpected "-1"` + aNumber, ""},
		{"p99 of shard 01", "01", `unexpected "01"` + aNumber, ""},
		{"p99 of shard 1 of shard 2", "shard", "the shard is given twice", ""},
		{"service p99 of response", "response", "service or response is given twice", ""},
		{"p99 of response of service", "service", "service or response is given twice", ""},
		{"errors of service", "service", `unexpected "service"` + aShard, ""},
		{"leader_changes of response", "response", `unexpected "response"` + aShard, ""},
		{"service p99 of shrad 1", "shrad", `unexpected "shrad"` + aShard, `did you mean "shard"?`},
		{
			"p99 of servce", "servce", `unexpected "servce"; expected service, response or a shard…`,
			`did you mean "service"?`,
		},
		{"time_to_recover f1", "f1", `unexpected "f1"; expected ( and a fault's kind or id…`, ""},
		{
			"time_to_recover(disk.dlay)", "disk.dlay", `unexpected "disk.dlay"; expected a fault's kind (…`,
			`did you mean "disk.delay"?`,
		},
		{"time_to_recover(f1) in run", "in", "time_to_recover counts from the heal; it takes no period", ""},
		{"p99 during 5", "5", `unexpected "5"; expected a fault (…`, ""},
		{"p99 during", "$", "the metric is incomplete; expected a fault (…", ""},
		{"p99 during run f1", "f1", `unexpected "f1"` + theEnd, ""},
		{"p99 during fault x", "x", `unexpected "x"` + theEnd, ""},
		{"p99 during burst f1", "f1", `unexpected "f1"` + theEnd, ""},
		{"p99 < 5", "<", `unexpected "<"` + theEnd, ""},
		{
			"p99 in basline", "basline",
			`unexpected "basline"; expected a phase (warmup, baseline, fault, fixed, recovery, run)`,
			`did you mean "baseline"?`,
		},
		{
			"p99 durign memory", "durign",
			`unexpected "durign"; expected during, in or the end of the metric`, `did you mean "during"?`,
		},
	})
}

func TestMisspelledOperationGetsASuggestion(t *testing.T) {
	_, err := Parse("errors(brose)", "browse", "buy")
	want := &Error{
		Text: "errors(brose)", Start: 7, Width: 5, Msg: `unexpected "brose"; expected browse, buy or all`,
		Hint: "did you mean errors(browse)?",
	}
	if got, _ := errors.AsType[*Error](err); !reflect.DeepEqual(got, want) {
		t.Errorf("%#v, want %#v", got, want)
	}
}

func TestStreamWorkloadListsDeliveryAndConsumeOperationsBesidesPublish(t *testing.T) {
	got := OpNames(plan.Load{Kind: "stream", Mix: []plan.Share{{Kind: "publish"}}})
	if want := []string{"publish", "delivery", "consume"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// Reserved words and malformed words are not valid names.
func TestReservedOrMalformedWordsCannotNameAScenarioStep(t *testing.T) {
	for _, word := range []string{"f1", "l9999", "a2", "baseline", "disk.delay", "is", "load"} {
		if !IsReservedWord(word) || isEntryName(word) {
			t.Errorf("%q is not reserved", word)
		}
	}
	for _, word := range []string{"a", "z9", "f0", "f01", "f10000", "g1"} {
		if IsReservedWord(word) || !isEntryName(word) {
			t.Errorf("%q is not a valid name", word)
		}
	}
	for _, word := range []string{"", "9a", "_a", "a.b"} {
		if IsReservedWord(word) || isEntryName(word) {
			t.Errorf("%q is reserved or a valid name", word)
		}
	}
}

func TestEachMetricReportsItsUnitAndWhetherItCanBeZero(t *testing.T) {
	for _, tt := range []struct {
		query, unit string
		mayBeZero   bool
	}{
		{"p99", "ns", false},
		{"throughput", "per_s", false},
		{"p99(fsync)", "ns", false},
		{"errors", "count", true},
		{"leader_changes", "count", true},
		{"time_to_recover(f1)", "ns", true},
		{"max(memory)", "bytes", true},
		{"max(lag)", "count", true},
		{"max(hit_ratio)", "%", true},
		{"rate(cgroup.cpu_ns)", "%", true},
		{"rate(io.write_bytes)", "bytes_per_s", true},
		{"rate(hits_total)", "per_s", true},
	} {
		if q := mustParse(t, tt.query); q.Unit() != tt.unit || q.MayBeZero() != tt.mayBeZero {
			t.Errorf("%s: %s, %v; want %s, %v", tt.query, q.Unit(), q.MayBeZero(), tt.unit, tt.mayBeZero)
		}
	}
}

func TestQueryMovedToTheBaselineStillSelectsTheSameOperations(t *testing.T) {
	q := mustParse(t, "first_answer p99(put) of shard 1 during f1").In("baseline")
	if want := (Ops{Kind: "put", Shard: "1", FirstReply: true}); q.Ops() != want || q.Period != Phase("baseline") {
		t.Errorf("%+v %s, want %+v in baseline", q.Ops(), q.Period, want)
	}
}
