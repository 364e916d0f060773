package brownouttest

import (
	"errors"
	"syscall"
)

var errNoSocket = errors.New("receive a socket from brownout: the test may have too many open files")

// replaceSocket makes fd refer to the socket in the control message rights.
func replaceSocket(fd uintptr, rights []byte) error {
	messages, err := syscall.ParseSocketControlMessage(rights)
	if err != nil || len(messages) != 1 {
		return errNoSocket
	}
	received, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(received) != 1 {
		return errNoSocket
	}

	defer syscall.Close(received[0])
	return syscall.Dup3(received[0], int(fd), syscall.O_CLOEXEC)
}
