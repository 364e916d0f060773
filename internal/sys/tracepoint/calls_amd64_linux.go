//go:build amd64

package tracepoint

import "golang.org/x/sys/unix"

var oldFileCalls = []int{
	unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_RENAME, unix.SYS_UNLINK, unix.SYS_MKDIR, unix.SYS_RMDIR, unix.SYS_LINK,
}

// registers returns the offsets in pt_regs of a system call's number and first four arguments.
func (k *kernel) registers() (number int16, args [4]int16) {
	args = [4]int16{k.at("pt_regs.di"), k.at("pt_regs.si"), k.at("pt_regs.dx"), k.at("pt_regs.r10")}
	return k.at("pt_regs.orig_ax"), args
}
