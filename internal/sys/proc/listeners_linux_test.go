package proc

import (
	"net"
	"os"
	"strconv"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func inodeOfSocket(t *testing.T, socket any) uint32 {
	t.Helper()
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var st unix.Stat_t
	if controlErr := raw.Control(func(fd uintptr) { err = unix.Fstat(int(fd), &st) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
	return uint32(st.Ino)
}

func TestListeningSocketsIncludeListenersButNotConnections(t *testing.T) {
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": "@bo-" + strconv.Itoa(os.Getpid())} {
		listener, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
		conn, err := net.Dial(network, listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		// The kernel's table can skip a line if another socket closes while the table is read.
		var got map[uint32]string
		for try := 0; try < 5 && got[inodeOfSocket(t, listener)] == ""; try++ {
			if got, err = ListeningSockets(os.Getpid()); err != nil {
				t.Fatal(err)
			}
		}
		if got[inodeOfSocket(t, listener)] == "" || got[inodeOfSocket(t, conn)] != "" {
			t.Errorf("%s: got %v, want the listener and not the connection", network, got)
		}
	}
}
