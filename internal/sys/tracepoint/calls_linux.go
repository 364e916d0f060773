package tracepoint

import "brownout/internal/sys/syscalls"

// A syscallClass is a class of system calls as the BPF programs number it. The values must match the CALL_ constants in
// c/task.h.
type syscallClass uint8

// Each constant corresponds to a [syscalls.Class]; see tracedClasses.
const (
	syncCall syscallClass = iota + 1
	readCall
	writeCall
	fileCall
	futexCall
	lockCall

	// The classes from here on are used only by [EventTracer]; [ThreadTracer] ignores them.
	metadataCall
	fcntlCall
	epollCall
	pollCall
	sleepCall
	childCall
	receiveCall
	sendtoCall
	sendmsgCall
)

// tracedClasses maps the classes of system calls that the BPF programs handle to their values in those programs.
var tracedClasses = map[syscalls.Class]syscallClass{
	syscalls.Sync:      syncCall,
	syscalls.Writeback: fileCall, // most of these calls return at once, so they would lower the mean fsync latency
	syscalls.Read:      readCall,
	syscalls.Write:     writeCall,
	syscalls.File:      fileCall,
	syscalls.Futex:     futexCall,
	syscalls.Lock:      lockCall,
	syscalls.Metadata:  metadataCall,
	syscalls.Fcntl:     fcntlCall,
	syscalls.Epoll:     epollCall,
	syscalls.Poll:      pollCall,
	syscalls.Sleep:     sleepCall,
	syscalls.Child:     childCall,
	syscalls.Receive:   receiveCall,
	syscalls.Sendto:    sendtoCall,
	syscalls.Sendmsg:   sendmsgCall,
}

// syscallClassTable returns the class of each system call, indexed by its number.
func syscallClassTable() (table [512]syscallClass) {
	for number, class := range syscalls.Classes() {
		table[number] = tracedClasses[class]
	}
	return table
}
