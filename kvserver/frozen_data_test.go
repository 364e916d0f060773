package kvserver

import (
	"archive/zip"
	"io/fs"
	"os"
	"testing"
)

// testdata/frozen_data.zip has the data directory of a single node for each log, as commit 64746a9aa wrote it. Never
// renew it: it stands for the data of users. The node got these commands:
//
//	SET early 1; SET deleted 1; SESSION s; ONCE s 1 APPEND once x; SET filler 1; SET filler 2
//	POST /snapshot, which also truncated the log
//	SET late 2; DEL deleted; ONCE s 2 APPEND once y
func TestNodeStartsFromTheDataOfAnEarlierVersion(t *testing.T) {
	t.Parallel()
	archive, err := zip.OpenReader("testdata/frozen_data.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()

	for _, log := range []string{"wal", "bolt"} {
		t.Run("log "+log, func(t *testing.T) {
			data, err := fs.Sub(archive, log)
			if err != nil {
				t.Fatal(err)
			}
			k := startCluster(t, 1, func(c *Config) {
				c.Log = log
				c.Join = true // The node then accepts that its address differs from the stored one.
				c.Kick = false
				if err := os.CopyFS(c.Dir, data); err != nil {
					t.Fatal(err)
				}
			}, nil)

			c := k.dial(0)
			c.mustReply(`"1"`, "GET", "early")
			c.mustReply(`"2"`, "GET", "late")
			c.mustReply("(integer) 0", "EXISTS", "deleted")
			c.mustReply("(integer) 2", "ONCE", "s", "2", "APPEND", "once", "y")
			c.mustReply(`"xy"`, "GET", "once")
		})
	}
}
