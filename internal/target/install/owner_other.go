//go:build !unix

package install

import "io/fs"

// ownerOf is never called on this system, because no process is root.
func ownerOf(fs.FileInfo) fileOwner { return fileOwner{} }
