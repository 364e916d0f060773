package proc

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// ListeningSockets returns the local address of each listening TCP or Unix socket in the network namespace of a
// process, by inode number. An address has the kernel's own format, and is useful only for comparisons.
func ListeningSockets(pid int) (map[uint32]string, error) {
	addresses := map[uint32]string{}
	for _, table := range []socketTable{tcp4Table, tcp6Table, unixTable} {
		f, err := os.Open(pidPath(pid, table.file))
		if errors.Is(err, fs.ErrNotExist) && table != tcp4Table {
			continue // the kernel lacks this address family
		}
		if err != nil {
			return nil, wrapESRCH(err)
		}
		if err := errors.Join(table.addListeners(addresses, f), f.Close()); err != nil {
			return nil, err
		}
	}
	return addresses, nil
}

// A socketTable describes a file in /proc/PID/net that has one line for each socket. Columns count from 0.
type socketTable struct {
	file                       string
	addressColumn, inodeColumn int
	listeningState             string // the value of stateColumn for a listening socket
	hasListenersFirst          bool
}

// stateColumn holds the state of a TCP socket, and the flags of a Unix socket.
const stateColumn = 3

var (
	tcp4Table = socketTable{"net/tcp", 1, 9, "0A", true}
	tcp6Table = socketTable{"net/tcp6", 1, 9, "0A", true}
	unixTable = socketTable{"net/unix", 7, 6, "00010000", false}
)

// addListeners adds the table's listening sockets to addresses. It stops early if it can, because a server may have
// very many connections.
func (t socketTable) addListeners(addresses map[uint32]string, r io.Reader) error {
	lines := bufio.NewScanner(r)
	lines.Scan() // skip the heading
	for lines.Scan() {
		columns := strings.Fields(lines.Text())
		if len(columns) <= max(t.addressColumn, t.inodeColumn) || columns[stateColumn] != t.listeningState {
			if t.hasListenersFirst {
				break
			}
			continue
		}
		if inode, err := strconv.ParseUint(columns[t.inodeColumn], 10, 32); err == nil {
			addresses[uint32(inode)] = columns[t.addressColumn]
		}
	}
	return lines.Err()
}
