package historyformat

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"brownout/internal/history"
)

// sequentialWrites returns the EDN events of n writes by process 0, of the values from 1 to n.
func sequentialWrites(n int) string {
	var b strings.Builder
	for i := 1; i <= n; i++ {
		fmt.Fprintf(&b, "{:type :invoke, :f :write, :value %d, :process 0, :index %d}\n", i, 2*i)
		fmt.Fprintf(&b, "{:type :ok, :f :write, :value %d, :process 0, :index %d}\n", i, 2*i+1)
	}
	return b.String()
}

func TestOperationsKeepTheirOrderHoweverLateTheyComplete(t *testing.T) {
	const writes = 2 * maxRecentOps
	text := `{:process 1, :type :invoke, :f :read}
		{:process 2, :type :invoke, :f :write, :value -1}
		{:process 3, :type :invoke, :f :read}
		{:process 4, :type :invoke, :f :cas, :value [-2 -3]}
		{:process 4, :type :fail, :f :cas, :value [-2 -3]}
		` + sequentialWrites(writes) + `{:process 1, :type :ok, :f :read, :value 7}
		{:process 3, :type :ok, :f :read, :value nil}`
	h, err := Read(strings.NewReader(text), Options{IgnoreNilReads: true, FailedCASMismatches: true})
	if err != nil || len(h.Ops) != 4+writes || h.DroppedOps != 1 {
		t.Fatalf("%d operations, %d dropped, error %v; want %d and 1", len(h.Ops), h.DroppedOps, err, 4+writes)
	}

	var got []string
	for i, o := range h.Ops[:5] {
		got = append(got, fmt.Sprint(h.Line(i), o.Client, " ", o.Outcome, " ", stringOrNil(o.Result), " ", o.Blind))
	}
	const want = "0 -1 ok nil false, 1 1 ok 7 false, 2 2 unknown nil false, 4 4 ok nil true, 6 0 ok nil false"
	if strings.Join(got, ", ") != want {
		t.Errorf("line, client, outcome, result and blindness are %q, want %q", got, want)
	}
	for i, o := range h.Ops[4:] {
		if *o.Value != fmt.Sprint(i+1) || o.Outcome != history.OK {
			t.Fatalf("write %d has the value %s and the outcome %s", i+1, *o.Value, o.Outcome)
		}
	}
}

func TestCompletedOperationsLeaveTheMemory(t *testing.T) {
	var l opList
	defer l.older.Close()
	for range 3 * maxRecentOps {
		l.add(&listedOp{})
	}
	if held := len(l.recent) + len(l.late); held != maxRecentOps {
		t.Errorf("%d operations are in memory, want %d", held, maxRecentOps)
	}
}

func TestTokensMaySpanReads(t *testing.T) {
	const writes = 4000 // more than the first read, which fills the buffer
	h, err := Read(iotest.OneByteReader(strings.NewReader(sequentialWrites(writes))), Options{})
	if err != nil || len(h.Ops) != 1+writes || *h.Ops[writes].Value != fmt.Sprint(writes) {
		t.Errorf("%d operations, error %v; want the initial value and %d writes", len(h.Ops), err, writes)
	}
}

func BenchmarkReadEDN(b *testing.B) {
	r := strings.NewReader(sequentialWrites(100_000))
	b.SetBytes(r.Size())
	b.ReportAllocs()
	for b.Loop() {
		_, _ = r.Seek(0, io.SeekStart)
		if _, err := ReadStreaming(r, Options{}, func(*history.Op) {}); err != nil {
			b.Fatal(err)
		}
	}
}
