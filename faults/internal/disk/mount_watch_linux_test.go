package disk

import (
	"strings"
	"testing"

	"brownout/internal/sys/mount"
)

func TestFindMountsAtReturnsTheLastMountOfADirectory(t *testing.T) {
	const (
		root = "22 27 254:0 / / rw,relatime - ext4 /dev/vda rw\n"
		slow = "30 22 0:50 / /data rw,nosuid - fuse.slowfs slowfs rw\n"
		tmp  = "31 30 0:63 / /data rw,relatime shared:1 - tmpfs tmpfs rw\n"
		part = "33 30 254:0 /n1/wal /data/wal rw,relatime - ext4 /dev/vda rw\n"
		near = "32 22 0:64 / /data2 rw,relatime - tmpfs tmpfs rw\n"
	)
	for _, tt := range []struct{ info, top, below string }{
		{root + slow + near, "fuse.slowfs 0:50", ""},
		{root + slow + tmp + near, "tmpfs 0:63", ""},
		{root + near, "no mount", ""},
		{root + slow + part, "fuse.slowfs 0:50", "ext4 254:0 at /data/wal"},
	} {
		table, err := mount.ParseTable(strings.NewReader(tt.info))
		if err != nil {
			t.Fatal(err)
		}
		if top, below := findMountsAt("/data", table); top != tt.top || below != tt.below {
			t.Errorf("mountedAt(%q) = %q, %q; want %q, %q", tt.info, top, below, tt.top, tt.below)
		}
	}
}
