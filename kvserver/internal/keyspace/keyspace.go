// Package keyspace has the in-memory maps of kvserver, which take snapshots without copying their data.
package keyspace

import (
	"hash/maphash"
	"iter"
	"maps"
	"sync/atomic"
)

// A Reader is what a reader may look at.
type Reader interface {
	Get(key []byte) (value string, there bool)
	Size() int
}

// A Map holds the keys and their values. It has one writer at a time, which calls Done after each command and Publish
// after each batch of entries. Each implementation states which locks its readers need.
type Map interface {
	Reader
	Set(key []byte, value string)
	Delete(key []byte) (there bool)
	Done()
	Publish()

	Reader() Reader
	Freeze() Frozen         // a snapshot of the published state; no write may be in progress
	Empty() Map             // another one of the same kind
	Replace(with Map)       // takes ownership of a map from Empty
	Place(key []byte) uint8 // keys of different places share nothing that is not safe to share
}

// A Frozen state is not disturbed by what is written later. It must be released.
type Frozen interface {
	Size() int
	All() iter.Seq2[string, string]
	Release() // no write to its map may be in progress
}

// The map is cut into parts so that a snapshot need not copy it: a frozen state
// holds the parts as they are, and a write to a part that is held copies this one first.
const Parts = 256

type part struct {
	m     map[string]string
	views int // frozen states that hold this part
}

// A PartedMap is a keyspace for readers who hold a lock of their keys' places.
type PartedMap struct {
	seed  maphash.Seed
	part  [Parts]*part
	keys  atomic.Int64 // after the last command that is done
	fresh int          // less those that are gone, since
}

func NewPartedMap(seed maphash.Seed) *PartedMap {
	p := &PartedMap{seed: seed}
	for i := range p.part {
		p.part[i] = &part{m: map[string]string{}}
	}
	return p
}

func (p *PartedMap) Place(key []byte) uint8 { return uint8(maphash.Bytes(p.seed, key) % Parts) }

func (p *PartedMap) Get(key []byte) (string, bool) {
	v, there := p.part[p.Place(key)].m[string(key)]
	return v, there
}

func (p *PartedMap) Size() int      { return int(p.keys.Load()) }
func (p *PartedMap) Reader() Reader { return p }
func (p *PartedMap) Empty() Map {
	return NewPartedMap(p.seed)
}

// own returns the part of key, fit to be written to.
func (p *PartedMap) own(key []byte) map[string]string {
	i := p.Place(key)
	if p.part[i].views > 0 {
		p.part[i] = &part{m: maps.Clone(p.part[i].m)}
	}
	return p.part[i].m
}

func (p *PartedMap) Set(key []byte, value string) {
	m := p.own(key)
	before := len(m)
	m[string(key)] = value
	p.fresh += len(m) - before
}

func (p *PartedMap) Delete(key []byte) bool {
	if _, there := p.Get(key); !there {
		return false
	}
	delete(p.own(key), string(key))
	p.fresh--
	return true
}

// Done counts the keys of a command together: a reader must not see half of them.
func (p *PartedMap) Done() {
	if p.fresh != 0 {
		p.keys.Add(int64(p.fresh))
		p.fresh = 0
	}
}

func (p *PartedMap) Publish() { p.Done() }

func (p *PartedMap) Replace(with Map) {
	w := with.(*PartedMap)
	w.Done()
	p.part = w.part
	p.fresh = 0
	p.keys.Store(w.keys.Load())
}

func (p *PartedMap) Freeze() Frozen {
	f := &frozenParts{part: p.part, keys: p.Size()}
	for _, s := range f.part {
		s.views++
	}
	return f
}

type frozenParts struct {
	part [Parts]*part
	keys int
}

func (f *frozenParts) Size() int { return f.keys }

func (f *frozenParts) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, s := range f.part {
			for k, v := range s.m {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}

func (f *frozenParts) Release() {
	for _, s := range f.part {
		s.views--
	}
}
