package crashtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestManySimilarFilesShareOnePattern(t *testing.T) {
	// each returns the format filled with each of the words.
	each := func(format, words string) (files []string) {
		for word := range strings.FieldsSeq(words) {
			files = append(files, fmt.Sprintf(format, word))
		}
		return files
	}
	const tables = "user db func proc event host help plugin"
	var databases []string
	for _, db := range each("%s", "aaa bbb ccc ddd eee fff ggg hhh") {
		databases = append(databases, each(db+"/%s.frm", tables)...)
	}
	for _, tt := range []struct {
		name        string
		files, want []string
	}{
		{"tables", append(each("db/%s.frm", tables), "db/user.ibd"), []string{"db/*.frm", "db/user.ibd"}},
		{"hashed directories", each("data/%s/*.zst", "aa ab ca cf de fa fb ff"), []string{"data/??/*.zst"}},
		{"several databases", databases, []string{"???/*.frm"}},
		{"few files", each("%s.tmp", "meta peers vote"), each("%s.tmp", "meta peers vote")},
		{"no extension", each("%s", tables), each("%s", tables)},
		{"a long path", []string{strings.Repeat("d/", 60) + "log"}, []string{"log"}},
	} {
		var ops []run.FileOp
		for _, file := range tt.files {
			ops = append(ops, run.FileOp{Op: "write", File: file, Count: 1})
		}
		var got []string
		calls := 0
		for _, op := range groupByPattern(learnPatterns(nil, ops), ops) {
			got = append(got, op.File)
			calls += int(op.Count)
		}
		if !slices.Equal(got, tt.want) || calls != len(ops) {
			t.Errorf("%s: %d calls on %q, want %d on %q", tt.name, calls, got, len(ops), tt.want)
		}
	}
}
