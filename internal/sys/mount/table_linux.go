package mount

import (
	"io"
	"os"

	"github.com/moby/sys/mountinfo"
)

// An Entry is one line of a mount table; see proc_pid_mountinfo(5).
type Entry = mountinfo.Info

// ReadTable returns the mounts that a process sees, in the order in which they were mounted. pid may be "self".
func ReadTable(pid string) ([]*Entry, error) {
	f, err := os.Open("/proc/" + pid + "/mountinfo")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ParseTable(f)
}

// ParseTable parses the text of a mount table.
func ParseTable(r io.Reader) ([]*Entry, error) { return mountinfo.GetMountsFromReader(r, nil) }
