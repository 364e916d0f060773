package keyspace

import (
	"hash/maphash"
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTrieKeepsKeysOfOneHash(t *testing.T) {
	tr := NewTrie(maphash.MakeSeed())
	tr.now.root = &trieNode{batch: tr.batch}
	put := func(hash uint64, key, value string) {
		var fresh bool
		if tr.now.root, fresh = tr.put(tr.now.root, &trieLeaf{hash: hash, key: key, value: value}, 0); fresh {
			tr.now.keys++
		}
	}
	for _, k := range []string{"a", "b", "c"} {
		put(7, k, "1")
	}
	put(7|1<<63, "far", "1") // differs from the other hashes only at the last level of the trie
	tr.Publish()
	before := tr.Freeze()
	put(7, "b", "2")
	tr.now.root = tr.cut(tr.now.root, []byte("a"), 7, 0)
	tr.now.keys--
	tr.Publish()
	got, old := maps.Collect(tr.Freeze().All()), maps.Collect(before.All())
	if d := cmp.Diff(map[string]string{"b": "2", "c": "1", "far": "1"}, got); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff(map[string]string{"a": "1", "b": "1", "c": "1", "far": "1"}, old); d != "" {
		t.Error("a frozen state changed: ", d)
	}
}

func TestReleaseFreesEveryPart(t *testing.T) {
	m := NewPartedMap(maphash.MakeSeed())
	held := m.Freeze()
	m.Set([]byte("k"), "v")
	held.Release()
	for i, p := range held.(*frozenParts).part {
		if p.views != 0 || m.part[i].views != 0 {
			t.Fatalf("part %d is still held", i)
		}
	}
}
