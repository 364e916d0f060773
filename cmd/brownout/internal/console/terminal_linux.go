package console

import (
	"os"

	"golang.org/x/sys/unix"
)

// isForeground reports whether this process is in the terminal's foreground process group. The kernel stops a
// background process that changes the terminal's mode.
func isForeground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// terminalWidth returns the number of columns of a terminal, or 0 if it is unknown.
func terminalWidth(terminal *os.File) int {
	size, err := unix.IoctlGetWinsize(int(terminal.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}
