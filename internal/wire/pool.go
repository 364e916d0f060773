package wire

// bufferSizes are the capacities of the frames' buffers. A frame counts against the engine's limit with its whole
// buffer, so each size is only about twice the previous one.
var bufferSizes = [...]int{256, 512, 1 << 10, 2 << 10, 4 << 10, 8 << 10, 16 << 10, 32 << 10, maxFrameSize}

// maxUnusableBytes is how much a pool keeps in free buffers of other sizes while it allocates new buffers.
const maxUnusableBytes = 128 << 20

// A bufferPool reuses buffers, because the link emulator collects garbage only as a last resort.
type bufferPool struct {
	free      [len(bufferSizes)][][]byte
	freeBytes int
}

func (p *bufferPool) get(n int) []byte {
	class := sizeClass(n)
	free := p.free[class]
	if len(free) == 0 {
		if p.freeBytes > maxUnusableBytes {
			*p = bufferPool{}
		}
		return make([]byte, n, bufferSizes[class])
	}

	b := free[len(free)-1]
	p.free[class] = free[:len(free)-1]
	p.freeBytes -= cap(b)
	return b[:n]
}

func (p *bufferPool) put(b []byte) {
	if class := sizeClass(cap(b)); cap(b) == bufferSizes[class] {
		p.free[class] = append(p.free[class], b)
		p.freeBytes += cap(b)
	}
}

// sizeClass returns the index in bufferSizes of the smallest buffer for a frame of n bytes.
func sizeClass(n int) int {
	class := 0
	for class < len(bufferSizes)-1 && bufferSizes[class] < n {
		class++
	}
	return class
}
