package run

import (
	"maps"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

// TestFastTelemetryReaderAgreesWithJSONDecoder compares [EachValue] with [Samples], both on lines that the fast path
// accepts and on lines that need the slow path.
func TestFastTelemetryReaderAgreesWithJSONDecoder(t *testing.T) {
	for _, line := range []string{
		`{"t_ns":1200000000,"node":"n1","source":"sched","values":{"run_ns":81000000,"wait_ns":4.5e-3}}`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{}}`,
		`{"t_ns":5,"node":"n1","source":"sched","group":"store","values":{"a":1}}`,
		`{"node":"n1", "t_ns":7, "source":"tcp", "values":{"a":1}}`,
		`{"t_ns":5,"node":"n\"1","source":"sched","values":{"a":-1}}`,
		`{"t_ns":5,"node":"n1","source":"sched","values":null}`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{"a":1}} x`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{"a":1}}}`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{"a":1`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{"a":"1"}}`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{"a":1},"more":2}`,
		`{"t_ns":-5,"node":"n1","source":"sched","values":{"a":01}}`,
		`{"t_ns":-5,"node":"n1","source":"sched","values":{"a":12345678901234567890123}}`,
		`{"t_ns":5,"node":"n1","source":"sched","values":{"a":1,"b":-2.5}}`,
		`{"t_ns":1.5,"node":"n1","source":"sched","values":{"a":1}}`,
	} {
		checkReadersAgree(t, line)
	}
}

// checkReadersAgree checks that [EachValue] and [Samples] return the same values and errors for line. The file holds
// line twice, after a first line from which the fast path learns a layout.
func checkReadersAgree(t *testing.T, line string) {
	t.Helper()
	const first = `{"t_ns":1,"node":"n1","source":"sched","values":{"a":7}}`
	fsys := fstest.MapFS{TelemetryFile: {Data: []byte(first + "\n" + line + "\n" + line + "\n")}}
	var want, got []Value
	var wantErr error
	for s, err := range Samples(fsys) {
		wantErr = err
		for _, name := range slices.Sorted(maps.Keys(s.Values)) {
			want = append(want, Value{s.T, s.Node, s.Source, name, s.Values[name], s.Group})
		}
	}
	err := EachValue(fsys, func(v Value) { got = append(got, v) })
	if (err == nil) != (wantErr == nil) || (err != nil && err.Error() != wantErr.Error()) {
		t.Errorf("%s: %v, want %v", line, err, wantErr)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", line, diff)
	}
}

func FuzzEachValue(f *testing.F) {
	f.Add(`{"t_ns":12,"node":"n1","source":"sched","values":{"run_ns":8,"wait_ns":4.5e-3}}`)
	f.Fuzz(checkReadersAgree)
}
