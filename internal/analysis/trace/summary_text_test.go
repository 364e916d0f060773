package trace

import (
	"slices"
	"strings"
	"testing"
)

func TestSummaryTextHasOneColumnForEachDistinctEvaluatedPeriod(t *testing.T) {
	summary := func(phase string, start, end int64) Summary {
		return Summary{Class: Writes, Phase: phase, spans: spanSet{{Start: start, End: end}}}
	}
	warmup, baseline, fault := summary("warmup", 0, 1e9), summary("baseline", 1e9, 2e9), summary("fault", 2e9, 4e9)
	disk := summary("fault f1 disk.delay", 2e9, 3e9)
	for name, tt := range map[string]struct {
		all  []Summary
		want []string
	}{
		"one fault":        {[]Summary{warmup, baseline, fault, disk}, []string{"baseline", "f1 disk.delay"}},
		"no fault":         {[]Summary{baseline, fault}, []string{"baseline", "fault"}},
		"only the warm-up": {[]Summary{warmup}, []string{"warmup"}},
		"simultaneous faults": {
			[]Summary{disk, summary("fault f2 net.loss", 2.001e9, 3.002e9)}, []string{"f1 disk.delay, f2 net.loss"},
		},
		"overlapping faults": {
			[]Summary{disk, summary("fault f2 net.loss", 2e9, 4e9)}, []string{"f1 disk.delay", "f2 net.loss"},
		},
	} {
		var got []string
		for _, s := range shownSummaries(tt.all) {
			got = append(got, s.title())
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: columns %q, want %q", name, got, tt.want)
		}
	}
}

func TestSummaryTextBeginsWithTheLongestStageIfNoneGrew(t *testing.T) {
	all := []Summary{
		{Class: Reads, Phase: baselinePhase, Response: 1e5, Stages: []StageMean{{"read", 1e5}}},
		{Class: Writes, Phase: baselinePhase, Response: 3e6, Stages: []StageMean{{"decode", 1e6}, {"apply", 2e6}}},
	}
	var b strings.Builder
	const want = "Longest stage of writes during baseline: apply, 2ms of 3ms\n"
	if err := WriteSummaryText(&b, all); err != nil || !strings.HasPrefix(b.String(), want) {
		t.Errorf("%v: want %q first:\n%s", err, want, &b)
	}
}
