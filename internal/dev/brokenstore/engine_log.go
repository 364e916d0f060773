package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// A segment begins with segmentHeader. Each change is then one frame: the key, keySeparator and the value.
const (
	segmentHeader = "brokenstore log 1\n"
	keySeparator  = "\x00"
)

func (e *engine) segmentPath(number int) string {
	return e.path(fmt.Sprintf("%s/%06d.log", walDir, number))
}

func (e *engine) appendToLog(key, value string) error {
	return writeAndSync(e.segment, encodeFrame([]byte(key+keySeparator+value)))
}

// startSegment creates a segment and makes it the last one.
func (e *engine) startSegment(number int) error {
	if err := writeFile(e.segmentPath(number), []byte(segmentHeader)); err != nil {
		return err
	}
	if !e.isOn("segment-name-not-synced") {
		if err := syncDir(e.path(walDir)); err != nil {
			return err
		}
	}
	e.segmentWrites = 0
	return e.openSegment(number)
}

// openSegment directs later changes to the end of an existing segment.
func (e *engine) openSegment(number int) (err error) {
	if e.segment != nil {
		e.segment.Close() // all of its writes are synced
	}
	e.segmentNumber = number
	e.segment, err = os.OpenFile(e.segmentPath(number), os.O_WRONLY|os.O_APPEND, 0)
	return err
}

// recoverLog replays the segments that the tables do not cover, and prepares the last one for further changes.
func (e *engine) recoverLog() error {
	var data []byte // the contents of the last segment so far
	validSize := 0
	next := e.manifest.FirstSegment
	for ; ; next++ {
		contents, err := os.ReadFile(e.segmentPath(next))
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return err
		}
		data = contents
		if validSize, err = e.replaySegment(data); err != nil {
			return fmt.Errorf("replay %s: %w", e.segmentPath(next), err)
		}
	}
	if next == e.manifest.FirstSegment {
		return e.startSegment(next)
	}
	if validSize == 0 {
		return e.startSegment(next - 1)
	}
	if validSize < len(data) && e.isOn("keeps-torn-tail") {
		validSize = len(data)
	}
	return e.rewriteSegment(next-1, data[:validSize])
}

// replaySegment applies a segment's changes up to the first one that a crash left incomplete. It returns the size of
// the valid part, which is 0 if the header is incomplete.
func (e *engine) replaySegment(data []byte) (validSize int, err error) {
	e.segmentWrites = 0
	if !bytes.HasPrefix(data, []byte(segmentHeader)) {
		if e.isOn("empty-segment-is-fatal") {
			return 0, errors.New("the segment has no header")
		}
		return 0, nil
	}
	validSize = len(segmentHeader)
	for validSize < len(data) {
		payload, err := decodeFrame(data[validSize:])
		switch {
		case errors.Is(err, errPartialFrame) && e.isOn("torn-tail-is-fatal"):
			return 0, err
		case errors.Is(err, errBadChecksum) && e.isOn("ignores-checksums"):
		case err != nil:
			return validSize, nil
		}
		key, value, _ := strings.Cut(string(payload), keySeparator)
		e.apply(key, value)
		validSize += frameHeaderSize + len(payload)
	}
	return validSize, nil
}

// rewriteSegment replaces the last segment with its valid part. To truncate and sync it would not be enough: after a
// failed fsync, the page cache can hold changes that no later fsync writes to the disk.
func (e *engine) rewriteSegment(number int, data []byte) error {
	write := replaceFile
	if e.isOn("recovers-in-place") {
		write = writeFile
	}
	if err := write(e.segmentPath(number), data); err != nil {
		return err
	}
	return e.openSegment(number)
}
