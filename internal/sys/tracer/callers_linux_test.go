package tracer

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// This file is a test program whose functions are delayed. Their arguments exist only in registers, so a call returns a
// wrong result if the tracer loses a register or hides it from the garbage collector.

type operand [64]int

//go:noinline
func newOperand(value int) *operand { return &operand{7: value} }

//go:noinline
func leafFunction(a, b *operand, factor float64) int { return int(float64(a[7]+b[7]) * factor) }

//go:noinline
func growingFunction(onHeap, onStack *operand, factor float64) int {
	var large [8]operand // makes a new goroutine's stack grow, after which the function starts again
	large[onHeap[0]] = *onStack
	return leafFunction(onHeap, &large[0], factor)
}

//go:noinline
func newClosure(captured *operand) func(int) int {
	return func(n int) int {
		onStack := operand{7: n}
		return growingFunction(captured, &onStack, 1.5)
	}
}

const callsPerRound = 8

// callersMain prints a number in reply to each command.
func callersMain() {
	var running sync.WaitGroup
	var correct int64
	start := func() int64 {
		for i := 0; i < callsPerRound; i++ {
			running.Add(1)
			go func(i int) {
				defer running.Done()
				if newClosure(newOperand(i))(3*i) == 6*i {
					atomic.AddInt64(&correct, 1)
				}
			}(i)
		}
		return 0
	}
	join := func() int64 {
		running.Wait()
		return atomic.SwapInt64(&correct, 0)
	}

	commands := map[string]func() int64{
		"start": start,
		"join":  join,
		"gc": func() int64 {
			runtime.GC()
			runtime.GC()
			return 0
		},
		"one-cpu":  func() int64 { return int64(runtime.GOMAXPROCS(1)) },
		"finished": func() int64 { return atomic.LoadInt64(&correct) },
		"now":      func() int64 { return time.Now().Unix() },
		"time": func() int64 {
			began := time.Now()
			newClosure(newOperand(0))(0)
			return int64(time.Since(began))
		},
	}
	for command := ""; ; fmt.Println(commands[command]()) {
		if _, err := fmt.Scan(&command); err != nil {
			return
		}
	}
}
