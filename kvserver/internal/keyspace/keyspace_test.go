package keyspace

import (
	"hash/maphash"
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTrieHandlesHashCollisions(t *testing.T) {
	tr := NewTrie(maphash.MakeSeed())
	tr.working.root = &trieNode{batch: tr.batch}
	put := func(hash uint64, key, value string) {
		var added bool
		if tr.working.root, added = tr.put(tr.working.root, &trieLeaf{hash: hash, key: key, value: value}, 0); added {
			tr.working.keyCount++
		}
	}
	for _, k := range []string{"a", "b", "c"} {
		put(7, k, "1")
	}
	put(7|1<<63, "far", "1") // this hash differs from the others only at the last level of the trie
	tr.Publish()
	before := tr.Freeze()
	put(7, "b", "2")
	tr.working.root = tr.remove(tr.working.root, []byte("a"), 7, 0)
	tr.working.keyCount--
	tr.Publish()
	got, old := maps.Collect(tr.Freeze().All()), maps.Collect(before.All())
	if d := cmp.Diff(map[string]string{"b": "2", "c": "1", "far": "1"}, got); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(map[string]string{"a": "1", "b": "1", "c": "1", "far": "1"}, old); d != "" {
		t.Error("a frozen state changed: ", d)
	}
}

func TestReleasedSnapshotHoldsNoReferences(t *testing.T) {
	m := NewPartitionedMap(maphash.MakeSeed())
	snapshot := m.Freeze()
	m.Set([]byte("k"), "v")
	snapshot.Release()
	for i, p := range snapshot.(*partitionedSnapshot).partitions {
		if p.snapshotRefs != 0 || m.partitions[i].snapshotRefs != 0 {
			t.Fatalf("part %d is still held", i)
		}
	}
}
