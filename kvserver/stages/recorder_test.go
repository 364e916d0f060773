package stages

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/kvserver/stages/stagefile"
)

// readAll decodes all records in b and the node of each. It skips stall records, which a busy host may cause.
func readAll(t *testing.T, b []byte) (nodes []string, recs []stagefile.Record) {
	t.Helper()
	err := stagefile.Read(bytes.NewReader(b), func(h *stagefile.Header, r *stagefile.Record) {
		if r.Kind == stagefile.Still {
			return
		}
		nodes = append(nodes, h.Node)
		recs = append(recs, *r)
	})
	if err != nil {
		t.Fatal(err)
	}
	return nodes, recs
}

func TestTraceRecordsSurviveRestartAndTornWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notes", "stages.bin")
	want := []stagefile.Record{
		{Kind: stagefile.Request, Code: 3, Peer: stagefile.NoPeer, N: 7, A: stagefile.Hash("k1", []byte("v")), B: 12, T: [9]int64{1, 2, 3, 4, 5, 6, 7, 8, 9}},
		{Kind: stagefile.Send, Peer: 2, Group: 3, A: 12, B: 13, T: [9]int64{stagefile.SendAcked: 1 << 60}},
	}
	for range 2 { // the second pass appends to the file, like a restarted node
		r, err := Open(path, stagefile.Header{Node: "n1", Members: []string{"n1", "n2"}})
		if err != nil {
			t.Fatal(err)
		}
		for i := range want {
			r.Note(&want[i])
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		// Append half a record, as a killed node would leave it.
		f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		f.Write(want[0].Append(nil)[:stagefile.Size/2])
		f.Close()
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	nodes, got := readAll(t, b)
	if d := cmp.Diff(append(want, want...), got); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"n1", "n1", "n1", "n1"}, nodes); d != "" {
		t.Error(d)
	}
}

func TestRecorderSamplesFirstAndSlowestRequests(t *testing.T) {
	r := &Recorder{quota: requestsPerFlush, slowQuota: requestsPerFlush, slowThreshold: math.MaxInt64}
	offerRequests := func(took int64, n int) (kept, slow int) {
		for range n {
			k, s := r.Wants(took, 1)
			if k {
				kept++
			}
			if s {
				slow++
			}
		}
		return kept, slow
	}
	if kept, slow := offerRequests(1e6, 3*requestsPerFlush); kept != requestsPerFlush || slow != 0 {
		t.Errorf("%d kept, %d of them as slow", kept, slow)
	}
	// These two calls make more than 1% of the requests (7 of about 600) take 20 ms or longer.
	offerRequests(50e6, 2)
	offerRequests(20e6, 5)
	r.quota, r.slowQuota, r.slowThreshold = requestsPerFlush, requestsPerFlush, r.latencies.takeSlowThreshold()
	if r.slowThreshold > 20e6 || r.slowThreshold < 17e6 {
		t.Errorf("slow from %d ns, want a little under 20 ms", r.slowThreshold)
	}
	offerRequests(1e6, requestsPerFlush)
	if kept, _ := offerRequests(1e6, 100); kept != 0 {
		t.Errorf("%d more kept, and they were not slow", kept)
	}
	if kept, slow := offerRequests(30e6, 2*requestsPerFlush); kept != requestsPerFlush || slow != requestsPerFlush {
		t.Errorf("%d slow ones kept, %d marked", kept, slow)
	}
	if r.latencies.takeSlowThreshold(); r.latencies.takeSlowThreshold() != math.MaxInt64 {
		t.Error("something is slow where nothing was")
	}
}

func TestLatencyHistogramBucketsAreAccurateToOneEighthOfTheValue(t *testing.T) {
	last := -1
	for _, ns := range []int64{0, 1, 7, 8, 9, 15, 16, 17, 31, 32, 1000, 1e6, 1e9, math.MaxInt64} {
		i := bucketIndex(uint64(ns))
		if i < last || bucketLowerBound(i) > ns || bucketLowerBound(i) < ns-ns/8 {
			t.Errorf("%d ns is in bucket %d, from %d", ns, i, bucketLowerBound(i))
		}
		last = i
	}
}

func TestFileRotationDropsOldestRecordsAndReportsThemLost(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stages.bin")
	r, err := Open(path, stagefile.Header{Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil { // stop the flush goroutine, so that the test controls all writes
		t.Fatal(err)
	}
	if r.file, err = os.OpenFile(path, os.O_RDWR|os.O_TRUNC, 0); err != nil {
		t.Fatal(err)
	}
	if err := r.writeHeader(); err != nil {
		t.Fatal(err)
	}
	for part := range uint64(3) {
		for i := range uint64(4) {
			if r.flushBuf = []stagefile.Record{{Kind: stagefile.Store, A: 10*part + i}}; !r.flush(0) {
				t.Fatal(r.err)
			}
		}
		if part < 2 {
			if err := r.rotate(); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.file.Close()
	var got []uint64
	for _, name := range []string{stagefile.Old(path), path} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		_, recs := readAll(t, b)
		for _, rec := range recs {
			if rec.Kind == stagefile.Lost {
				rec.A += 1000
			}
			got = append(got, rec.A)
		}
	}
	if d := cmp.Diff([]uint64{10, 11, 12, 13, 1004, 20, 21, 22, 23}, got); d != "" {
		t.Error(d)
	}
}

func TestRecorderCountsAndReportsLostRecords(t *testing.T) {
	full := &Recorder{buf: make([]stagefile.Record, maxBufferedRecords)}
	full.Note(&stagefile.Record{Kind: stagefile.Store})
	if full.lostRecords != 1 || len(full.buf) != maxBufferedRecords {
		t.Errorf("%d lost, %d kept", full.lostRecords, len(full.buf))
	}
	path := filepath.Join(t.TempDir(), "stages.bin")
	r, err := Open(path, stagefile.Header{Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	r.mu.Lock()
	r.lostRecords = 5
	r.mu.Unlock()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	b, _ := os.ReadFile(path)
	if _, recs := readAll(t, b); len(recs) != 1 || recs[0].Kind != stagefile.Lost || recs[0].A != 5 {
		t.Errorf("%+v", recs)
	}
}

func TestRecorderContinuesAfterFailedWrite(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		t.Skip("needs /dev/full")
	}
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	file, err := os.Create(filepath.Join(t.TempDir(), "stages.bin"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for _, tt := range []struct {
		failed int // number of records in the write that fails
		want   []stagefile.Record
	}{
		{2, []stagefile.Record{{Kind: stagefile.Store}, {Kind: stagefile.Store}, {Kind: stagefile.Apply}}},
		{maxBufferedRecords + 1, []stagefile.Record{{Kind: stagefile.Lost, Peer: stagefile.NoPeer, A: maxBufferedRecords + 1}, {Kind: stagefile.Apply}}},
	} {
		r := &Recorder{file: full, maxFileBytes: maxFileSize, header: []byte("{\"format\":\"" + stagefile.Format + "\"}\n"), flushBuf: make([]stagefile.Record, tt.failed)}
		for i := range r.flushBuf {
			r.flushBuf[i].Kind = stagefile.Store
		}
		if !r.flush(0) || r.err == nil {
			t.Fatal("a full disk did not fail, or ended the notes")
		}
		r.file = file
		if err := errors.Join(file.Truncate(0), r.writeHeader()); err != nil {
			t.Fatal(err)
		}
		r.flushBuf = []stagefile.Record{{Kind: stagefile.Apply}}
		if !r.flush(0) || r.err != nil {
			t.Fatal(r.err)
		}
		b, err := os.ReadFile(file.Name())
		if err != nil {
			t.Fatal(err)
		}
		if _, got := readAll(t, b); !cmp.Equal(tt.want, got) {
			t.Error(cmp.Diff(tt.want, got))
		}
	}
}

func TestNilRecorderIsNoOp(t *testing.T) {
	var r *Recorder
	r.Note(&stagefile.Record{})
	if keep, _ := r.Wants(1, 1); r.Now() != 0 || keep || r.Close() != nil {
		t.Error("a nil recorder does something")
	}
}
