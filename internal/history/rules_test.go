package history

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// spoolRoundTrip writes an operation in the binary spool format and reads it back.
func spoolRoundTrip(t testing.TB, op *Op) (Op, error) {
	var out bytes.Buffer
	r := NewRecorder(&out)
	r.Log().Add(op)
	if err := r.End(); err != nil {
		t.Fatal(err)
	}
	for got, err := range ReadSpool(bytes.NewReader(out.Bytes()), int64(out.Len())) {
		return got, err
	}
	t.Fatal("the spool is empty")
	return Op{}, nil
}

func TestMalformedOperationIsRejectedInJSONAndBinaryFormat(t *testing.T) {
	for _, tt := range []struct {
		name   string
		damage func(*Op)
		want   string
	}{
		{"valid operation", func(*Op) {}, ""},
		{"no kind", func(o *Op) { o.Kind = "" }, `kind "" is not`},
		{"another kind", func(o *Op) { o.Kind = "PUT" }, `kind "PUT" is not`},
		{"no outcome", func(o *Op) { o.Outcome = "" }, `outcome "" is not`},
		{"another outcome", func(o *Op) { o.Outcome = "info" }, `outcome "info" is not`},
		{"another phase", func(o *Op) { o.Phase = "end" }, `phase "end" is not`},
		{"negative client number", func(o *Op) { o.Client = -1 }, "is negative"},
		{"called before the start", func(o *Op) { o.Call = -1 }, "call_ns -1"},
		{"returned before it was called", func(o *Op) { o.Return = 1 }, "return_ns 1 before call_ns 2"},
		{"successful reply at the maximum time", func(o *Op) { o.Return = math.MaxInt64 }, "never"},
	} {
		op := Op{ID: 7, Client: 1, Key: "k", Kind: Put, Value: stringPtr("v7"), Outcome: OK, Due: 1, Call: 2, Return: 3, Node: "n1"}
		tt.damage(&op)
		_, line := Decode(AppendJSON(nil, &op))
		_, spool := spoolRoundTrip(t, &op)
		for form, err := range map[string]error{"line": line, "spool": spool} {
			if (err != nil) != (tt.want != "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("%s, as a %s: %v, want %q", tt.name, form, err, tt.want)
			}
		}
	}
}

// FuzzForms compares JSON lines with the spool format. Both must reject the same operations, and an accepted operation
// must decode identically and obey the rules that the checkers rely on.
func FuzzForms(f *testing.F) {
	f.Add(int64(1), 1, "k1", "put", "v1", "", byte(1), "ok", "", int64(5), int64(5), int64(9), "n1")
	f.Add(int64(2), 1, "k1", "cas", "v2", "v1", byte(7), "ok", "final", int64(5), int64(6), int64(9), "")
	f.Add(int64(2), 1, "k1", "cas", "v2", "v1", byte(15), "", "", int64(5), int64(6), int64(-9), "")
	f.Fuzz(func(t *testing.T, id int64, client int, key, kind, value, expect string, has byte, outcome, phase string, due, call, ret int64, node string) {
		for _, s := range []*string{&key, &kind, &value, &expect, &outcome, &phase, &node} {
			*s = strings.ToValidUTF8(*s, "?")
		}
		op := Op{ID: id, Client: client, Key: key, Kind: Kind(kind), Swapped: has&8 != 0, Outcome: Outcome(outcome), Phase: phase, Due: due, Call: call, Return: ret, Node: node}
		for bit, field := range map[byte]**string{1: &op.Value, 2: &op.Expect, 4: &op.Result} {
			if *field = &value; has&bit == 0 {
				*field = nil
			}
		}
		if op.Expect != nil {
			op.Expect = &expect
		}
		line, lineErr := Decode(AppendJSON(nil, &op))
		spool, spoolErr := spoolRoundTrip(t, &op)
		if (lineErr == nil) != (spoolErr == nil) {
			t.Fatalf("%+v: as a line %v, in a spool %v", op, lineErr, spoolErr)
		}
		if lineErr != nil {
			return
		}
		if d := cmp.Diff(line, spool); d != "" {
			t.Fatalf("as a line and in a spool: %s", d)
		}
		if !strings.Contains(" get put cas append delete ", " "+string(line.Kind)+" ") ||
			!strings.Contains(" ok fail unknown ", " "+string(line.Outcome)+" ") ||
			line.Call < 0 || line.Return < line.Call || line.Client < 0 ||
			(line.Value == nil && line.Kind != Get && line.Kind != Delete) {
			t.Fatalf("taken: %+v", line)
		}
	})
}
