package history

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"unsafe"

	"github.com/google/go-cmp/cmp"
)

func TestReadFilesReadsJSONAndBinaryHistories(t *testing.T) {
	var ops []Op
	var lines, spool bytes.Buffer
	w, rec := NewWriter(&lines), NewRecorder(&spool)
	log := rec.Log()
	for i := range int64(1000) {
		v := fmt.Sprint("v", i+1)
		op := Op{ID: i + 1, Client: int(i % 3), Key: fmt.Sprint("k", i%7), Kind: Put, Value: &v, Outcome: OK, Due: i, Call: i, Return: i + 5, Node: "n1"}
		ops = append(ops, op)
		log.Add(&op)
		if err := w.Write(&op); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(w.Flush(), rec.End()); err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{"h.jsonl": {Data: lines.Bytes()}, "h.bin": {Data: spool.Bytes()}}
	for _, names := range [][]string{{"h.jsonl", "h.bin"}, {"h.bin"}, {"none", "h.bin"}} {
		got, from, err := ReadFiles(files, names...)
		if want := names[len(names)-1]; err != nil || (len(names) < 2 && from != want) {
			t.Fatalf("%v: from %s, %v", names, from, err)
		}
		if d := cmp.Diff(ops, got); d != "" {
			t.Errorf("%v: %s", names, d)
		}
	}
	if _, _, err := ReadFiles(files, "a", "b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
	for name, text := range map[string]string{"cut.bin": spool.String()[:spool.Len()-len(endMark)-3], "open.bin": spool.String()[:spool.Len()-len(endMark)], "cut.jsonl": lines.String()[:lines.Len()-9]} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
		if _, _, err := ReadFiles(files, name); err == nil || !strings.HasPrefix(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"cut.bin", "open.bin"} {
		if _, _, err := ReadFiles(files, name); !errors.Is(err, ErrTruncated) {
			t.Errorf("a spool that was cut off: %v", err)
		}
	}
}

// Reading must not collect operations in a slice that grows by append, which would allocate five times the size of its
// contents and cause as many more page faults.
func TestReadingAHistoryAllocatesBoundedMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // each worker has its own buffers
	const n = 100_000
	var lines bytes.Buffer
	w := NewWriter(&lines)
	for i := range int64(n) {
		if err := w.Write(&Op{ID: i + 1, Key: "k", Kind: Get, Outcome: OK, Call: i, Return: i + 5, Node: "n1"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	size := int64(lines.Len())
	for name, tt := range map[string]struct {
		size int64
		most float64 // the limit on allocated bytes, as a multiple of the operations' own size
	}{
		"input of known size":                 {size, 1.25},
		"input of unknown size":               {0, 2.3},
		"input longer than its reported size": {size / 2, 2.7},
	} {
		t.Run(name, func(t *testing.T) {
			in := bufio.NewReaderSize(bytes.NewReader(lines.Bytes()), 1<<18)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			ops, _, err := ReadAny(in, tt.size)
			runtime.ReadMemStats(&after)
			if err != nil || len(ops) != n || ops[n-1].ID != n {
				t.Fatalf("%d operations, %v", len(ops), err)
			}
			if took := float64(after.TotalAlloc-before.TotalAlloc) / n / float64(unsafe.Sizeof(Op{})); took > tt.most {
				t.Errorf("took %.2f times the room of the operations, want %v at most", took, tt.most)
			}
		})
	}
	if room := estimateOpCount(bufio.NewReader(bytes.NewReader(lines.Bytes())), 1<<60); room != maxPreallocatedOps {
		t.Errorf("room for %d operations in a file that says it is endless, want %d", room, maxPreallocatedOps)
	}
}
