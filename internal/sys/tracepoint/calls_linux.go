package tracepoint

// A syscallClass is a kind of system call, as in c/task.h.
type syscallClass uint8

const (
	syncCall syscallClass = iota + 1
	readCall              // reads from a file, a socket or a pipe
	writeCall
	fileCall
	futexCall
	lockCall

	// [Threads] ignores the classes from here on.
	metadataCall
	fcntlCall // sleeps only for a record lock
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
