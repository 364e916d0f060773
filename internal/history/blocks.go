package history

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"runtime"
	"unsafe"
)

// JSON lines files are decoded in parallel, in blocks of whole lines, because decoding is slower than reading.

// lineBlockBytes is the target size of a block in bytes. A block grows beyond it to hold a longer line.
const lineBlockBytes = 64 << 10

// A lineBlock holds a sequence of whole lines of a file, and the operations decoded from them.
type lineBlock struct {
	text      []byte
	ops       []Op
	opLines   []int32 // for each operation, the index of its line in the block
	lineCount int32   // the number of lines decoded

	decodeErr  error    // the error from decoding the line after the last operation in ops
	readErr    error    // the error from reading the input after this block
	valueSlots []string // reused storage for the strings that the value pointers in ops point to
	done       chan struct{}
}

// decodeBlocks yields the decoded blocks of a file in order. A block's contents are valid until the next block is
// yielded. If borrow is set, the operations' strings point into the block instead of being copied.
func decodeBlocks(r io.Reader, borrow bool) iter.Seq[*lineBlock] {
	return func(yield func(*lineBlock) bool) {
		workers := runtime.GOMAXPROCS(0)
		free := make(chan *lineBlock, workers+1)
		for range cap(free) {
			free <- &lineBlock{}
		}
		todo := make(chan *lineBlock, cap(free))
		ordered := make(chan *lineBlock, cap(free))
		stop := make(chan struct{})
		defer close(stop) // do not wait for the reading goroutine, whose Read may block forever
		go func() {
			defer close(ordered)
			defer close(todo)
			s := blockSplitter{r: r}
			for more := true; more; {
				var b *lineBlock
				select {
				case b = <-free:
				case <-stop:
					return
				}
				b.done = make(chan struct{})
				more = s.next(b)
				todo <- b
				ordered <- b
			}
		}()
		for range workers {
			go func() {
				d := lineDecoder{pool: stringPool{borrow: borrow}}
				for b := range todo {
					b.decode(&d)
					close(b.done)
				}
			}()
		}
		for b := range ordered {
			<-b.done
			if !yield(b) {
				return
			}
			free <- b
		}
	}
}

// A blockSplitter cuts a file into blocks of whole lines.
type blockSplitter struct {
	r    io.Reader
	rest []byte // the incomplete line at the end of the previous read
}

// next fills b with the next lines. It reports false if b is the last block.
func (s *blockSplitter) next(b *lineBlock) (more bool) {
	b.decodeErr = nil
	b.readErr = nil
	b.text = append(b.text[:0], s.rest...)
	s.rest = s.rest[:0]
	for {
		if cap(b.text)-len(b.text) < lineBlockBytes/2 {
			b.text = append(make([]byte, 0, 2*cap(b.text)+lineBlockBytes), b.text...)
		}
		n, err := s.r.Read(b.text[len(b.text):cap(b.text)])
		old := len(b.text)
		b.text = b.text[:old+n]
		switch {
		case err == io.EOF:
			return false
		case err != nil:
			b.readErr = fmt.Errorf("read: %w", err)
			return false
		case len(b.text) < lineBlockBytes:
			continue
		}
		if end := bytes.LastIndexByte(b.text, '\n') + 1; end > 0 {
			s.rest = append(s.rest, b.text[end:]...)
			b.text = b.text[:end]
			return true
		}
		if len(b.text) > MaxLineBytes {
			return false // decode will report that this line is too long
		}
	}
}

// decode parses the block's lines, up to the first error.
func (b *lineBlock) decode(d *lineDecoder) {
	b.ops = b.ops[:0]
	b.opLines = b.opLines[:0]
	b.lineCount = 0
	if d.pool.borrow {
		if b.valueSlots == nil {
			// Allocate two values for each 64 bytes of input. That is usually enough, because a line is longer than 64
			// bytes and rarely has more than two values.
			b.valueSlots = make([]string, lineBlockBytes/32)
		}
		d.pool.freeSlots = b.valueSlots
	}
	for text := b.text; len(text) > 0; b.lineCount++ {
		line, rest, whole := bytes.Cut(text, []byte("\n"))
		text = rest
		if len(line) > MaxLineBytes {
			b.decodeErr = errLineTooLong
			return
		}
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		b.ops = append(b.ops, Op{})
		// unsafe.String is safe here: the decoder copies every string that it keeps, unless the caller has asked for
		// strings that point into the block.
		if err := d.decodeInto(&b.ops[len(b.ops)-1], unsafe.String(&line[0], len(line))); err != nil {
			b.ops = b.ops[:len(b.ops)-1]
			b.decodeErr = annotateTruncation(err, line, !whole)
			return
		}
		b.opLines = append(b.opLines, b.lineCount)
	}
}
