// Package keyspace provides kvserver's in-memory key-value maps, which can take snapshots without copying their data.
package keyspace

import (
	"hash/maphash"
	"iter"
	"maps"
	"sync/atomic"
)

// A Reader is a read-only view of a keyspace.
type Reader interface {
	Get(key []byte) (value string, there bool)
	Size() int
}

// A Map holds the keys and their values. It has one writer at a time, which calls Done after each command and Publish
// after each batch of log entries. Each implementation documents which locks its readers need.
type Map interface {
	Reader
	Set(key []byte, value string)
	Delete(key []byte) (there bool)
	Done()
	Publish()

	Reader() Reader
	Freeze() Snapshot       // returns a snapshot of the published state; no write may be in progress
	Empty() Map             // returns a new, empty map of the same kind
	Replace(with Map)       // takes over the contents of a map that Empty returned
	Place(key []byte) uint8 // returns the key's partition; keys in different partitions can be accessed concurrently
}

// A Snapshot is a snapshot of a Map. Later writes to the map do not change it. The caller must release it.
type Snapshot interface {
	Size() int
	All() iter.Seq2[string, string]
	Release() // must not be called while the map is being written
}

// NumPartitions is the number of partitions of a [PartitionedMap]. A snapshot shares the partitions with the map
// instead of copying them. A write to a shared partition copies that partition first.
const NumPartitions = 256

// A partition holds the keys of a [PartitionedMap] that hash to the same index.
type partition struct {
	values       map[string]string
	snapshotRefs int // number of unreleased snapshots that share this partition
}

// A PartitionedMap is a Map that is split into copy-on-write partitions. A reader must hold the locks of the partitions
// of the keys that it reads (see Place).
type PartitionedMap struct {
	seed       maphash.Seed
	partitions [NumPartitions]*partition
	keyCount   atomic.Int64 // number of keys after the last completed command
	keyDelta   int          // keys added minus keys deleted since the last call of Done
}

func NewPartitionedMap(seed maphash.Seed) *PartitionedMap {
	p := &PartitionedMap{seed: seed}
	for i := range p.partitions {
		p.partitions[i] = &partition{values: map[string]string{}}
	}
	return p
}

func (p *PartitionedMap) Place(key []byte) uint8 {
	return uint8(maphash.Bytes(p.seed, key) % NumPartitions)
}

func (p *PartitionedMap) Get(key []byte) (string, bool) {
	v, found := p.partitions[p.Place(key)].values[string(key)]
	return v, found
}

func (p *PartitionedMap) Size() int      { return int(p.keyCount.Load()) }
func (p *PartitionedMap) Reader() Reader { return p }
func (p *PartitionedMap) Empty() Map {
	return NewPartitionedMap(p.seed)
}

// writablePartition returns the map of key's partition, after copying it if a snapshot shares it.
func (p *PartitionedMap) writablePartition(key []byte) map[string]string {
	i := p.Place(key)
	if p.partitions[i].snapshotRefs > 0 {
		p.partitions[i] = &partition{values: maps.Clone(p.partitions[i].values)}
	}
	return p.partitions[i].values
}

func (p *PartitionedMap) Set(key []byte, value string) {
	m := p.writablePartition(key)
	before := len(m)
	m[string(key)] = value
	p.keyDelta += len(m) - before
}

func (p *PartitionedMap) Delete(key []byte) bool {
	if _, found := p.Get(key); !found {
		return false
	}
	delete(p.writablePartition(key), string(key))
	p.keyDelta--
	return true
}

// Done updates the key count once per command, so that a reader never sees the count of a half-applied command.
func (p *PartitionedMap) Done() {
	if p.keyDelta != 0 {
		p.keyCount.Add(int64(p.keyDelta))
		p.keyDelta = 0
	}
}

func (p *PartitionedMap) Publish() { p.Done() }

func (p *PartitionedMap) Replace(with Map) {
	w := with.(*PartitionedMap)
	w.Done()
	p.partitions = w.partitions
	p.keyDelta = 0
	p.keyCount.Store(w.keyCount.Load())
}

func (p *PartitionedMap) Freeze() Snapshot {
	f := &partitionedSnapshot{partitions: p.partitions, keyCount: p.Size()}
	for _, s := range f.partitions {
		s.snapshotRefs++
	}
	return f
}

// A partitionedSnapshot is a snapshot of a [PartitionedMap].
type partitionedSnapshot struct {
	partitions [NumPartitions]*partition
	keyCount   int
}

func (p *partitionedSnapshot) Size() int { return p.keyCount }

func (p *partitionedSnapshot) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, s := range p.partitions {
			for k, v := range s.values {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}

func (p *partitionedSnapshot) Release() {
	for _, s := range p.partitions {
		s.snapshotRefs--
	}
}
