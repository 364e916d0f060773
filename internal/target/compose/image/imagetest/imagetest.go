// Package imagetest builds image archives for tests, without a registry or a daemon.
package imagetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"runtime"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// An Entry is a file of a tar archive.
type Entry struct {
	tar.Header
	Content []byte
}

// File returns the entry for a regular, executable file.
func File(name string, content []byte) Entry {
	return Entry{tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o755}, content}
}

// Tar returns a tar archive. It panics on an invalid header.
func Tar(entries ...Entry) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		e.Size = int64(len(e.Content))
		must(w.WriteHeader(&e.Header))
		_, err := w.Write(e.Content)
		must(err)
	}
	must(w.Close())
	return b.Bytes()
}

// An Image describes an image for this host's platform.
type Image struct {
	Name   string
	Config v1.Config
	Layers [][]byte // uncompressed tar archives
}

// ConfigFile returns the image's configuration for an architecture.
func (i Image) ConfigFile(arch string) []byte {
	file := v1.ConfigFile{OS: "linux", Architecture: arch, Config: i.Config, RootFS: v1.RootFS{Type: "layers"}}
	for _, l := range i.Layers {
		file.RootFS.DiffIDs = append(file.RootFS.DiffIDs, Digest(l))
	}
	return JSON(file)
}

// Save returns an archive in the format that docker save used before Docker 25.
func Save(images ...Image) []byte {
	var files []Entry
	var manifest []map[string]any
	for n, i := range images {
		config := i.ConfigFile(runtime.GOARCH)
		files = append(files, File(Digest(config).Hex+".json", config))
		var layers []string
		for m, l := range i.Layers {
			layers = append(layers, fmt.Sprintf("%d-%d/layer.tar", n, m))
			files = append(files, File(layers[m], l))
		}
		manifest = append(manifest, map[string]any{
			"Config": Digest(config).Hex + ".json", "RepoTags": []string{i.Name}, "Layers": layers,
		})
	}
	return Tar(append(files, File("manifest.json", JSON(manifest)))...)
}

// Digest returns the SHA-256 digest of b.
func Digest(b []byte) v1.Hash {
	return v1.Hash{Algorithm: "sha256", Hex: fmt.Sprintf("%x", sha256.Sum256(b))}
}

// JSON returns the JSON encoding of v. It panics if v cannot be encoded.
func JSON(v any) []byte {
	b, err := json.Marshal(v)
	must(err)
	return b
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
