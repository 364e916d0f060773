//go:build arm64

package tracepoint

var oldFileCalls []int

// registers returns the offsets in pt_regs of a system call's number and first four arguments.
func (k *kernel) registers() (number int16, args [4]int16) {
	return k.at("pt_regs.syscallno"), [4]int16{0, 8, 16, 24}
}
