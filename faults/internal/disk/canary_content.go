package disk

import (
	"bytes"
	"encoding/binary"
)

const (
	canaryRecordBytes = 256
	canaryBlockBytes  = 32 << 10
	sectorBytes       = 512
)

// canaryRecord returns the contents of the i-th log record.
func canaryRecord(i int64) []byte {
	b := bytes.Repeat([]byte{byte(i%255 + 1)}, canaryRecordBytes)
	binary.BigEndian.PutUint64(b, uint64(i))
	return b
}

// canaryBlock returns the i-th contents of the block file. Only version 0 is durable. Every sector starts with i.
func canaryBlock(i int64) []byte {
	const numberBytes = 8
	b := make([]byte, 0, canaryBlockBytes)
	for sector := range canaryBlockBytes / sectorBytes {
		b = binary.BigEndian.AppendUint64(b, uint64(i))
		b = append(b, bytes.Repeat([]byte{byte(i) ^ byte(sector)}, sectorBytes-numberBytes)...)
	}
	return b
}

// tailStartOffset is the offset at which the unsynced append to a canary's third file begins. It is a multiple of the
// page size, because FUSE splits a write that begins inside a page.
const tailStartOffset = 64 << 10

// tailContent returns the contents of a canary's third file: an fsynced start, and a block that is appended without an
// fsync.
func tailContent() []byte { return bytes.Repeat([]byte{0xa5}, tailStartOffset+canaryBlockBytes) }
