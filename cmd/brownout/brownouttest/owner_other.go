//go:build !linux

package brownouttest

func ownerOfUnsharedDir(string) (uid, gid int, ok bool) { return 0, 0, false }
