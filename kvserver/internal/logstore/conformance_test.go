package logstore

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Each case starts with the entries 1 to 20 of term 1.
var conformanceCases = map[string]func(l *checkedLog){
	"delete prefixes": func(l *checkedLog) {
		l.delete(1, 1)
		l.delete(2, 9)
		l.reopen()
		l.delete(1, 19)
		l.append(21, 25, 1)
	},
	"delete outside the log": func(l *checkedLog) {
		l.delete(21, 30)
		l.delete(1, 9)
		l.delete(1, 5)
	},
	"delete a suffix": func(l *checkedLog) {
		l.delete(15, 99)
		l.reopen()
		l.append(15, 16, 2)
	},
	"replace a suffix": func(l *checkedLog) {
		l.delete(20, 20)
		l.append(20, 22, 2)
		l.delete(8, 22)
		l.append(8, 9, 3)
	},
	"delete both ends": func(l *checkedLog) {
		l.delete(1, 6)
		l.delete(12, 20)
		l.delete(7, 8)
		l.append(12, 13, 2)
	},
	"delete everything": func(l *checkedLog) {
		l.delete(1, 20)
		l.reopen()
		l.append(31, 35, 2)
	},
	"replace everything": func(l *checkedLog) {
		l.delete(1, 6)
		l.delete(7, 20)
		l.append(7, 9, 2)
	},
	"delete everything and continue at a later index": func(l *checkedLog) {
		l.delete(1, 6)
		l.delete(7, 20)
		l.append(31, 35, 2)
	},
	"install a snapshot": func(l *checkedLog) {
		l.saveSnapshot(30, 2)
		l.delete(1, 20)
		l.append(31, 35, 2)
	},
	"install a snapshot that ends inside the log": func(l *checkedLog) {
		l.saveSnapshot(12, 2)
		l.must(l.store.DeleteRange(1, 20))
		l.expectDeleted(1, 12)
		l.delete(13, 20)
		l.append(13, 14, 2)
	},
	"install a snapshot while snapshots cannot be listed": func(l *checkedLog) {
		l.saveSnapshot(12, 2)
		dir := filepath.Join(l.options.Dir, "snapshots")
		l.must(os.Rename(dir, dir+".away"))
		l.must(l.store.DeleteRange(1, 20))
		l.must(os.Rename(dir+".away", dir))
		l.expectDeleted(1, 12)
	},
	"install a snapshot while deletions fail": func(l *checkedLog) {
		l.saveSnapshot(30, 2)
		healthy := l.store.suffixReplacer
		l.store.suffixReplacer = undeletableLog{healthy}
		if l.store.DeleteRange(1, 20) == nil || l.store.StoreLogs(makeLogs(31, 31, 2)) == nil {
			l.t.Fatal("a write succeeded although the old entries could not be deleted")
		}
		l.expectDeleted(1, 20)
		l.store.suffixReplacer = healthy
		l.append(31, 35, 2)
	},
	"restart with a snapshot of the log's own entries": func(l *checkedLog) {
		l.saveSnapshot(12, 1)
		l.reopen()
	},
	"restart with a snapshot that is ahead of the log": func(l *checkedLog) {
		l.saveSnapshot(30, 2)
		l.want = nil
		l.reopen()
		l.append(31, 35, 2)
	},
	"restart with a snapshot that contradicts the log": func(l *checkedLog) {
		l.saveSnapshot(12, 2)
		l.want = nil
		l.reopen()
		l.append(13, 14, 2)
	},
	"store a term": func(l *checkedLog) {
		key := []byte(keyCurrentTerm)
		if term, err := l.store.GetUint64(key); term != 0 || (err != nil && err.Error() != "not found") {
			l.t.Errorf("a missing term is %d, %v; Raft accepts only 0, with no error or \"not found\"", term, err)
		}
		l.must(l.store.SetUint64(key, 7))
		l.delete(1, 20)
		l.reopen()
		if term, err := l.store.GetUint64(key); term != 7 || err != nil {
			l.t.Errorf("term %d, %v; want 7", term, err)
		}
	},
}

func TestBothLogsConformToOneModel(t *testing.T) {
	for log, options := range map[string]Options{
		"bolt":                 {Kind: "bolt"},
		"wal in one segment":   {Kind: "wal", SegmentBytes: 64 << 10},
		"wal in many segments": {Kind: "wal", SegmentBytes: 1 << 10},
	} {
		for name, steps := range conformanceCases {
			t.Run(log+"/"+name, func(t *testing.T) {
				l := newCheckedLog(t, options)
				for from := uint64(1); from < 20; from += 4 {
					l.append(from, from+3, 1)
				}
				steps(l)
				l.reopen()
			})
		}
	}
}

// A checkedLog applies each operation to a log on disk and to a slice, and then compares the two.
type checkedLog struct {
	t       *testing.T
	options Options
	store   *deferredTruncation
	snaps   raft.SnapshotStore
	want    []*raft.Log
}

func newCheckedLog(t *testing.T, options Options) *checkedLog {
	options.Dir = t.TempDir()
	options.DataDir = options.Dir
	options.Times = new(DiskTimes)
	l := &checkedLog{t: t, options: options}
	l.open()
	t.Cleanup(func() { l.store.Close() })
	return l
}

func (l *checkedLog) open() {
	l.t.Helper()
	store, snaps, err := Open(l.options, hclog.NewNullLogger())
	l.must(err)
	l.store = store.(*deferredTruncation)
	l.snaps = snaps
	l.compare()
}

func (l *checkedLog) reopen() {
	l.t.Helper()
	l.must(l.store.Close())
	l.open()
}

func (l *checkedLog) append(from, to, term uint64) {
	l.t.Helper()
	entries := makeLogs(from, to, term)
	for _, e := range entries {
		e.Type = raft.LogType(e.Index % 3)
		e.Data = bytes.Repeat(e.Data, 10)
		e.Extensions = fmt.Append(nil, e.Index)
		e.AppendedAt = time.Unix(int64(e.Index), 23)
	}
	l.must(l.store.StoreLogs(entries))
	l.want = append(l.want, entries...)
	l.compare()
}

func (l *checkedLog) delete(from, to uint64) {
	l.t.Helper()
	l.must(l.store.DeleteRange(from, to))
	l.expectDeleted(from, to)
}

func (l *checkedLog) expectDeleted(from, to uint64) {
	l.t.Helper()
	l.want = slices.DeleteFunc(l.want, func(e *raft.Log) bool { return from <= e.Index && e.Index <= to })
	l.compare()
}

func (l *checkedLog) saveSnapshot(index, term uint64) {
	l.t.Helper()
	sink, err := l.snaps.Create(1, index, term, raft.Configuration{}, 1, new(raft.InmemTransport))
	l.must(err)
	l.must(sink.Close())
}

func (l *checkedLog) compare() {
	l.t.Helper()
	var got []*raft.Log
	for i := range uint64(40) {
		var e raft.Log
		// Raft sends a snapshot only after this very error, and does not unwrap it.
		if err := l.store.GetLog(i, &e); err != raft.ErrLogNotFound {
			l.must(err)
			got = append(got, &e)
		}
	}
	if diff := cmp.Diff(formatEntries(l.want), formatEntries(got)); diff != "" {
		l.t.Fatalf("entries (-want +got):\n%s", diff)
	}

	var wantFirst, wantLast uint64
	if n := len(l.want); n > 0 {
		wantFirst, wantLast = l.want[0].Index, l.want[n-1].Index
	}
	first, err := l.store.FirstIndex()
	l.must(err)
	last, err := l.store.LastIndex()
	l.must(err)
	if first != wantFirst || last != wantLast {
		l.t.Fatalf("the log spans %d to %d, want %d to %d", first, last, wantFirst, wantLast)
	}
}

func (l *checkedLog) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// formatEntries returns one line for each entry, with all its fields.
func formatEntries(entries []*raft.Log) (lines []string) {
	for _, e := range entries {
		lines = append(lines,
			fmt.Sprintf("%d %d %v %d %q %q", e.Index, e.Term, e.Type, e.AppendedAt.UnixNano(), e.Extensions, e.Data))
	}
	return lines
}

type undeletableLog struct{ suffixReplacer }

func (undeletableLog) DeleteRange(_, _ uint64) error { return errInjectedIO }
