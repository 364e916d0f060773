package busyhost

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/judge"
	"brownout/internal/dev/recordtest"
	"brownout/internal/run"
)

// recordingsFile holds runs in directories such as loops/clear/fail-etcd-disk.
const recordingsFile = "testdata/recordings.tar.zst"

// A score counts runs by their noise and group, such as "loops/clear".
type score map[string]struct{ right, inconclusive, wrong int }

func (s score) add(t *testing.T, name string, result run.Result) {
	want, _, _ := strings.Cut(path.Base(name), "-")
	counts := s[path.Dir(name)]
	switch result.Verdict {
	case run.Verdict(want):
		counts.right++
	case run.Inconclusive:
		counts.inconclusive++
		t.Logf("%s is inconclusive: %s", name, result.Why)
	default:
		counts.wrong++
		t.Errorf("%s: verdict %s: %s", name, result.Verdict, result.Why)
	}
	s[path.Dir(name)] = counts
}

// check prints the score, and requires a verdict for 95 % of the clear runs on a busy host.
func (s score) check(t *testing.T) {
	var right, all int
	for _, key := range slices.Sorted(maps.Keys(s)) {
		t.Logf("%s: %+v", key, s[key])
		if path.Base(key) == "clear" && path.Dir(key) != "alone" {
			right += s[key].right
			all += s[key].right + s[key].inconclusive + s[key].wrong
		}
	}
	if all == 0 || 100*right < 95*all {
		t.Errorf("%d of %d clear runs kept their verdict, want 95 %%", right, all)
	}
}

func TestRecordedRunsOnABusyHostGetNoWrongVerdict(t *testing.T) {
	files := recordtest.Read(t, recordingsFile)
	names, _ := fs.Glob(files, "*/*/*")
	withoutDiagnosis := judge.Options{SkipDiagnosis: func(run.Result) bool { return true }}

	s := score{}
	for _, name := range names {
		dir, _ := fs.Sub(files, name)
		result, err := judge.Judge(t.Context(), dir, withoutDiagnosis)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s.add(t, name, result)
	}
	s.check(t)
}
