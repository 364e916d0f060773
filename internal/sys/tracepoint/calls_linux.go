package tracepoint

// A syscallClass is a category of system calls. The values must match the CALL_ constants in c/task.h.
type syscallClass uint8

const (
	syncCall syscallClass = iota + 1
	readCall              // reads from a file, a socket or a pipe
	writeCall
	fileCall
	futexCall
	lockCall

	// The classes from here on are used only by [Events]; [Threads] ignores them.
	metadataCall
	fcntlCall // fcntl sleeps only when it waits for a record lock
	epollCall
	pollCall
	sleepCall
	childCall
	receiveCall
	sendtoCall
	sendmsgCall
)

// syscallClassTable returns the class of each system call, indexed by its number.
func syscallClassTable() (table [512]syscallClass) {
	for _, list := range []map[syscallClass][]int{syscallsByClass, legacySyscalls} {
		for c, numbers := range list {
			for _, nr := range numbers {
				table[nr] = c
			}
		}
	}
	return table
}
