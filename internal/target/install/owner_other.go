//go:build !unix

package install

import "io/fs"

// ownerOf is never reached: no process is root on this system.
func ownerOf(fs.FileInfo) fileOwner { return fileOwner{} }
