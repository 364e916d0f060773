package disk

import (
	"bytes"
	"fmt"
)

// A canaryFiles value holds the contents of a canary's files after a power loss, and what was written to them.
type canaryFiles struct {
	log, block     []byte
	ringRecords    int64 // the number of records that fit into the log
	syncedRecords  int64 // the number of records whose fsync has returned
	writtenRecords int64 // the number of records written; the last may not be synced
	blockWrites    int64 // the number of writes to the block file; the last may be incomplete
}

// A canaryResult describes which of a canary's data survived a power loss.
type canaryResult struct {
	WritesFailed      bool // whether the disk stopped accepting writes
	SyncedBytes       int64
	SyncedLostBytes   int64 // the number of bytes that were fsynced but are missing
	UnsyncedKeptBytes int64 // the number of bytes that were not fsynced but survived
	KeptPrefixBytes   int64 // the number of bytes of the last block write that survived
	// Torn is set if the block holds exactly the last version up to KeptPrefixBytes, and the previous version after it.
	Torn         bool
	TailMismatch string // what is wrong with the file for "tail: zeros", or ""
}

// canaryTearOffset returns how many bytes of a write to the block file should survive a torn write.
func canaryTearOffset(keptFraction float64) int64 {
	if keptFraction == 0 {
		return 0
	}
	return max(int64(keptFraction*canaryBlockBytes)/sectorBytes, 1) * sectorBytes
}

// compare compares the files with what was written.
func (f canaryFiles) compare() canaryResult {
	r := canaryResult{SyncedBytes: canaryBlockBytes}
	for i := max(f.writtenRecords-f.ringRecords, 0); i < f.syncedRecords; i++ {
		r.SyncedBytes += canaryRecordBytes
		offset := min(i%f.ringRecords*canaryRecordBytes, int64(len(f.log)))
		if !bytes.HasPrefix(f.log[offset:], canaryRecord(i)) {
			r.SyncedLostBytes += canaryRecordBytes
		}
	}
	if len(f.block) < canaryBlockBytes {
		r.SyncedLostBytes += int64(canaryBlockBytes - len(f.block))
		return r
	}

	durable := canaryBlock(0)
	for at := 0; at < canaryBlockBytes; at += sectorBytes {
		if !bytes.Equal(f.block[at:at+sectorBytes], durable[at:at+sectorBytes]) {
			r.UnsyncedKeptBytes += sectorBytes
		}
	}

	// The last write to the block may not have reached the disk at all, so also compare with the previous write.
	for version := f.blockWrites; version >= max(f.blockWrites-1, 1); version-- {
		if kept, torn := f.findTear(version); torn {
			r.KeptPrefixBytes = kept
			r.Torn = true
		}
	}
	return r
}

// findTear reports whether the block holds only a prefix of a version, followed by the rest of the previous version.
func (f canaryFiles) findTear(version int64) (keptBytes int64, torn bool) {
	written := canaryBlock(version)
	for at := int64(0); at < canaryBlockBytes; at += sectorBytes {
		if !bytes.Equal(f.block[at:at+sectorBytes], written[at:at+sectorBytes]) {
			return at, bytes.Equal(f.block[at:canaryBlockBytes], canaryBlock(version - 1)[at:])
		}
	}
	return 0, false
}

// describeTailMismatch returns "" if the appended part of a canary's third file consists of keptBytes bytes of the
// written data, followed by zeros. Otherwise it describes the file.
func describeTailMismatch(got []byte, keptBytes int64) string {
	want := tailContent()
	clear(want[tailStartOffset+keptBytes:])
	if bytes.Equal(got, want) {
		return ""
	}

	data := len(bytes.TrimRight(got, "\x00"))
	return fmt.Sprintf("a canary file has %d bytes of data and %d zeros (requested %d and %d)",
		data, len(got)-data, tailStartOffset+keptBytes, canaryBlockBytes-keptBytes)
}
