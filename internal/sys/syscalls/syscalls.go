// Package syscalls classifies the system calls in which a thread can wait.
package syscalls

// A Class is a group of system calls that wait for the same thing, and that take their arguments in the same way.
type Class uint8

// The classes of system calls. The zero value stands for any other call.
const (
	Sync        Class = iota + 1 // waits until data are on the disk
	Writeback                    // sync_file_range, which usually only starts writing data to the disk
	Read                         // reads from a file, a socket or a pipe
	Write                        // writes to a file, a socket or a pipe
	File                         // opens, creates, resizes, renames or removes a file
	Metadata                     // reads a file's attributes or a directory, seeks or closes
	Futex                        // waits on one futex
	FutexVector                  // waits on several futexes
	Lock                         // waits for a file lock or a System V semaphore
	Fcntl                        // sleeps only when it waits for a record lock
	Epoll                        // waits on an epoll instance
	Poll                         // waits on a list of descriptors
	AsyncIO                      // waits for completions of io_uring or of Linux AIO
	Sleep                        // waits for a timer
	Child                        // starts a child process, or waits for one
	Receive                      // waits for data or for a connection on a socket
	Sendto                       // sends one buffer on a socket
	Sendmsg                      // sends message structures on a socket
)

// Classes returns the class of each system call, by its number. It is empty on a platform whose numbers are not listed.
func Classes() map[int]Class {
	classes := map[int]Class{}
	for _, table := range []map[Class][]int{commonCalls, legacyCalls} {
		for class, numbers := range table {
			for _, number := range numbers {
				classes[number] = class
			}
		}
	}
	return classes
}
