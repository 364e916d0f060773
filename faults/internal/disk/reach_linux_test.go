package disk

import (
	"testing"
	"time"

	"brownout/cluster"
)

func TestTextLogsAndPIDFilesAreNotMistakenForDataFiles(t *testing.T) {
	began := time.Unix(100, 0)
	for _, tt := range []struct {
		path, head string
		// whether the file should count as data if the restarted node does not read it, and if the node reads it
		isDataIfUnread, isDataIfRead bool
	}{
		{"/tmp/appendonly.aof", "*2", true, true},
		{"/tmp/keys/k1", "v", true, true},
		{"/tmp/wal.log", "12:00:01 k=v", true, true},
		{"/tmp/kafka-logs/t-0/0000.log", "\x00\x00", true, true},
		{"/tmp/store.log", "k=v", false, true},
		{"/dev/shm/table", "\x00", false, true},
		{"/var/log/db/server.log.1", "12:00:01 ready", false, false},
		{"/tmp/data-server.n1.brownout.log.WARNING.20261229-002404.9", "Log file created at: 00:24:04", false, false},
		{"/tmp/app.log.2026-12-29T00", "00:24:04 ready", false, false},
		{"/tmp/hsperfdata_brownout/7", "\x00", false, false},
		{"/tmp/.s.PGSQL.5432.lock", "7", false, false},
		{"/tmp/db.pid", "7", false, false},
	} {
		for at, want := range map[int64]bool{99: tt.isDataIfUnread, 101: tt.isDataIfRead} {
			files := []cluster.OutsideFile{{Path: tt.path, Head: tt.head, Read: time.Unix(at, 0)}}
			if got := likelyDataFiles(files, files, true, began); (got != nil) != want {
				t.Errorf("%s, read at %d, crash at 100: %q, want data = %v", tt.path, at, got, want)
			}
			if got := likelyDataFiles(files, files, false, began); (got != nil) != tt.isDataIfUnread {
				t.Errorf("%s without a crash: %q, want data = %v", tt.path, got, tt.isDataIfUnread)
			}
		}
	}
}
