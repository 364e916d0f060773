package history

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestSequenceReturnsItsOperationsInOrderAfterSpilling(t *testing.T) {
	opAt := func(i int) *Op {
		return &Op{
			ID:      int64(i),
			Client:  i%7 - 3,
			Key:     fmt.Sprint(i % 5),
			Kind:    CAS,
			Value:   new(strings.Repeat("x", 1000) + fmt.Sprint(i)),
			Blind:   i%2 == 0,
			Outcome: OK,
			Call:    int64(i) - 2,
			Return:  int64(i),
		}
	}
	const n = 3 * maxInMemoryBytes / 1000
	var s Sequence
	for i := range n {
		s.Add(opAt(i))
	}

	count := 0
	for op, i := range s.All {
		if i != count || !reflect.DeepEqual(op, opAt(i)) {
			t.Fatalf("operation %d has index %d and is %+v", count, i, op)
		}
		count++
	}
	if err := s.Close(); err != nil || count != n || s.Len() != n {
		t.Errorf("%d operations, length %d, error %v; want %d", count, s.Len(), err, n)
	}
}
