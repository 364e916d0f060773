//go:build !unix

package owner

import "io/fs"

func ownerOf(fs.FileInfo) user { return user{-1, -1} }
