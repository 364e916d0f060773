package logstore

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

// TestBoltLogBehavesLikeRaftInMemoryStore applies the same operations to a boltLog and to Raft's in-memory store, and
// compares their entries.
func TestBoltLogBehavesLikeRaftInMemoryStore(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.db")
	b, err := openBolt(path)
	if err != nil {
		t.Fatal(err)
	}
	ref := raft.NewInmemStore()
	at := time.Unix(1, 23)
	var logs []*raft.Log
	for i := uint64(5); i < 30; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: i / 4, Type: raft.LogType(i % 3), Data: bytes.Repeat([]byte{1}, int(i)), AppendedAt: at})
	}
	logs[3].Extensions = []byte("ext")
	for _, s := range []raft.LogStore{b, ref} {
		if err := s.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
		for _, cut := range [][2]uint64{{1, 9}, {25, 99}} {
			if err := s.DeleteRange(cut[0], cut[1]); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := b.SetUint64([]byte("term"), 7); err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if b, err = openBolt(path); err != nil {
		t.Fatal(err)
	}
	defer b.Close()

	first, _ := b.FirstIndex()
	last, _ := b.LastIndex()
	if first != 10 || last != 24 {
		t.Errorf("log is %d..%d, want 10..24", first, last)
	}
	for i := uint64(4); i < 31; i++ {
		var got, want raft.Log
		gotErr, wantErr := b.GetLog(i, &got), ref.GetLog(i, &want)
		if gotErr != wantErr {
			t.Errorf("GetLog(%d): %v, want %v", i, gotErr, wantErr)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("entry %d (-want +got):\n%s", i, diff)
		}
	}
	if v, err := b.GetUint64([]byte("term")); v != 7 || err != nil {
		t.Errorf("GetUint64(term) = %d, %v; want 7", v, err)
	}
	if _, err := b.Get([]byte("none")); err == nil || err.Error() != "not found" {
		t.Errorf("Get(none): %v, want not found, which Raft understands", err)
	}
}
