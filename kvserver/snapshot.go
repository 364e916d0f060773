package kvserver

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/binfmt"
)

// A snapshot is streamed, so that neither the writer nor the reader holds all of it in memory:
//
//	snapshot = "BOKV" version(1) applied nsessions session* nkeys (key value)* crc32c(4, big endian)
//	session  = id seq result
//	result   = code n s nlist result*
//
// Numbers are unsigned varints, except that n is signed. A string is its length followed by its bytes. The checksum
// covers everything before it.
const (
	snapshotMagic   = "BOKV"
	snapshotVersion = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Persist implements [raft.FSMSnapshot].
func (v *stateView) Persist(sink raft.SnapshotSink) error {
	if err := v.write(sink); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release implements [raft.FSMSnapshot].
func (v *stateView) Release() { v.release() }

func (v *stateView) write(to io.Writer) error {
	sum := crc32.New(castagnoli)
	w := bufio.NewWriterSize(io.MultiWriter(to, sum), 64<<10)
	b := append([]byte(snapshotMagic), snapshotVersion)
	b = binary.AppendUvarint(b, v.appliedIndex)
	b = binary.AppendUvarint(b, uint64(len(v.sessions)))
	for _, s := range v.sessions {
		b = appendSession(b, s)
	}
	b = binary.AppendUvarint(b, uint64(v.keys.Size()))
	if _, err := w.Write(b); err != nil {
		return err
	}
	for k, val := range v.keys.All() {
		b = binfmt.AppendBytes(binfmt.AppendBytes(b[:0], k), val)
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := to.Write(binary.BigEndian.AppendUint32(nil, sum.Sum32()))
	return err
}

func appendSession(b []byte, s session) []byte {
	b = binfmt.AppendBytes(b, s.id)
	b = binary.AppendUvarint(b, s.seq)
	return appendResult(b, s.lastResult)
}

func appendResult(b []byte, r result) []byte {
	b = append(b, byte(r.code))
	b = binary.AppendVarint(b, r.number)
	b = binfmt.AppendBytes(b, r.text)
	b = binary.AppendUvarint(b, uint64(len(r.list)))
	for _, e := range r.list {
		b = appendResult(b, e)
	}
	return b
}

// loadSnapshot fills an empty state from a snapshot.
func (f *fsm) loadSnapshot(from io.Reader) error {
	r := &streamReader{r: bufio.NewReaderSize(from, 64<<10), sum: crc32.New(castagnoli)}
	head := r.readN(len(snapshotMagic) + 1)
	if r.err == nil && (string(head[:4]) != snapshotMagic || head[4] != snapshotVersion) {
		return fmt.Errorf("snapshot begins with %q, want %q and version %d", head, snapshotMagic, snapshotVersion)
	}
	f.appliedIndex = r.uvarint()
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		s := session{id: string(r.bytes(maxSessionIDBytes)), seq: r.uvarint()}
		s.lastResult = r.result(0)
		f.sessions.put(s)
	}
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		key := r.bytes(maxKeyBytes)
		f.keys.Set(key, string(r.bytes(maxValueBytes)))
	}
	want := r.sum.Sum32()
	got := r.readN(4)
	switch {
	case r.err != nil:
		return r.err
	case binary.BigEndian.Uint32(got) != want:
		return fmt.Errorf("checksum is %x, want %08x", got, want)
	}
	if _, err := r.r.ReadByte(); err != io.EOF {
		return errors.New("unexpected data after the checksum")
	}
	return nil
}

// A streamReader reads the values of a snapshot and computes their checksum. After the first error all values are
// empty.
type streamReader struct {
	r   *bufio.Reader
	sum hash.Hash32
	err error
}

func (r *streamReader) readN(n int) []byte {
	b := make([]byte, n)
	if r.err != nil {
		return b
	}
	if _, err := io.ReadFull(r.r, b); err != nil {
		r.err = fmt.Errorf("snapshot is truncated: %w", err)
	}
	r.sum.Write(b)
	return b
}

// ReadByte implements [io.ByteReader].
func (r *streamReader) ReadByte() (byte, error) {
	b, err := r.r.ReadByte()
	if err == nil {
		r.sum.Write([]byte{b})
	}
	return b, err
}

func (r *streamReader) uvarint() uint64 {
	if r.err != nil {
		return 0
	}
	v, err := binary.ReadUvarint(r)
	if err != nil {
		r.err = fmt.Errorf("snapshot is truncated: %w", err)
	}
	return v
}

func (r *streamReader) varint() int64 {
	u := r.uvarint()
	v := int64(u >> 1)
	if u&1 != 0 {
		v = ^v
	}
	return v
}

func (r *streamReader) bytes(maxBytes int) []byte {
	n := r.uvarint()
	if n > uint64(maxBytes) {
		r.err = errors.Join(r.err, fmt.Errorf("snapshot holds a string of %d bytes; the maximum is %d", n, maxBytes))
		return nil
	}
	return r.readN(int(n))
}

func (r *streamReader) result(depth int) result {
	if depth > 2 {
		r.err = errors.Join(r.err, errors.New("snapshot holds a result nested too deeply"))
		return result{}
	}
	v := result{code: resultCode(r.readN(1)[0]), number: r.varint(), text: string(r.bytes(maxValueBytes))}
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		v.list = append(v.list, r.result(depth+1))
	}
	return v
}
