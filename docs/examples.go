// Package docs embeds the manual's example files, so that "brownout init --example" can write them. It is not part of
// the public API.
package docs

import "embed"

// Examples holds the files of the directories examples and sweep. The patterns leave out what a run of an example
// creates in these directories, such as a binary or an image archive.
//
//go:embed examples/*/*.yaml examples/*/*.py examples/*/*.go examples/*/*.sh examples/*/go.*.txt sweep/*.yaml
//go:embed examples/go-raft/*.go.txt examples/go-raft/*.yml
var Examples embed.FS
