package kvserver

import "syscall"

// touchSignalStack makes the kernel allocate the calling thread's signal stack. A process is killed if it has no memory
// for that stack when its first signal arrives. The Go runtime uses SIGURG itself, and ignores a spurious one.
func touchSignalStack() {
	_ = syscall.Tgkill(syscall.Getpid(), syscall.Gettid(), syscall.SIGURG) // only a precaution
}
