//go:build !linux

package console

import (
	"os"
)

func terminalWidth(*os.File) int { return 0 }

func isForeground(*os.File) bool { return false } // the full-screen display of a run exists only on Linux
