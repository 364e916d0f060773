package html

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// BenchmarkMake renders the page of a run with a million operations in 100 s. It covers both history formats, and the
// binary format together with the nodes' trace records. The goal is 3 s and a page of at most 500 KB.
func BenchmarkMake(b *testing.B) {
	for _, tt := range []struct {
		history string
		notes   bool
	}{{run.SpoolFile, true}, {run.SpoolFile, false}, {run.HistoryFile, false}} {
		b.Run(fmt.Sprintf("%s,notes=%t", tt.history, tt.notes), func(b *testing.B) {
			dir := b.TempDir()
			err := os.CopyFS(dir, os.DirFS(filepath.Join("..", "..", "analysis", "judge", "testdata", "pass")))
			if err == nil {
				err = os.Remove(filepath.Join(dir, run.HistoryFile))
			}
			if err == nil {
				err = writeMillionOps(filepath.Join(dir, tt.history), tt.history == run.SpoolFile)
			}
			if err == nil && tt.notes {
				err = writeTraceRecords(dir)
			}
			if err != nil {
				b.Fatal(err)
			}
			b.ResetTimer()
			for range b.N {
				page, err := Render(os.DirFS(dir))
				if err != nil {
					b.Fatal(err)
				}
				if tt.notes && !strings.Contains(string(page), "Slowest request") {
					b.Fatal("the notes are of other operations")
				}
				b.ReportMetric(float64(len(page))/1e3, "KB")
			}
		})
	}
}

// syntheticOp returns the i-th operation of the synthetic history.
func syntheticOp(i int64) history.Op {
	value := "v1"
	op := history.Op{ID: i, Client: int(i % 64), Key: fmt.Sprint("k", i%1000), Kind: history.Put, Value: &value, Outcome: history.OK, Due: i * 1e5, Node: "n1"}
	if i%2 == 0 {
		op.Kind, op.Value, op.Result = history.Get, nil, &value
	}
	op.Call = op.Due + 1e4
	op.Return = op.Call + 1e6 + i*i%7_000_000
	return op
}

const numSyntheticOps = int64(1_000_000)

// TestPageOfMillionOperationsStaysUnderOneMegabyte renders a run that also has 25 nodes, with large logs that grow
// fivefold when escaped.
func TestPageOfMillionOperationsStaysUnderOneMegabyte(t *testing.T) {
	if testing.Short() {
		t.Skip("renders megabytes of logs")
	}
	t.Parallel()
	files := loadRecordedRun(t, "fail")
	delete(files, run.HistoryFile)
	path := filepath.Join(t.TempDir(), run.SpoolFile)
	if err := writeMillionOps(path, true); err != nil {
		t.Fatal(err)
	}
	spool, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	files[run.SpoolFile] = &fstest.MapFile{Data: spool}
	addWallClockStart(t, files)
	addCollidingLabels(t, files)
	var log []byte
	for i := range int64(600) {
		log = append(log, timestampedLine(i*5e6, strings.Repeat("<\x01+", 300))...)
		addEvents(t, files, run.Event{T: i, Type: run.Note, Text: strings.Repeat("<", 400)})
	}
	for i := range 25 {
		files[fmt.Sprintf("nodes/n%d/stderr.log", i+1)] = &fstest.MapFile{Data: log}
	}
	page, err := Render(files)
	if err != nil || len(page) >= 1e6 {
		t.Errorf("the page has %d bytes, %v", len(page), err)
	}
	for _, want := range []string{
		"of 15000 lines are shown", "less important events are left out",
		"<b>n25</b> <i>stderr",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func writeMillionOps(path string, binaryFormat bool) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	lines, recorder := history.NewWriter(f), history.NewRecorder(f)
	log := recorder.Log()
	for i := range numSyntheticOps {
		op := syntheticOp(i)
		if binaryFormat {
			log.Add(&op)
		} else if err := lines.Write(&op); err != nil {
			return err
		}
	}
	if binaryFormat {
		return recorder.End()
	}
	return lines.Flush()
}

// writeTraceRecords writes the trace records of three nodes for the synthetic history. Each Raft log entry holds eight
// writes.
func writeTraceRecords(dir string) (err error) {
	const runStartNS = int64(5e12) // the host's monotonic clock at the start of the run, in ns
	path := filepath.Join(dir, run.EventsFile)
	events, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	events = []byte(strings.Replace(string(events), `"rate_per_s":50`,
		fmt.Sprintf(`"rate_per_s":50,"zero_monotonic_ns":%d`, runStartNS), 1))
	if err := os.WriteFile(path, events, 0o644); err != nil {
		return err
	}
	var nodes [3]*bufio.Writer
	members := []string{"n1", "n2", "n3"}
	for i, name := range members {
		at := filepath.Join(dir, "nodes", name, "notes")
		if err := os.MkdirAll(at, 0o755); err != nil {
			return err
		}
		f, createErr := os.Create(filepath.Join(at, "stages.bin"))
		if createErr != nil {
			return createErr
		}
		nodes[i] = bufio.NewWriter(f)
		defer func() { err = errors.Join(err, nodes[i].Flush(), f.Close()) }()
		head, marshalErr := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: name, Members: members})
		if marshalErr != nil {
			return marshalErr
		}
		nodes[i].Write(append(head, '\n'))
	}
	writeRecord := func(node int, kind stagefile.Kind, peer uint8, a, b uint64, begun, took int64, steps int) {
		r := stagefile.Record{Kind: kind, Peer: peer, A: a, B: b}
		for i := range steps {
			r.T[i] = begun + took*int64(i)/int64(steps)
		}
		nodes[node].Write(r.Append(nil))
	}
	for i := range numSyntheticOps {
		op := syntheticOp(i)
		begun, took, index, value := runStartNS+op.Call+1e4, op.Return-op.Call-2e4, uint64(0), ""
		if op.Kind == history.Put {
			index, value = uint64(1+i/16), *op.Value
		}
		writeRecord(0, stagefile.Request, 0, stagefile.Hash(op.Key, value), index, begun, took, 9)
		if i%16 != 1 {
			continue
		}
		writeRecord(0, stagefile.Encode, 0, index, index, begun+took*3/9, took/20, 2)
		for k := range nodes {
			writeRecord(k, stagefile.Store, 0, index, index, begun+took*4/9, took/9, 5)
			writeRecord(k, stagefile.Apply, 0, index, index, begun+took*6/9, took/20, 4)
			if k > 0 {
				writeRecord(0, stagefile.Send, uint8(k), index, index, begun+took*4/9, took/5, 3)
				writeRecord(k, stagefile.Receive, 0, index, index, begun+took*4/9, took/6, 3)
			}
		}
	}
	return nil
}
