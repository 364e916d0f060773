// Command calls waits for a byte on its input, and then calls each of its functions three times, on new stacks.
package main

import "syscall"

var sink int

//go:noinline
func leaf(b []byte) { sink += len(b) }

//go:noinline
func fill(b []byte) { b[0]++ }

//go:noinline
func small() {
	var b [3 << 10]byte
	fill(b[:])
}

//go:noinline
func large() {
	var b [64 << 10]byte
	fill(b[:])
}

//go:noinline
func never() { sink++ }

//go:noinline
func generic[T any](T) { sink++ }

func inlined() { sink++ }

type value struct{ a, b int }

//go:noinline
func (v value) Wrapped() { sink += v.a }

func (v value) Tiny() { sink += v.b }

var (
	methods interface {
		Wrapped()
		Tiny()
	} = &value{}
	indirect = []func(){inlined, never}
	instance = generic[string]
)

func main() {
	syscall.Write(1, []byte{0})
	syscall.Read(0, []byte{0})
	done := make(chan bool)
	for i := 0; i < 3; i++ {
		go func() {
			small()
			large()
			leaf(nil)
			methods.Wrapped()
			methods.Tiny()
			done <- true
		}()
		<-done
	}
	generic(1)
	generic(1.5)
	instance("")
	inlined()
	inlined()
	indirect[0]()
}
