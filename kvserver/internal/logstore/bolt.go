package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"brownout/kvserver/internal/binfmt"
)

// A boltLog keeps entries and votes in one bbolt file. The file is a copy-on-write B+tree, whereas the WAL is
// append-only. Every StoreLogs is one transaction with two fdatasyncs. raft-boltdb is not used because its release
// 2.3.1 does not build together with raft 1.8.0, which needs a go-metrics without /compat.
type boltLog struct {
	path         string
	dbMu         sync.RWMutex // guards db, which Defragment replaces
	db           *bbolt.DB
	needsDirSync atomic.Bool // set by Defragment until the directory has been synced, which must precede the next write
}

var (
	logBucket    = []byte("log")
	stableBucket = []byte("stable")
	errNotFound  = errors.New("not found") // Raft compares the error's text with this exact string
)

var boltOptions = &bbolt.Options{
	Timeout:        time.Second, // how long to wait if another process has locked the file
	NoFreelistSync: true,        // the freelist is rebuilt on open, which saves page writes in every transaction
	FreelistType:   bbolt.FreelistMapType,
}

func openBolt(path string) (*boltLog, error) {
	db, err := bbolt.Open(path, 0o644, boltOptions)
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, b := range [][]byte{logBucket, stableBucket} {
			if _, err := tx.CreateBucketIfNotExists(b); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &boltLog{path: path, db: db}, nil
}

// Close implements [io.Closer].
func (b *boltLog) Close() error {
	b.dbMu.Lock()
	defer b.dbMu.Unlock()
	return b.db.Close()
}

// FirstIndex implements [raft.LogStore].
func (b *boltLog) FirstIndex() (uint64, error) { return b.boundaryIndex((*bbolt.Cursor).First) }

// LastIndex implements [raft.LogStore].
func (b *boltLog) LastIndex() (uint64, error) { return b.boundaryIndex((*bbolt.Cursor).Last) }

// boundaryIndex returns the index of the entry to which seek moves a cursor, or 0 if the log is empty.
func (b *boltLog) boundaryIndex(seek func(*bbolt.Cursor) (k, v []byte)) (index uint64, err error) {
	err = b.view(func(tx *bbolt.Tx) error {
		if k, _ := seek(tx.Bucket(logBucket).Cursor()); k != nil {
			index = binary.BigEndian.Uint64(k)
		}
		return nil
	})
	return index, err
}

// GetLog implements [raft.LogStore].
func (b *boltLog) GetLog(index uint64, l *raft.Log) error {
	return b.view(func(tx *bbolt.Tx) error {
		v := tx.Bucket(logBucket).Get(encodeUint64(index))
		if v == nil {
			return raft.ErrLogNotFound
		}
		got, err := decodeLog(v)
		if err != nil {
			return fmt.Errorf("decode entry %d: %w", index, err)
		}
		got.Index = index
		*l = got
		return nil
	})
}

// StoreLog implements [raft.LogStore].
func (b *boltLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements [raft.LogStore].
func (b *boltLog) StoreLogs(logs []*raft.Log) error { return b.replace(math.MaxUint64, logs) }

// replace implements [suffixReplacer].
func (b *boltLog) replace(from uint64, logs []*raft.Log) error {
	return b.update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(logBucket)
		if err := deleteRange(bucket, from, math.MaxUint64); err != nil {
			return err
		}
		bucket.FillPercent = 0.9 // entries are appended in key order, so pages can be filled almost completely
		for _, l := range logs {
			if err := bucket.Put(encodeUint64(l.Index), encodeLog(l)); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteRange implements [raft.LogStore]. Both ends are included.
func (b *boltLog) DeleteRange(first, last uint64) error {
	return b.update(func(tx *bbolt.Tx) error { return deleteRange(tx.Bucket(logBucket), first, last) })
}

func deleteRange(bucket *bbolt.Bucket, first, last uint64) error {
	c := bucket.Cursor()
	// Deleting through the cursor may skip keys, so collect the keys first.
	var keys [][]byte
	for k, _ := c.Seek(encodeUint64(first)); k != nil && binary.BigEndian.Uint64(k) <= last; k, _ = c.Next() {
		keys = append(keys, k)
	}
	for _, k := range keys {
		if err := bucket.Delete(k); err != nil {
			return err
		}
	}
	return nil
}

// Set implements [raft.StableStore].
func (b *boltLog) Set(key, value []byte) error {
	return b.update(func(tx *bbolt.Tx) error { return tx.Bucket(stableBucket).Put(key, value) })
}

// Get implements [raft.StableStore].
func (b *boltLog) Get(key []byte) (value []byte, err error) {
	err = b.view(func(tx *bbolt.Tx) error {
		v := tx.Bucket(stableBucket).Get(key)
		if v == nil {
			return errNotFound
		}
		value = append([]byte{}, v...)
		return nil
	})
	return value, err
}

// SetUint64 implements [raft.StableStore].
func (b *boltLog) SetUint64(key []byte, value uint64) error { return b.Set(key, encodeUint64(value)) }

// GetUint64 implements [raft.StableStore].
func (b *boltLog) GetUint64(key []byte) (uint64, error) {
	v, err := b.Get(key)
	switch {
	case err != nil:
		return 0, err
	case len(v) != 8:
		return 0, fmt.Errorf("%q holds %d bytes, not a number", key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// encodeUint64 encodes a number in big-endian order, so that bbolt sorts keys by their value.
func encodeUint64(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }

// encodeLog encodes an entry as its type, its term, its append time (Unix nanoseconds, 0 if unset), its length-prefixed
// extensions and its data. The index is not included because it is the bbolt key.
func encodeLog(l *raft.Log) []byte {
	b := make([]byte, 0, 1+3*binary.MaxVarintLen64+len(l.Extensions)+len(l.Data))
	b = append(b, byte(l.Type))
	b = binary.AppendUvarint(b, l.Term)
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	b = binary.AppendUvarint(b, uint64(at))
	b = binfmt.AppendBytes(b, l.Extensions)
	return append(b, l.Data...)
}

func decodeLog(b []byte) (raft.Log, error) {
	r := binfmt.Reader{Rest: b}
	l := raft.Log{Type: raft.LogType(r.Byte()), Term: r.Uvarint()}
	if at := int64(r.Uvarint()); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	if ext := r.Bytes(); len(ext) > 0 {
		l.Extensions = append([]byte{}, ext...)
	}
	if r.Truncated {
		return raft.Log{}, binfmt.ErrTruncated
	}
	l.Data = append([]byte{}, r.Rest...) // b is only valid inside the transaction
	return l, nil
}
