package telemetry

import (
	"os"
	"sync"

	"brownout/internal/run"
	"brownout/internal/sys/syscalls"
)

// dependsOnFD marks system calls, such as read, whose metric depends on whether the descriptor is a file or a socket.
const dependsOnFD = "?"

// syscallClasses maps the number of a system call to its class.
var syscallClasses = syscalls.Classes()

// metricByClass maps a class of system calls to the metric that counts the threads waiting in such a call.
var metricByClass = map[syscalls.Class]string{
	syscalls.Sync:        run.ThreadsInFsync,
	syscalls.Writeback:   run.ThreadsInFsync, // a thread that blocks in this call waits for the disk
	syscalls.Read:        dependsOnFD,
	syscalls.Write:       dependsOnFD,
	syscalls.File:        run.ThreadsInFileCall,
	syscalls.Metadata:    run.ThreadsInFileCall,
	syscalls.Futex:       run.ThreadsInFutex,
	syscalls.FutexVector: run.ThreadsInFutex,
	syscalls.Epoll:       run.ThreadsInPoll,
	syscalls.Poll:        run.ThreadsInPoll,
	syscalls.AsyncIO:     run.ThreadsInPoll,
	syscalls.Receive:     run.ThreadsInSocketCall,
	syscalls.Sendto:      run.ThreadsInSocketCall,
	syscalls.Sendmsg:     run.ThreadsInSocketCall,
}

// canReadThreadSyscalls reports whether the kernel exposes the system call that a thread waits in, and the call numbers
// of this architecture are known.
var canReadThreadSyscalls = sync.OnceValue(func() bool {
	_, err := os.ReadFile("/proc/self/syscall")
	return err == nil && len(syscallClasses) > 0
})
