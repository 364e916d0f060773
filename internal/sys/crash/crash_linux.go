package crash

import (
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// stackFileName is the name of the memfd that receives crash stack traces.
const stackFileName = "brownout-crash"

// stackFD is the descriptor of the file that receives crash stack traces. Helper processes and the re-executed program
// inherit the descriptor, and compute the same number from the hard limit of open files.
var stackFD = func() int {
	limit := syscall.Rlimit{Max: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // cannot fail for a valid resource
	// the Go runtime sets the soft limit to one below the hard limit
	return int(min(1000, limit.Max-2))
}()

// A reexecArgs describes how to re-execute this program after a crash. The arguments of execve are prepared in advance,
// because a signal handler cannot allocate.
//
// recover catches neither panics in other goroutines nor fatal errors, and a supervising parent process would have to
// relay signals and job control. Instead, this package configures the runtime to end a crash with SIGABRT, and the
// signal handler re-executes the program. The process keeps its pid and its standard files, and chooses its exit code.
type reexecArgs struct {
	path      *byte
	argv, env []*byte
	exitCode  uintptr
}

var currentReexecArgs atomic.Pointer[reexecArgs]

// ReexecOnCrash makes a panic or fatal error in any goroutine re-execute this program with args and env, or exit with
// code if that fails. A later call replaces these settings. Calls must not be concurrent.
func ReexecOnCrash(code int, args, env []string) error {
	s := &reexecArgs{path: unsafe.StringData("/proc/self/exe\x00"), exitCode: uintptr(code)}
	var err error
	if s.argv, err = syscall.SlicePtrFromStrings(append([]string{os.Args[0]}, args...)); err != nil {
		return err
	}
	if s.env, err = syscall.SlicePtrFromStrings(env); err != nil {
		return err
	}
	if currentReexecArgs.Swap(s) != nil {
		return nil
	}
	var action sigaction
	if err := swapAbortAction(nil, &action); err != nil {
		return err
	}
	action.handler = reflect.ValueOf(onAbort).Pointer()
	action.mask = 0 // block no signals, since the re-executed program inherits the mask
	if err := swapAbortAction(&action, nil); err != nil {
		return err
	}
	debug.SetTraceback("crash")
	return nil
}

// sigaction is the kernel's struct sigaction, with the layout that it has on amd64 and arm64.
type sigaction struct{ handler, flags, restorer, mask uintptr }

func swapAbortAction(set, old *sigaction) error {
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGABRT), uintptr(unsafe.Pointer(set)),
		uintptr(unsafe.Pointer(old)), unsafe.Sizeof(set.mask), 0, 0)
	if errno != 0 {
		return os.NewSyscallError("rt_sigaction", errno)
	}
	return nil
}

var ignoreSignalAction = sigaction{handler: 1} // SIG_IGN

// onAbort is the SIGABRT handler, which re-executes the program. It runs on the signal stack after the Go runtime has
// stopped, so it may only make raw system calls.
//
//go:nosplit
//go:norace
//go:nocheckptr
func onAbort() {
	s := *(**reexecArgs)(unsafe.Pointer(&currentReexecArgs)) // read the pointer directly, since Load would call the race detector
	// After a fatal signal, the runtime passes SIGQUIT among its threads. Ignore SIGQUIT, because a pending one would
	// kill the re-executed program.
	_, _, _ = syscall.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(unix.SIGQUIT),
		uintptr(unsafe.Pointer(&ignoreSignalAction)), 0,
		unsafe.Sizeof(ignoreSignalAction.mask), 0, 0)
	_, _, _ = syscall.RawSyscall(unix.SYS_EXECVE, uintptr(unsafe.Pointer(s.path)), uintptr(unsafe.Pointer(&s.argv[0])),
		uintptr(unsafe.Pointer(&s.env[0])))
	_, _, _ = syscall.RawSyscall(unix.SYS_EXIT_GROUP, s.exitCode, 0, 0)
}

// CollectStacks starts recording the crash stack traces of this process and of each child that calls [ReportToParent].
func CollectStacks() error {
	if _, err := unix.FcntlInt(uintptr(stackFD), unix.F_GETFD, 0); err == nil && !isCollecting() {
		return fmt.Errorf("file descriptor %d is in use", stackFD)
	}
	fd, err := unix.MemfdCreate(stackFileName, unix.MFD_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), stackFileName)
	defer f.Close()
	if err := unix.Dup3(fd, stackFD, 0); err != nil {
		return os.NewSyscallError("dup3", err)
	}
	return debug.SetCrashOutput(f, debug.CrashOptions{})
}

var stackPath = fmt.Sprint("/proc/self/fd/", stackFD)

func isCollecting() bool {
	name, _ := os.Readlink(stackPath)
	return name == "/memfd:"+stackFileName+" (deleted)"
}

// ReportToParent sends this process's crash stack trace to its parent, if the parent has called [CollectStacks]. This
// process's own children do not inherit the file.
func ReportToParent() {
	if isCollecting() {
		f := os.NewFile(uintptr(stackFD), stackFileName)
		_ = debug.SetCrashOutput(f, debug.CrashOptions{}) // on failure, the stack trace still goes to standard error
		f.Close()
	}
}

// Stacks returns the stack traces that were recorded since [CollectStacks]. It also works after [ReexecOnCrash] has
// re-executed the program.
func Stacks() string {
	if !isCollecting() {
		return ""
	}
	text, _ := os.ReadFile(stackPath) // reading an in-memory file is not expected to fail
	return string(text)
}
