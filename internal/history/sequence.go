package history

// A Sequence keeps operations in their order, in constant memory. Like a [Store], it spills them to a temporary file.
// The zero value is an empty sequence.
type Sequence struct {
	spill spillBuffer
	part  Part
	pool  stringPool
}

// Add stores the next operation. It does not retain op.
func (s *Sequence) Add(op *Op) {
	s.part.spill = &s.spill
	s.part.add(op, s.part.n, &s.pool)
}

// Len returns the number of operations.
func (s *Sequence) Len() int { return s.part.n }

// All yields each operation with its index. Each iteration overwrites the yielded operation, but not its values.
func (s *Sequence) All(yield func(*Op, int) bool) { s.part.records(yield) }

// Close releases the temporary file. It returns an error if a read of that file failed, and so missed operations.
func (s *Sequence) Close() error { return s.spill.close() }
