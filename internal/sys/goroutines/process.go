package goroutines

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
)

const (
	maxGoroutines = 1 << 20
	maxStackBytes = 64 << 10 // the outer frames of a larger stack are not read
	maxFrames     = 128
	maxStacks     = 4096 // number of distinct stacks that a [Process] caches
	// batchSize is the number of goroutines that are read with one system call. A wait that ends between the reads of a
	// goroutine and of its stack is missed, and small batches keep that time to some tens of microseconds.
	batchSize = 8
)

// A Process reads the goroutines of one process. It is not safe for concurrent use.
type Process struct {
	memory   memory
	layout   layout
	listAddr uint64 // address of runtime.allgs
	listed   uint64 // number of elements of the list that ListNew has returned
	// functionsAt returns the functions at an address of the process, innermost first, and whether it is Go code.
	functionsAt func(addr uint64) ([]string, bool)
	stacks      map[string]*Stack // by their return addresses; nil if those are invalid

	// The remaining fields are buffers that are reused.
	buffer      []byte
	regions     []region
	returnAddrs []byte
	frameEnds   []uint64
}

// ListNew returns the addresses of the g structures that the process has created since the last call, oldest first.
func (p *Process) ListNew() ([]uint64, error) {
	var slice, again [16]byte // pointer and length
	if err := p.memory(region{p.listAddr, slice[:]}); err != nil {
		return nil, err
	}
	length := wordAt(slice[:], 8)
	if length > maxGoroutines {
		return nil, fmt.Errorf("it has more than %d goroutines", maxGoroutines)
	}
	if length <= p.listed {
		return nil, nil
	}
	data := make([]byte, 8*(length-p.listed))
	err := p.memory(region{wordAt(slice[:], 0) + 8*p.listed, data}, region{p.listAddr, again[:]})
	if err != nil || wordAt(again[:], 0) != wordAt(slice[:], 0) {
		return nil, err // the runtime has moved the list, so the next call reads it again
	}
	var addrs []uint64
	for word := range slices.Chunk(data, 8) {
		if wordAt(word, 0) == 0 { // the runtime has stored the length, but not yet the element
			break
		}
		addrs = append(addrs, wordAt(word, 0))
	}
	p.listed += uint64(len(addrs))
	return addrs, nil
}

// Update reads the current state of the goroutines. It reads a stack only if its goroutine has run since the last
// update.
func (p *Process) Update(goroutines []*Goroutine) error {
	for batch := range slices.Chunk(goroutines, batchSize) {
		parked, err := p.updateHeaders(batch)
		if err != nil {
			return err
		}
		if err := p.updateStacks(parked); err != nil {
			return err
		}
	}
	return nil
}

// updateHeaders reads the g structures, and returns the parked goroutines whose stacks must be read.
func (p *Process) updateHeaders(batch []*Goroutine) (parked []*Goroutine, err error) {
	p.resetRegions()
	for _, g := range batch {
		p.addRegion(g.Addr, p.layout.size)
	}
	if err := p.memory(p.regions...); err != nil {
		return nil, err
	}
	for i, g := range batch {
		h := p.layout.parseHeader(p.regions[i].data)
		g.HasRun = g.header != header{} && (h.id != g.header.id || h.switches != g.header.switches)
		if h != g.header {
			g.Stack = nil
		}
		g.header = h
		g.ID = h.id
		g.ParentID = h.parentID
		g.StackEnd = h.stackEnd
		if h.status == statusDead || h.status == statusDeadExtra {
			g.ID = 0
		}
		if g.Stack == nil && h.status == statusWaiting && h.sp != 0 && h.sp <= h.bp && h.bp < h.stackEnd {
			parked = append(parked, g)
		}
	}
	return parked, nil
}

// updateStacks reads the stacks of parked goroutines. It reads each g structure again after its stack, and discards the
// stack if the goroutine has run in the meantime.
func (p *Process) updateStacks(parked []*Goroutine) error {
	if len(parked) == 0 {
		return nil
	}
	p.resetRegions()
	for _, g := range parked {
		p.addRegion(g.header.sp, min(g.header.stackEnd-g.header.sp, maxStackBytes))
		p.addRegion(g.Addr, p.layout.size)
	}
	if err := p.memory(p.regions...); err != nil {
		return err
	}
	for i, g := range parked {
		if p.layout.parseHeader(p.regions[2*i+1].data) == g.header {
			p.unwind(g, p.regions[2*i].data)
		}
	}
	return nil
}

func (p *Process) resetRegions() {
	p.buffer = p.buffer[:0]
	p.regions = p.regions[:0]
}

func (p *Process) addRegion(addr, size uint64) {
	start := len(p.buffer)
	p.buffer = slices.Grow(p.buffer, int(size))[:start+int(size)]
	p.regions = append(p.regions, region{addr, p.buffer[start:]})
}

// unwind follows the frame pointers in stack, which is a copy of the goroutine's stack from its stack pointer upwards.
// It sets the goroutine's Stack and checksums.
func (p *Process) unwind(g *Goroutine, stack []byte) {
	h := g.header
	p.returnAddrs = binary.LittleEndian.AppendUint64(p.returnAddrs[:0], h.pc)
	p.frameEnds = append(p.frameEnds[:0], 0)
	// A frame ends with the caller's frame pointer and the return address.
	for at := h.bp - h.sp; at < uint64(len(stack)) && at+16 <= uint64(len(stack)) && len(p.frameEnds) < maxFrames; {
		p.returnAddrs = append(p.returnAddrs, stack[at+8:at+16]...)
		p.frameEnds = append(p.frameEnds, at+16)
		next := wordAt(stack, at) - h.sp
		if next <= at {
			break
		}
		at = next
	}
	stackOfAddrs, known := p.stacks[string(p.returnAddrs)]
	if !known {
		if len(p.stacks) >= maxStacks {
			clear(p.stacks)
		}
		stackOfAddrs = p.symbolize(p.returnAddrs)
		if stackOfAddrs != nil && h.waiting != 0 {
			stackOfAddrs.AwaitsTimer = p.awaitsTimer(h.waiting)
			if p.layout.parseHeader(p.memory.bytes(g.Addr, p.layout.size)) != h {
				return // the goroutine has run, so the channels may be those of another wait
			}
		}
		p.stacks[string(p.returnAddrs)] = stackOfAddrs
	}
	g.Stack = stackOfAddrs
	g.checksums = g.checksums[:0]
	var sum uint32
	end := p.frameEnds[len(p.frameEnds)-1]
	for _, start := range slices.Backward(p.frameEnds) {
		sum = crc32.Update(sum, crc32.IEEETable, stack[start:end])
		g.checksums = append(g.checksums, sum)
		end = start
	}
}

// symbolize returns the stack of the return addresses, which are given innermost first. It returns nil if none of them
// is in Go code.
func (p *Process) symbolize(returnAddrs []byte) *Stack {
	s := &Stack{}
	count := len(returnAddrs) / 8
	for i := range count {
		names, ok := p.functionsAt(wordAt(returnAddrs, uint64(8*i)) - 1) // the call precedes the return address
		if !ok {
			break // the callers are C code
		}
		for _, name := range names {
			s.Frames = append(s.Frames, name)
			s.depths = append(s.depths, count-1-i)
		}
	}
	if s.Frames == nil {
		return nil
	}
	slices.Reverse(s.Frames)
	slices.Reverse(s.depths)
	return s
}

// awaitsTimer returns [Stack.AwaitsTimer] for a goroutine's list of sudogs, which has one entry for each channel.
func (p *Process) awaitsTimer(sudog uint64) bool {
	// These are offsets in runtime.hchan. Go 1.23 inserted a field before the element type.
	const capacity, elemSize, oldElemType, elemType, channelBytes = 8, 24, 32, 40, 48
	isTime := func(typeAddr uint64) bool { return readStructFields(p.memory, typeAddr)["wall"] != structField{} }
	hasTimer := false
	for range 2 {
		channel := p.memory.bytes(p.memory.word(sudog+p.layout.sudogChannel), channelBytes)
		switch {
		case isTime(wordAt(channel, elemType)) || isTime(wordAt(channel, oldElemType)):
			hasTimer = true
		case wordAt(channel, capacity) != 0 || uint16(wordAt(channel, elemSize)) != 0:
			return false
		}
		sudog = p.memory.word(sudog + p.layout.sudogNext)
		if sudog == 0 {
			return hasTimer
		}
	}
	return false
}
