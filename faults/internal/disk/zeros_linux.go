package disk

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"brownout/faults/internal/fault"
)

// zeroesTail reports whether the fault parameters d have "tail: zeros". Files then keep their size after a power loss,
// and their lost end reads as zeros.
func zeroesTail(d fault.Dose) bool { return d.String("tail") == "zeros" }

// tailStartOffset is the offset at which the unsynced append to a canary's third file begins. It is a multiple of the
// page size, because FUSE splits a write that begins inside a page.
const tailStartOffset = 64 << 10

// tailContent returns the contents of a canary's third file: an fsynced start, and a block that is appended without an
// fsync.
func tailContent() []byte { return bytes.Repeat([]byte{0xa5}, tailStartOffset+canaryBlockBytes) }

func (c *canary) writeTail() error {
	if c.tailPath == "" {
		return nil
	}
	_ = os.Remove(c.tailPath) // start afresh: an earlier power loss may have made the file's size durable
	f, err := overwriteDurably(c.tailPath, tailContent()[:tailStartOffset], 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(tailContent()[tailStartOffset:], tailStartOffset)
	return errors.Join(err, f.Close())
}

// checkTail returns an error unless the appended part of the canary's third file consists of keptBytes bytes of the
// written data, followed by zeros.
func (c *canary) checkTail(keptBytes int64) error {
	if c.tailPath == "" {
		return nil
	}
	want := tailContent()
	clear(want[tailStartOffset+keptBytes:])
	got, err := os.ReadFile(c.tailPath)
	if err != nil || bytes.Equal(got, want) {
		return err
	}
	data := len(bytes.TrimRight(got, "\x00"))
	return fmt.Errorf("a canary file has %d bytes of data and %d zeros (requested %d and %d)",
		data, len(got)-data, tailStartOffset+keptBytes, canaryBlockBytes-keptBytes)
}
