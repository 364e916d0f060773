package export

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

func runWithStacks() Run {
	return Run{
		Files: fstest.MapFS{run.StacksFile: {Data: []byte(
			`{"t_ns":10,"for_ns":10,"node":"n1","on":[{"stack":"main;a\nb","ns":1}],"off":[]}
{"t_ns":21,"for_ns":10,"node":"n1","on":[{"stack":"main;a\nb","ns":2}],"off":[]}
{"t_ns":30,"for_ns":10,"node":"n1","on":[],"off":[{"stack":"main;do_fsync","ns":400}]}
{"t_ns":30,"for_ns":10,"node":"n2","goroutines":[{"stack":"main;get","ns":7,"wait":"pool"}]}
`)}},
		Result: run.Result{Phases: []run.Phase{{Name: "baseline", End: 20}, {Name: "fault", Start: 20, End: 30}}},
	}
}

// TestFoldedStacksExportSumsSamples checks that samples with the same node, phase, thread state and stack become one
// line.
func TestFoldedStacksExportSumsSamples(t *testing.T) {
	var b strings.Builder
	const want = "n1;baseline;on-cpu;main;a\\nb 3\nn1;fault;off-cpu;main;do_fsync 400\n" +
		"n2;fault;goroutine-wait;main;get 7\n"
	if n, err := writeFoldedStacks(&b, runWithStacks(), ""); n != 3 || err != nil || b.String() != want {
		t.Errorf("%d stacks, %v:\n%s", n, err, &b)
	}
	if _, err := writeFoldedStacks(&b, Run{Files: fstest.MapFS{}}, ""); err == nil {
		t.Error("a run without stacks was exported")
	}
}

// decodeProto returns the varint fields and the length-delimited fields of a protobuf message, by field number.
func decodeProto(b []byte) (numbers map[uint64][]uint64, nested map[uint64][][]byte) {
	numbers, nested = map[uint64][]uint64{}, map[uint64][][]byte{}
	for len(b) > 0 {
		tag, n := binary.Uvarint(b)
		v, m := binary.Uvarint(b[n:])
		if b = b[n+m:]; tag&7 == 0 {
			numbers[tag>>3] = append(numbers[tag>>3], v)
		} else {
			nested[tag>>3], b = append(nested[tag>>3], b[:v]), b[v:]
		}
	}
	return numbers, nested
}

func TestPprofExportDecodesToExpectedSamplesAndLabels(t *testing.T) {
	var b bytes.Buffer
	if _, err := writePprofProfile(&b, runWithStacks(), ""); err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(&b)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	_, p := decodeProto(raw)
	texts := p[profileString]
	var got []string
	for _, encoded := range p[profileSample] {
		sample, nested := decodeProto(encoded)
		line := fmt.Sprint(sample[2])
		for _, id := range sample[1] {
			function, _ := decodeProto(p[profileFunction][id-1])
			line += " " + string(texts[function[2][0]])
		}
		for _, encoded := range nested[3] {
			label, _ := decodeProto(encoded)
			line += fmt.Sprintf(" %s=%s", texts[label[1][0]], texts[label[2][0]])
		}
		got = append(got, line)
	}
	want := []string{
		`[3 0 0] a\nb main node=n1 phase=baseline kind=other`,
		"[0 400 0] do_fsync main node=n1 phase=fault kind=fsync",
		"[0 0 7] get main node=n2 phase=fault kind=other",
	}
	if diff := cmp.Diff(want, got); diff != "" || len(texts[0]) > 0 {
		t.Errorf("first string %q; samples (-want +got):\n%s", texts[0], diff)
	}
}
