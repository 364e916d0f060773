//go:build !amd64 && !arm64

package tracepoint

import "errors"

var calls map[class][]int

func (k *kernel) registers() (number int16, args [4]int16) {
	k.err = errors.New("the system calls of this architecture are unknown")
	return 0, args
}
