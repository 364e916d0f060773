package nodelog

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestMarksDateTheLinesOfALog(t *testing.T) {
	const marks = `{"start_ns":-1,"end_ns":-1,"node":"n1","sizes":[6,0]}
{"start_ns":0,"end_ns":10,"node":"n2","sizes":[99,99]}
{"start_ns":10,"end_ns":20,"node":"n1","sizes":[12,4]}
{"start_ns":20,"end_ns":30,"node":"n1","si`
	dir := fstest.MapFS{
		run.LogMarksFile:      {Data: []byte(marks)},
		"nodes/n1/stderr.log": {Data: []byte("start\nunder\nafter\n")},
		"nodes/n1/stdout.log": {Data: []byte("out\n")},
	}
	beforeLoad, underLoad := run.Span{Start: -1, End: -1}, run.Span{Start: 10, End: 20}
	afterLoad := run.Span{Start: 20, End: math.MaxInt64 / 2}

	for text, want := range map[string][]run.Span{
		"start": {beforeLoad},
		"under": {underLoad},
		"out":   {underLoad},
		"er":    {afterLoad, underLoad},
		"never": nil,
	} {
		matches := func(line string) bool { return strings.Contains(line, text) }
		if got := NewLog(dir, "n1").TimesOf(ReadMarks(dir)["n1"], matches); !slices.Equal(got, want) {
			t.Errorf("%q was logged during %v, want %v", text, got, want)
		}
	}
}

func FuzzDamagedMarksDateNoLineThatIsNotInTheLog(f *testing.F) {
	f.Add(`{"start_ns":0,"end_ns":10,"node":"n1","sizes":[6,0]}` + "\r\n")
	f.Add(`{"node":"n1","sizes":[-5,9223372036854775807]}` + "\n" + `{"node":"n1","sizes":[1]}` + "\n")
	f.Add(`{"node":"n1","sizes":[-9223372036854775808,0,7]}` + "\nnull\n[]\n")

	f.Fuzz(func(t *testing.T, text string) {
		dir := fstest.MapFS{run.LogMarksFile: {Data: []byte(text)}, "nodes/n1/stderr.log": {Data: []byte("start\n")}}
		marks := ReadMarks(dir)["n1"]
		if marks == nil {
			return
		}

		isInvented := func(line string) bool { return !strings.Contains("start", line) }
		if times := NewLog(dir, "n1").TimesOf(marks, isInvented); times != nil {
			t.Errorf("found a line that was never logged, during %v", times)
		}
	})
}
