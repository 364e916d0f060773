package logstore

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/binfmt"
)

// These constants describe raft-wal's segment format (see segment/format.go there). A segment is a header followed by
// frames that are padded to multiples of 8 bytes. A commit frame holds the checksum of all bytes since the previous
// commit, or since the start of the file.
const (
	segmentMagic      = 0x58eb6b0d
	segmentHeaderSize = 32
	frameHeaderSize   = 8

	frameEntry  = 1
	frameIndex  = 2
	frameCommit = 3
)

// ReadSegment reads the WAL segment file name from the offset from. It calls each for every command entry in the
// complete commits, and returns the offset at which the last of these commits ends.
func ReadSegment(name string, from int64, each func([]byte)) (end int64, err error) {
	f, err := os.Open(name)
	if err != nil {
		return from, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return from, err
	}
	return readCommits(f, from, info.Size(), func(entry []byte) error { return decodeCommand(entry, each) })
}

// readCommits calls each for every entry in the complete commits between the offsets from and size. from must be the
// start of a commit. It returns the offset at which the last complete commit ends. The bytes after that offset are
// either not written yet or were being written when the machine lost power.
func readCommits(f io.ReaderAt, from, size int64, each func(entry []byte) error) (end int64, err error) {
	in := bufio.NewReaderSize(io.NewSectionReader(f, from, size-from), 256<<10)
	var batch []byte
	var readErr error
	take := func(n int) (ok bool) {
		at := len(batch)
		batch = append(batch, make([]byte, n)...)
		_, err := io.ReadFull(in, batch[at:])
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			readErr = err // an I/O error must not be mistaken for the end of the log
		}
		return err == nil
	}
	if from == 0 && (!take(segmentHeaderSize) || binary.LittleEndian.Uint32(batch) != segmentMagic) {
		return 0, readErr // the segment has no header yet
	}
	var entries [][2]int // start and end offsets of the entries in batch
	for {
		at := len(batch)
		if !take(frameHeaderSize) {
			return from, readErr
		}
		kind, number := batch[at], binary.LittleEndian.Uint32(batch[at+4:])
		switch kind {
		case frameEntry, frameIndex:
			if int64(number) > size-from || !take(int(number+7)&^7) {
				return from, readErr
			}
			if kind == frameEntry {
				entries = append(entries, [2]int{at + frameHeaderSize, at + frameHeaderSize + int(number)})
			}
		case frameCommit:
			if crc32.Checksum(batch[:at], castagnoli) != number {
				return from, nil
			}
			for _, e := range entries {
				if err := each(batch[e[0]:e[1]]); err != nil {
					return from, err
				}
			}
			from += int64(len(batch))
			batch = batch[:0]
			entries = entries[:0]
		default:
			return from, nil
		}
	}
}

// decodeCommand decodes raft-wal's record of an entry and, if the entry is a command, passes its data to each.
func decodeCommand(record []byte, each func([]byte)) error {
	r := binfmt.Reader{Rest: record}
	r.Uvarint() // skip the entry's index
	r.Uvarint() // skip the entry's term
	kind := raft.LogType(r.Uvarint())
	data := r.Bytes()
	if r.Truncated {
		return binfmt.ErrTruncated
	}
	if kind == raft.LogCommand {
		each(data)
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
