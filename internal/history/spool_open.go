package history

import (
	"errors"
	"iter"
	"os"
)

// ReadOpenSpool is like [ReadSpool] for the spool at path, which its recorder has flushed but not ended. It stops
// silently at the end of the last whole block.
func ReadOpenSpool(path string) iter.Seq2[Op, error] {
	return func(yield func(Op, error) bool) {
		f, err := os.Open(path)
		if err != nil {
			yield(Op{}, err)
			return
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			yield(Op{}, err)
			return
		}
		for op, err := range ReadSpool(f, info.Size()) {
			if errors.Is(err, ErrTruncated) || !yield(op, err) {
				return
			}
		}
	}
}
