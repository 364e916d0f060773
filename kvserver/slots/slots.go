// Package slots maps keys to shards. Nodes, clients and checkers all use this mapping.
//
// Keys map to slots as in Redis Cluster, and each shard (a Raft group) owns one range of slots. So Redis Cluster
// clients can route by CLUSTER SLOTS and -MOVED, and keys with the same {tag} share a shard.
package slots

import (
	"sync"
)

// Count is the number of slots, and MaxShards the maximum number of shards.
const (
	Count     = 16384
	MaxShards = 64
)

// Of returns a key's Redis Cluster hash slot (see keyHashSlot in Redis's cluster.c). If the key contains a non-empty
// {tag}, only the tag is hashed.
func Of[K []byte | string](key K) int {
	t := hashTag(key)
	table := crcTable()
	var crc uint16
	for i := range len(t) {
		crc = crc<<8 ^ table[byte(crc>>8)^t[i]]
	}
	return int(crc) % Count
}

// hashTag returns the text between key's first braces, or the whole key if that text is missing or empty.
func hashTag[K []byte | string](key K) K {
	for i := range len(key) {
		if key[i] != '{' {
			continue
		}
		for j := i + 1; j < len(key); j++ {
			if key[j] == '}' {
				if j == i+1 {
					return key
				}
				return key[i+1 : j]
			}
		}
		return key
	}
	return key
}

// crcTable returns the lookup table of CRC-16/XMODEM: polynomial 0x1021, most significant bit first.
var crcTable = sync.OnceValue(func() *[256]uint16 {
	var t [256]uint16
	for i := range t {
		crc := uint16(i) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= 0x1021
			}
		}
		t[i] = crc
	}
	return &t
})

// Shard returns the shard that owns a slot.
func Shard(slot, shards int) int { return slot * shards / Count }

// ShardOf returns the shard that owns a key; it is 0 with fewer than two shards.
func ShardOf[K []byte | string](key K, shards int) int {
	if shards <= 1 {
		return 0
	}
	return Shard(Of(key), shards)
}

// Range returns the first and the last slot of a shard.
func Range(shard, shards int) (first, last int) {
	ceil := func(n int) int { return (n*Count + shards - 1) / shards }
	return ceil(shard), ceil(shard+1) - 1
}
