package logstore

import (
	"log"
	"os"
)

// raft-wal imports capnslog, whose init function takes over Go's standard logger. This one runs later, and gives the
// logger its defaults back.
func init() {
	log.SetOutput(os.Stderr)
	log.SetFlags(log.LstdFlags)
}
